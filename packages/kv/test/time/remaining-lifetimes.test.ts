// What reads return as the remaining lifetime of a key, in a shard whose log time is ahead since a clock once was.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { expect, test } from 'vitest'

const MINUTE_MS = 60_000

test('a lifetime counts down in a shard without writes whose log time is ahead', async () => {
  let [offsetMs, passedMs] = [60 * MINUTE_MS, 0]
  await using cluster = await testCluster({
    hosts: ['a'],
    shards: 1,
    replicas: 1,
    wallOffsetMs: () => offsetMs + passedMs,
    monotonic: (_, now) => now() + passedMs,
  })
  const kv = cluster.kv('a')
  await kv.put('early', '')
  offsetMs = 0
  await kv.put('mortal', '', { ttlMs: 30 * MINUTE_MS })

  passedMs = 15 * MINUTE_MS
  const entry = await kv.get('mortal', { lifetimes: true })
  expect(entry?.ttlMs).toBeGreaterThan(5 * MINUTE_MS)
  expect(entry?.ttlMs).toBeLessThan(16 * MINUTE_MS)
})
