// A watch that resumes after splits and merges reads its shards in any order, and still shows every change of a key in
// the order of the writes.
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import type { HostedKv, KvEvent } from '../../src/index.ts'
import { encodeCommand } from '../../src/machine/command.ts'
import { encodeMap } from '../../src/routing/routes.ts'
import { ok } from '../support/asked-router.ts'
import { bytes } from '../support/machine.ts'
import { TwoShards } from '../support/served-shards.ts'

/** Waits until the store has so many ranges and none is on its way. */
async function settled(kv: HostedKv, ranges: number): Promise<void> {
  await eventually(async () => {
    const { shards } = await kv.admin.placement()
    const isBusy = shards.some(({ handover, forgetting }) => handover ?? forgetting)
    return !isBusy && shards.filter(({ range }) => range).length === ranges
  })
}

async function tokenOfNow(kv: HostedKv): Promise<string> {
  const stop = new AbortController()
  let after = ''
  const onStart = (token: string): void => {
    after = token
    stop.abort()
  }
  for await (const _event of kv.watch({ signal: stop.signal, onStart }));
  return after
}

test.each([
  ['ahead of', 40],
  ['behind', 0],
])(
  'a range that is merged into one that was split off, with revisions %s that one',
  async (_, writes) => {
    const partitioner = rangeTable({ members: ['a'], splits: ['m'], replicas: 1 })
    const managed = { intervalMs: 20, ranges: false } as const
    await using cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed } })
    const kv = cluster.kv('a')
    for (let n = 0; n < writes; n++) await kv.put('z', 'before the watch')
    const after = await tokenOfNow(kv)
    // More than one poll returns, so that the watch comes to the merge before it comes to the split.
    for (let n = 0; n < 4; n++) await kv.put('h', `${n}`.padEnd(400_000))
    await kv.admin.split('g')
    await settled(kv, 3)
    await kv.put('h', '4')
    await kv.admin.merge('g')
    await settled(kv, 2)
    await kv.put('h', '5')
    const seen: string[] = []
    for await (const { value } of kv.watch({ after })) {
      seen.push(String.fromCharCode(value?.[0] ?? 0))
      if (seen.includes('3') && seen.includes('5')) break
    }
    expect(seen).toEqual(['0', '1', '2', '3', '4', '5'])
  },
)

const KEYS = ['b', 'f', 'j', 'n', 'r', 'v']

/** Splits a range at a random key, or merges the two that meet there. */
async function splitOrMerge(kv: HostedKv, starts: Set<string>, random: Random): Promise<void> {
  const [before = '', at = ''] = KEYS.slice(random.below(KEYS.length - 1))
  if (starts.delete(at)) await kv.admin.merge(before)
  else {
    starts.add(at)
    await kv.admin.split(at)
  }
  await settled(kv, starts.size + 1)
}

test.each([1, 5, 10, 11])(
  'a watch that lags behind random splits and merges shows each write once and in order, seed %i',
  async (seed) => {
    const random = createRandom(seed)
    const starts = new Set(['j', 'r'])
    const partitioner = rangeTable({ members: ['a'], splits: [...starts], replicas: 1 })
    const managed = { intervalMs: 5, ranges: false } as const
    const history = { bytesMax: 64_000_000 }
    await using cluster = await testCluster({ hosts: ['a'], kv: { partitioner, managed, history } })
    const kv = cluster.kv('a')
    const written = new Map(KEYS.map((key) => [key, [] as number[]]))
    const seen = new Map(KEYS.map((key) => [key, [] as number[]]))
    let after = await tokenOfNow(kv)
    let watch = kv.watch({ after })[Symbol.asyncIterator]()
    let behind = 0
    const read = async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--, behind--) {
        const event = (await watch.next()).value as KvEvent
        seen.get(event.keyText())?.push(event.version)
        after = event.token ?? after
        if (random.below(4) > 0) continue
        await watch.return?.()
        watch = kv.watch({ after })[Symbol.asyncIterator]()
      }
    }
    for (let round = 0; round < 14; round++) {
      for (let left = random.below(8); left > 0; left--, behind++) {
        const key = KEYS[random.below(KEYS.length)] as string
        // Two large values fill a page, so that the watch is further in some shards than in others.
        const { version } = await kv.put(key, new Uint8Array(random.below(2) * 270_000))
        written.get(key)?.push(version)
      }
      await splitOrMerge(kv, starts, random)
      if (random.below(4) === 0) await read(random.below(behind + 1))
    }
    await read(behind)
    await watch.return?.()
    expect(seen).toEqual(written)
  },
)

test('a watch waits for the map to have the shard that keys went to, and is COMPACTED if that is gone', async () => {
  const store = new TwoShards(true)
  const next = outcomeOf(store.kv.watch()[Symbol.asyncIterator]().next())
  await store.pass(0)
  const header = { shard: 1, epoch: 1, timeMs: 0, handover: 1 }
  const range = { start: bytes('x'), end: bytes('') }
  store.shards[1]?.log.raw(encodeCommand({ type: 'yield', ...header, ...range, to: 2, next: 2 }))
  await pass(store.clock, 100, 20)
  expect(next.state).toBe('waits')
  const shards = [...store.router.routes.all, { epoch: 3, leader: undefined, members: [] }]
  const map = encodeMap({ version: 2, ranged: true, shards, addresses: new Map() })
  store.instead = ({ kind }) => (kind === 'map' ? ok(map) : undefined)
  await pass(store.clock, 200, 20)
  expect(next.state).toBe('COMPACTED')
})

test('a watch begins again where a range changes while another one is asked', async () => {
  const store = new TwoShards(true)
  const { routes } = store.router
  store.instead = (_, shard) => void (shard === 1 && routes.learn(0, 2, { start: '', end: 'm' }))
  const stop = new AbortController()
  const watch = store.kv.watch({ signal: stop.signal, onStart: () => stop.abort() })
  await watch[Symbol.asyncIterator]().next()
  expect(store.requests.filter((one) => 'after' in one && one.after === undefined)).toHaveLength(4)
})

test.each([
  ['keep', { type: 'keep', handover: 1, epoch: 1, next: 3 }],
  [
    'yield',
    { type: 'yield', handover: 0, epoch: 1, to: 3, next: 1, start: bytes('y'), end: bytes('') },
  ],
] as const)('a watch leaves out no range after a late %s was refused', async (_, step) => {
  const store = new TwoShards(true)
  const { router } = store
  const header = { shard: 1, epoch: 2, timeMs: 0, handover: 1 }
  const range = { start: bytes('x'), end: bytes('') }
  store.shards[1]?.log.raw(encodeCommand({ type: 'yield', ...header, ...range, to: 2, next: 2 }))
  const late = outcomeOf(router.propose(step, router.routes.route(1), { timeoutMs: 100 }))
  await pass(store.clock, 200, 20)
  expect(late.state).toBe('TIMEOUT')
  const stop = new AbortController()
  const starts: string[] = []
  const watch = store.kv.watch({ signal: stop.signal, onStart: (token) => starts.push(token) })
  const next = watch[Symbol.asyncIterator]().next()
  await pass(store.clock, 100, 20)
  stop.abort()
  // Begun after the `yield` and without the new shard, it would never show a key from `x` on.
  expect(starts).toEqual([])
  await pass(store.clock, 200, 20)
  await next
})
