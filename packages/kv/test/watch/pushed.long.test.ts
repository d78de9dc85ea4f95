// Pushed watches: their cost in requests and work, flow control, failover, and hosts without streams.
import { createRandom } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { afterEach, expect, test, vi } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import { ReplicaSubscriptions } from '../../src/watch/host/replica-subscriptions.ts'
import { meteredClient } from '../support/metered-client.ts'
import { follow } from '../support/watch-streams.ts'

const IDS = ['a', 'b', 'c']
const onA = (shards: number) => ({ partitioner: hashRing({ members: ['a'], shards, replicas: 1 }) })
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at))

/** Counts the requests of each kind that a host handles from now on. */
function requestsAt(kv: unknown): (kind: string) => number {
  const { mock } = vi.spyOn(storeOf(kv as object), 'handle').mockClear()
  return (kind) => mock.calls.filter(([request]) => request.kind === kind).length
}

afterEach(() => void vi.restoreAllMocks())

test.each(['a client', 'the host', 'another host', 'a user of another host'] as const)(
  'a write causes work only for the matching watch of %s',
  async (who) => {
    const { hosts, stores, kv, client } = await meteredClient(['a', 'b'], onA(4))
    const a = stores.get('a') as typeof kv
    const watcher = {
      'a client': client,
      'the host': a,
      'another host': kv,
      'a user of another host': kv.forCaller(undefined),
    }[who]
    const stop = new AbortController()
    await pass(hosts.clock, 5_000, 500)
    const atStart = requestsAt(a)
    const watches = times(300, (at) =>
      follow(watcher.watch({ prefix: `${at}/`, signal: stop.signal })),
    )
    await pass(hosts.clock, 500, 10)
    expect(atStart('watch')).toBe(300 + 4)

    const requests = requestsAt(a)
    const examined = vi.spyOn(ReplicaSubscriptions.prototype, 'advance')
    for (let at = 0; at < 40; at++) {
      await hosts.run(client.put(at === 20 ? '7/k' : `other/${at}`, ''))
      await pass(hosts.clock, 250, 125)
    }
    expect(watches.flatMap(({ keys }) => keys)).toEqual(['7/k'])
    expect([requests('watch'), examined.mock.calls.length]).toEqual([0, 1])
    expect(requests('stream')).toBeLessThan(12)

    stop.abort()
    await pass(hosts.clock, 10, 1)
    expect(storeOf(a).streams.memory.used).toBe(0)
    await pass(hosts.clock, 3_000, 500)
    const afterEnd = requestsAt(a)
    await pass(hosts.clock, 5_000, 500)
    expect(afterEnd('stream')).toBe(0)
  },
)

test.each([10, 5_000])('a value of %i bytes reaches 600 watches of its key', async (bytes) => {
  const { hosts, kv, client } = await meteredClient()
  const watches = times(600, () => follow(client.watch({ key: 'k' })))
  await pass(hosts.clock, 100, 10)
  const requests = requestsAt(kv)
  await hosts.run(kv.put('k', new Uint8Array(bytes)))
  await pass(hosts.clock, 100, 5)
  expect(new Set(watches.map(({ keys }) => keys.join()))).toEqual(new Set(['k']))
  expect(requests('stream')).toBeLessThan(12)
  expect(requests('watch') > 0).toBe(bytes > 10)
})

test('a watch that is not read receives a bounded amount, delays no other watch, and misses nothing', async () => {
  const { hosts, kv, client, link } = await meteredClient(['a'], onA(8))
  const slow = client.watch({ prefix: 'slow/' })
  const fast = follow(client.watch({ key: 'fast' }))
  await hosts.run(slow.ready)
  const keys = times(80, (at) => `slow/${at}`)
  await hosts.run(Promise.all(keys.map((key) => kv.put(key, new Uint8Array(100_000)))))
  const first = await hosts.run(slow[Symbol.asyncIterator]().next())
  await pass(hosts.clock, 60_000, 1_000)
  await hosts.run(kv.put('fast', ''))
  await pass(hosts.clock, 10, 1)
  expect(fast.keys).toEqual(['fast'])
  expect(link.bytes).toBeLessThan(1_100_000)
  const rest = follow(slow)
  await pass(hosts.clock, 100, 1)
  expect(new Set([first.value?.keyText(), ...rest.keys])).toEqual(new Set(keys))
  expect(rest.keys).toHaveLength(79)
})

