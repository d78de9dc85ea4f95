// `operate` on the result of `createKv`, on a manual clock.
import { operate } from '@quorate/cluster'
import { createRandom, defined, silentLogger } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost, prometheusMetrics } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { SlowLinks } from '@quorate/test-support/cluster/slow-links'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, it } from 'vitest'
import { createKv } from '@quorate/kv'
import type { KvOptions } from '@quorate/kv'

/** Starts hosts a, b and c, and records the errors that host a logs. */
async function threeHosts(consensus: ConsensusFactory, options: Partial<KvOptions>) {
  const members = ['a', 'b', 'c']
  const clock = settlingClock()
  const network = memoryNetwork({ clock })
  const links = new SlowLinks(clock)
  const errors: string[] = []
  const error = (_: object, message: string): void => void errors.push(message)
  const run = async <T>(task: Promise<T>): Promise<T> => {
    const ended = task.then(() => true)
    while (!(await Promise.race([ended, clock.settle()]))) await clock.advance(50)
    return task
  }
  let starts = 0
  async function open(id: string, rejoin: boolean) {
    const metrics = prometheusMetrics()
    const logger = id === 'a' ? { ...silentLogger, error } : silentLogger
    const parts = { storage: memoryStorage(), transport: links.wrap(network.transport()) }
    const random = createRandom(++starts)
    const host = await createHost({
      id,
      clock,
      logger,
      metrics,
      random,
      drainTimeoutMs: 0,
      ...parts,
    })
    const partitioner = hashRing({ members, shards: 4, replicas: 3 })
    const kv = await createKv({ host, consensus, partitioner, rejoin, ...options })
    return { host, kv, ops: operate({ cluster: kv, metrics }) }
  }
  const hosts = new Map<string, Awaited<ReturnType<typeof open>>>()
  const start = async (id: string, rejoin = false): Promise<void> => {
    await run(hosts.get(id)?.ops.close() ?? Promise.resolve())
    hosts.set(id, await run(open(id, rejoin)))
  }
  for (const id of members) await start(id)
  await clock.advance(6_000)
  const on = (id: string) => defined(hosts.get(id), `host ${id}`)
  return { clock, network, links, errors, run, start, on }
}

it('a store without managed placement has probes, gauges, the outage log and a shutdown', async () => {
  const { clock, network, errors, run, on } = await threeHosts(raft(), {})
  const { host, kv, ops } = on('a')
  expect(ops.respond('/readyz?strict')?.body).toBe('{"ready":true,"reasons":[]}')
  network.cut('a')
  await clock.advance(8_000)
  expect(ops.respond('/readyz')?.status).toBe(503)
  expect(ops.respond('/metrics')?.body).toContain('\nquorate_peers_unreachable 2\n')
  expect(errors).toEqual([expect.stringMatching(/^quorum lost/)])
  await run(Promise.all(['a', 'b', 'c'].map((id) => on(id).ops.close())))
  expect([kv.lifecycle, host.status, clock.timers]).toEqual(['closed', 'closed', 0])
})

it('keys that fill the quota show in the health of a ready host, until they are deleted', async () => {
  const { clock, run, on } = await threeHosts(raft(), { managed: {}, quotaBytes: 1_048_576 })
  const { host, kv, ops } = on('a')
  for (const key of 'ab') await run(kv.put(key, new Uint8Array(600_000)))
  await clock.advance(2_000)
  expect([host.health().status, ops.respond('/readyz?strict')?.status]).toEqual(['degraded', 200])
  expect(host.health().quotaExceeded).toContain('of its 1.0 MiB quota')
  await run(kv.delete('a'))
  await clock.advance(2_000)
  expect(host.health()).toEqual({ status: 'ok', reasons: [] })
})

it.each([
  ['raft', 'a lost disk'],
  ['paxos', 'a lost disk'],
  ['paxos', 'a partition'],
] as const)(
  'catching up over 4 Mbit/s repeats few entries and reports no outage (%s, after %s)',
  async (name, cause) => {
    const { clock, network, links, errors, run, start, on } = await threeHosts(
      { raft, paxos }[name](),
      { managed: {} },
    )
    const { host, kv } = on('b')
    const [values, valueBytes] = [80, 100_000]
    network.cut('a')
    await clock.advance(8_000)
    for (let n = 0; n < values; n++) await run(kv.put(`k${n}`, new Uint8Array(valueBytes)))
    const targets = host
      .replicas()
      .map((each) => [each.group, each.consensus().commitIndex] as const)
    if (cause === 'a lost disk') await start('a', true)
    errors.length = 0
    links.narrow = { to: 'a', bytesPerMs: 500 }
    network.heal()
    const { host: rebuilt, ops } = on('a')
    let alerts = ''
    for (let second = 0; second < 28; second++) {
      await clock.advance(1_000)
      alerts += ops.respond('/metrics')?.body.includes('\nquorate_groups_unavailable 0\n')
        ? '-'
        : '!'
    }
    // The host needs a moment to ask the voters.
    expect.soft(alerts).not.toContain('!!!!!')
    for (const [group, index] of targets)
      expect.soft(rebuilt.replica(group)?.consensus().appliedIndex).toBeGreaterThanOrEqual(index)
    expect.soft(links.narrowBytes / (values * valueBytes)).toBeLessThan(1.3)
    expect(errors.filter((line) => line.includes('quorum lost'))).toEqual([])
  },
)
