// A shard that is ahead and without writes: a comparison of its replicas must not set its time back.
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'

const HOUR = 3_600_000

test('comparisons do not prolong the lifetime of a key', async () => {
  const still = new StillHosts('a')
  const consensus = raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 })
  const kv = await still.store('a', { consensus })
  still.clock.suspendedMs += HOUR
  await still.run(kv.put('early', ''))
  still.clock.suspendedMs -= HOUR
  await still.run(kv.put('key', 'v', { ttlMs: 30_000 }))

  for (let round = 0; round < 4; round++) {
    await pass(still.clock, 10_000, 500)
    await still.run(kv.admin.compareReplicas())
  }
  expect(await still.run(kv.get('key'))).toBeUndefined()
})