test('an idle watch fails over after its start revision has left the history', async () => {
  const { hosts, kv, client, link } = await meteredClient(IDS, { history: { changesMax: 4 } })
  const watch = follow(client.watch({ prefix: 'quiet/' }))
  await pass(hosts.clock, 100, 10)
  for (let at = 0; at < 20; at++) await hosts.run(kv.put('other', ''))
  await pass(hosts.clock, 2_500, 100)
  link.frozen.add(storeOf(kv).routes.route(0).members[0] as string)
  await hosts.run(kv.put('quiet/k', ''))
  await pass(hosts.clock, 5_000, 100)
  expect(watch).toMatchObject({ state: 'waits', keys: ['quiet/k'] })
})

test('a watch catches up through more changes of other keys than one pass reads', async () => {
  const { hosts, kv, client } = await meteredClient()
  const watch = client.watch({ key: 'k' })
  await hosts.run(watch.ready)
  const puts = times(1_000, (at) => ({ type: 'put', key: `${at}`, value: '' }) as const)
  for (let at = 0; at < 18; at++) await hosts.run(kv.batch(puts))
  await hosts.run(kv.put('k', ''))
  const { keys } = follow(watch)
  await pass(hosts.clock, 10, 1)
  expect(keys).toEqual(['k'])
})

test('the abort of a watch does not affect the watches that start with it', async () => {
  const { hosts, client } = await meteredClient(['a'], onA(4))
  const stop = new AbortController()
  const starts = [stop.signal, undefined, stop.signal].map((signal) =>
    outcomeOf(client.watch({ signal }).ready),
  )
  stop.abort()
  await pass(hosts.clock, 5_000, 100)
  expect(starts.map(({ state }) => state)).toEqual(['ABORTED', 'done', 'ABORTED'])
})

test('a lock waiter does not poll, and gets the lock when it is released', async () => {
  const { hosts, kv, client } = await meteredClient()
  const held = await hosts.run(kv.lock('l', { ttlMs: 600_000 }))
  const waiter = outcomeOf(client.lock('l', { ttlMs: 600_000 }))
  await pass(hosts.clock, 500, 10)
  const requests = requestsAt(kv)
  await pass(hosts.clock, 8_000, 250)
  expect([requests('watch'), requests('query')]).toEqual([0, 0])
  await hosts.run(held?.release() as Promise<unknown>)
  await pass(hosts.clock, 100, 5)
  expect(waiter.state).toBe('done')
})

const seed = Number(process.env['SOAK_SEED'] ?? 1)

test(`watches that resume from any token get each change once while responses are lost, seed ${seed}`, async () => {
  const random = createRandom(seed)
  const partitioner = hashRing({ members: IDS, shards: 3, replicas: 3 })
  const { hosts, kv, client, link } = await meteredClient(IDS, { partitioner })
  const watchers = ['k', 'k0', 'k1', 'k10', 'k22'].map((prefix) => {
    const seen: string[] = []
    let after: string | undefined
    let stop = new AbortController()
    const save = (token: string | undefined): void => void (after = token)
    const restart = async (): Promise<void> => {
      stop.abort()
      stop = new AbortController()
      const onStart = after === undefined ? save : undefined
      for await (const event of client.watch({
        prefix,
        after,
        signal: stop.signal,
        onStart,
        onProgress: save,
      })) {
        seen.push(`${event.keyText()} ${event.version}`)
        save(event.token)
        if (random.below(8) === 0)
          await new Promise<void>(
            (resolve) => void hosts.clock.setTimer(random.below(3_000), resolve),
          )
      }
    }
    outcomeOf(restart())
    return { prefix, seen, restart }
  })
  await pass(hosts.clock, 8_000, 250)
  const written: string[] = []
  for (let step = 0; step < 200; step++) {
    const key = `k${random.below(3)}${random.below(3)}`
    const { version } = await hosts.run(
      kv.put(key, new Uint8Array(random.below(10) === 0 ? 40_000 : 1)),
    )
    written.push(`${key} ${version}`)
    if (random.below(10) === 0) link.frozen.add(IDS[random.below(3)] as string)
    if (random.below(6) === 0) link.frozen.clear()
    const restarted = watchers[random.below(20)]
    if (restarted !== undefined) outcomeOf(restarted.restart())
    await pass(hosts.clock, random.below(1_000), 250)
  }
  link.frozen.clear()
  await pass(hosts.clock, 120_000, 500)
  const byKey = (list: string[]): string[] =>
    list.toSorted((a, b) => a.slice(0, 3).localeCompare(b.slice(0, 3)))
  for (const { prefix, seen } of watchers)
    expect(byKey(seen)).toEqual(byKey(written.filter((one) => one.startsWith(prefix))))
})
