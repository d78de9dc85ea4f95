// Hosts that are far apart: a request to a leader on another host takes two round trips, and more than a second.
import { defaultLimits } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import type { HostedKv, KvOptions } from '../../src/index.ts'
import { hasYielded } from '../../src/placement/ranges/range-transfer.ts'
import type { RangeTransferContext } from '../../src/placement/ranges/range-transfer.ts'
import { storeOf } from '../../src/create-kv.ts'
import { withLateReads } from '../../src/replica/late-reads.ts'
import { refusal } from '../support/asked-router.ts'
import { ROOT } from '../support/users.ts'

const FIRST = ['a', 'b', 'c']

/** One shard on three hosts, with all groups led by `a`; returns the store of the last host. */
async function distant(
  ids: readonly string[],
  roundTripMs: number,
  options: Partial<KvOptions> = {},
): Promise<{
  readonly still: StillHosts
  readonly kv: HostedKv
  readonly stores: readonly HostedKv[]
}> {
  const still = new StillHosts(...ids)
  still.roundTripMs = roundTripMs
  const partitioner = hashRing({ members: FIRST, shards: 1, replicas: 3 })
  const stores: HostedKv[] = []
  for (const id of ids) {
    const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }
    const consensus = raft({ ...timing, priority: id === 'a' ? 2 : 1 })
    stores.push(await still.store(id, { partitioner, consensus, ...options }))
  }
  await pass(still.clock, 20_000, 50)
  expect(stores[0]?.replica(0)?.consensus().role).toBe('leader')
  return { still, kv: stores.at(-1) as HostedKv, stores }
}

test('a write is done that has time for its round trips', async () => {
  const { still, kv } = await distant(FIRST, 600)
  await still.run(kv.put('first', 'v'))
  const write = outcomeOf(kv.put('k', 'v', { timeoutMs: 4_000 }))
  await pass(still.clock, 4_000, 50)
  expect(write.state).toBe('done')
})

test('no write waits for the time of hosts whose clocks are too far away to be read', async () => {
  const { still, kv } = await distant(FIRST, 1_100)
  await still.run(kv.put('first', 'v'))
  for (const key of ['k', 'l']) {
    const write = outcomeOf(kv.put(key, 'v'))
    await pass(still.clock, 3_000, 50)
    expect(write.state).toBe('done')
  }
})

test('a read is done whose answer takes longer than an attempt', async () => {
  const still = new StillHosts('a', 'b')
  still.roundTripMs = 2
  const partitioner = hashRing({ members: ['a', 'b'], shards: 1, replicas: 1 })
  const stores = [await still.store('a', { partitioner }), await still.store('b', { partitioner })]
  const kv = stores.find((store) => store.replica(0) === undefined) as HostedKv
  await still.run(kv.put('k', 'v'))
  still.roundTripMs = 3_000
  const read = outcomeOf(kv.get('k'))
  await pass(still.clock, 3_500, 250)
  expect(read.value?.text()).toBe('v')
})

test('only a few reads wait for late answers, and not for ever: other calls need room', () => {
  const clock = new ManualClock()
  const waits: (number | undefined)[] = []
  const ends: (() => void)[] = []
  const limits = { ...defaultLimits, pendingCallsMax: 32 }
  const send = withLateReads({ id: 'a', clock, limits }, (_to, _request, respond, waitMs) => {
    waits.push(waitMs)
    ends.push(() => respond(refusal('TIMEOUT')))
  })
  const level = { mode: 'quorum', revisionMin: 0 } as const
  const query = { kind: 'query', shard: 0, epoch: 1, level, payload: new Uint8Array(0) } as const
  let responses = 0
  const read = (untilMs: number): void =>
    send('b', { ...query, timeoutMs: 2_500 }, () => responses++, { untilMs, unanswered: [] })
  for (const untilMs of [10_000, Infinity, 10_000]) read(untilMs)
  clock.advance(2_500)
  ends[0]?.()
  read(10_000)
  expect([waits, responses]).toEqual([[10_000, 60_000, undefined, 7_500], 2])
})

test('a lifetime is changed where a round trip takes more than a second', async () => {
  const { still, kv } = await distant(FIRST, 1_100)
  await still.run(kv.put('k', 'v'))
  expect(await still.run(kv.touch('k', { ttlMs: 60_000 }))).toBe(true)
})

test('a lock is kept', async () => {
  const { still, kv } = await distant(FIRST, 600)
  const lock = await still.run(kv.lock('job'))
  await pass(still.clock, 30_000, 50)
  expect(lock?.signal.aborted).toBe(false)
})

