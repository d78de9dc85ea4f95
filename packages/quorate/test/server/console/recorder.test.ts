// The console's history on a manual clock: rates, quantiles, events, and what survives a restart.
import { noMetrics } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, it } from 'vitest'
import { Recorder } from '../../../src/server/console/recorder.ts'
import { tapActivity } from '../../../src/server/monitor/activity.ts'

function twoHosts() {
  const clock = settlingClock()
  const hosts = new Map<
    string,
    ReturnType<typeof tapActivity> & { recorder: Recorder; startedMs: number; leads: number[] }
  >()
  const start = (id: string) => {
    const recorder = new Recorder({
      id,
      clock,
      members: () =>
        ['a', 'b'].map((name) => ({
          id: name,
          state: 'active',
          reachable: name === id || hosts.has(name),
        })),
      async ask(name, withHistory) {
        const host = hosts.get(name)
        if (host === undefined) return undefined
        const { startedMs, activity, leads } = host
        const history = withHistory === true ? host.recorder.history() : undefined
        return structuredClone({
          pid: 1,
          upSeconds: 1,
          memoryBytes: 1,
          startedMs,
          activity,
          holds: [],
          leads,
          history,
        })
      },
      onError: (error) => expect.unreachable(String(error)),
    })
    hosts.set(id, { ...tapActivity(noMetrics), recorder, startedMs: clock.now(), leads: [] })
    return hosts.get(id)!
  }
  const pass = async (seconds: number): Promise<void> => {
    for (let at = 0; at < seconds; at++) await clock.advance(1_000)
  }
  const serve = (id: string, kind: string, count: number, ms: number): void => {
    for (let at = 0; at < count; at++)
      hosts
        .get(id)
        ?.metrics.histogram('kv_request_seconds', '', { kind })
        .record(ms / 1_000)
  }
  return { b: start('b'), a: start('a'), hosts, start, pass, serve }
}

it('sums the rates and merges the latencies of all hosts', async () => {
  const { a, b, pass, serve } = twoHosts()
  await pass(1)
  serve('a', 'read', 95, 1)
  serve('b', 'write', 5, 65)
  b.metrics.counter('kv_request_errors_total', '').add(10)
  await pass(10)
  expect(a.recorder.history().points.slice(-2)).toMatchObject([
    { reads: 19, writes: 1, errors: 2, p50Ms: 1.02, p99Ms: 65.5 },
    { reads: 0, writes: 0, errors: 0, p50Ms: null },
  ])
})

it('counts a restarted host from zero, and gives it the earlier history', async () => {
  const { a, b, hosts, start, pass, serve } = twoHosts()
  await pass(1)
  serve('b', 'write', 500, 1)
  await pass(5)
  await b.recorder.close()
  hosts.delete('b')
  a.leads.push(3)
  await pass(1)
  a.leads.push(1)
  await pass(2)
  const again = start('b')
  serve('b', 'write', 10, 1)
  await pass(3)
  expect(a.recorder.history().points.map(({ writes }) => writes)).toEqual([0, 100, 2])
  const { points, events } = again.recorder.history()
  expect(points.map(({ writes }) => writes)).toContain(100)
  expect(events.map(({ text }) => text)).toEqual([
    'Host a started',
    'Host b is unreachable',
    'Host a now leads shards 1, 3',
    'Host b started',
  ])
})

it('keeps one hour of points', async () => {
  const { a, b, pass } = twoHosts()
  await b.recorder.close()
  await pass(3_620)
  const { points } = a.recorder.history()
  expect(points.at(-1)!.atMs - points[0]!.atMs).toBe(3_595_000)
  expect(a.recorder.history(points.at(-3)!.atMs).points).toHaveLength(2)
})
