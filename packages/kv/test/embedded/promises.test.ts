// Promises of a store that show only where callers race, or after many refusals.
import { QuorateError } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { serveKv } from '../../src/index.ts'
import type { HostedKv } from '../../src/index.ts'
import { contend } from '../../src/locks/contender.ts'
import { storeOf } from '../../src/create-kv.ts'
import { encodeToken } from '../../src/operations/watch-token.ts'

let cluster: TestCluster
let kv: HostedKv
beforeAll(async () => {
  cluster = await testCluster({
    hosts: ['a'],
    replicas: 1,
    shards: 1,
    kv: { history: { changesMax: 1 } },
  })
  kv = cluster.kv('a')
  await kv.put('first', 'write', { timeoutMs: 60_000 })
})
afterAll(() => cluster.close())

test('concurrent calls of deleteRange count each key once', async () => {
  await kv.batch(
    Array.from({ length: 20 }, (_, at) => ({ type: 'put', key: `r/${at}`, value: '' })),
  )
  const counts = await Promise.all([1, 2, 3].map(() => kv.deleteRange({ prefix: 'r/' })))
  expect(counts.reduce((sum, count) => sum + count)).toBe(20)
})

test('answered requests do not count for inFlightBytesMax, also if they were refused', async () => {
  const listener = cluster.network.listener('narrow')
  await using server = await serveKv({ kv, listener, advertise: 'narrow', inFlightBytesMax: 2_500 })
  const client = await cluster.client(['narrow'])
  const key = 'k'.repeat(1_000)
  // The token of a watch of one shard at its first revision, which the history no longer has.
  const after = encodeToken([1])
  for (let round = 0; round < 5; round++) {
    await client.put(key, 'v')
    await client.put(key, 'w')
    const events = client.watch({ key, after })[Symbol.asyncIterator]()
    await expect(events.next()).rejects.toMatchObject({ code: 'COMPACTED' })
  }
  // The watch stream stays open until its next heartbeat.
  expect(server.inFlight).toBeLessThanOrEqual(1)
})

test.each(['before', 'after'])(
  'a caller that is aborted %s its write of a lock is applied leaves the lock free',
  async (when) => {
    const stop = new AbortController()
    const compareAndSet: HostedKv['compareAndSet'] = async (key, expected, value, options) => {
      // Without the deadline of the clean-up, which a busy machine may exceed.
      if (stop.signal.aborted) return kv.compareAndSet(key, expected, value)
      if (when === 'after') await kv.compareAndSet(key, expected, value, options)
      stop.abort()
      throw new QuorateError('OUTCOME_UNKNOWN', 'the write was aborted; it may have been done')
    }
    const { getMany, scan, put, transact } = kv
    const store = { compareAndSet, getMany, scan, put, transact }
    const { router } = storeOf(kv)
    const closed = new AbortController().signal
    const context = { store, router, clock: new ManualClock(), closed, newName: () => 'me' }
    const keys = `quorate.lock/{${when}}/`
    const wanted = contend(context, { keys, ttlMs: 600_000, signal: stop.signal })
    await expect(wanted).rejects.toMatchObject({ code: 'ABORTED' })
    expect(await kv.count({ prefix: keys })).toBe(0)
  },
)