test('the wait for a lock ends although each answer comes too late for its lifetime', async () => {
  const { still, kv } = await distant(FIRST, 400)
  const lock = outcomeOf(kv.lock('job', { ttlMs: 1_000, waitMs: 5_000 }))
  await pass(still.clock, 15_000, 50)
  expect(lock.state).toBe('TIMEOUT')
})

test('a host joins, and replaces another', async () => {
  const { still, kv } = await distant([...FIRST, 'd'], 700, { managed: {} })
  await still.run(kv.admin.join('d'))
  await still.run(kv.admin.drain('c'))
  await pass(still.clock, 90_000, 50)
  const { shards, map } = await still.run(kv.admin.placement())
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['a', 'b', 'd']))
})

test('a replica is replaced whose host reports its failure after more than a second', async () => {
  const managed = { mapHosts: ['a'], replaceAfterMs: 10_000, balanceLeaders: false }
  const { still, kv, stores } = await distant([...FIRST, 'd'], 1_100, { managed })
  await still.run(kv.admin.join('d'))
  await still.run((stores[2] as HostedKv).close())
  await pass(still.clock, 120_000, 50)
  expect((await still.run(kv.admin.placement())).shards[0]?.voters).toEqual(['a', 'b', 'd'])
})

test.each([
  [550, FIRST],
  [1_100, ['a']],
])(
  'at a round trip of %i ms, a host reads the map from %s and opens its replica',
  async (ms, mapHosts) => {
    const ids = [...FIRST, 'd']
    const partitioner = hashRing({ members: ids, shards: 1, replicas: ids.length })
    const { still, kv } = await distant(ids, ms, { partitioner, managed: { mapHosts } })
    expect(kv.replica(0)).toBeDefined()
    await still.run(kv.put('k', 'v'))
  },
)

test('a host keeps its users confirmed where each read of the map takes three seconds', async () => {
  const { still, kv, stores } = await distant([...FIRST, 'd'], 1_000, { managed: {} })
  await still.run(kv.admin.join('d'))
  await still.run((stores[0] as HostedKv).admin.changeUsers(ROOT))
  await pass(still.clock, 30_000, 50)
  for (let look = 0; look < 12; look++) {
    await pass(still.clock, 10_000, 50)
    expect(kv.access.has('root')).toBe(true)
  }
})

/** One range that `a` leads, with the map on `b`. */
function ranged(): Partial<KvOptions> {
  return {
    partitioner: rangeTable({ members: FIRST, splits: [], replicas: 3 }),
    managed: { mapHosts: ['b'], replaceAfterMs: 10_000, ranges: false },
  }
}

test('a move ends whose fence got no answer, although routes take over two seconds', async () => {
  const managed = { mapHosts: ['c'], balanceLeaders: false, ranges: false } as const
  const { still, kv, stores } = await distant([...FIRST, 'd'], 1_100, { ...ranged(), managed })
  const [a, , c] = stores as [HostedKv, HostedKv, HostedKv]
  await still.run(c.admin.join('d'))
  await still.run(c.admin.move(0, 'c', 'd'))
  while (storeOf(a).routes.route(0).epoch === 1) await pass(still.clock, 50)
  still.network.cut('c')
  await pass(still.clock, 10_000, 50)
  still.network.heal()
  await pass(still.clock, 60_000, 50)
  expect((await still.run(kv.admin.placement())).shards[0]?.voters).toEqual(['a', 'b', 'd'])
  await still.run(c.put('k', 'v'))
})

test('a split is abandoned whose new shard does not open', async () => {
  const { still, kv } = await distant(FIRST, 600, ranged())
  for (const host of still.hosts.values()) {
    host.createReplica = () => Promise.reject(new Error('the disk is full'))
  }
  await still.run(kv.admin.split('t'))
  await pass(still.clock, 50_000, 50)
  expect((await still.run(kv.admin.placement())).shards[1]?.voters).toEqual([])
})

test('a shard is found to have yielded its keys', async () => {
  const { still, kv } = await distant(FIRST, 600, ranged())
  const { router } = storeOf(kv)
  const range = { start: Uint8Array.of(0x74), end: new Uint8Array(0) }
  const step = { type: 'yield', handover: 7, to: 1, next: 1, ...range } as const
  await still.run(router.propose(step, router.routes.route(0), {}))
  const asked = hasYielded({ router } as RangeTransferContext, 0, { id: 7, to: 1, start: '74' })
  expect(await still.run(asked)).toBe(true)
})
