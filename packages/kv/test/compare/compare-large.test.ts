// A comparison on request of a shard whose digests take longer than an attempt of other calls.
import { raft } from '@quorate/raft'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { storeOf } from '../../src/create-kv.ts'
import type { ShardReplica } from '../../src/replica/shard-replica.ts'

const DIGEST_MS = 20_000

test('a comparison has all of its time, and is not repeated meanwhile', async () => {
  const still = new StillHosts('a', 'b')
  const timing = { electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }
  const leader = await still.store('a', { consensus: raft({ ...timing, priority: 2 }) })
  const kv = await still.store('b', { consensus: raft({ ...timing, priority: 1 }) })
  await pass(still.clock, 15_000, 100)
  expect(leader.replica(0)?.consensus().role).toBe('leader')
  let digests = 0
  for (const one of [leader, kv]) {
    const served = storeOf(one).replica(0) as ShardReplica
    const reached = served.reached.bind(served)
    served.reached = async (...args) => {
      digests++
      await reached(...args)
      await new Promise<void>((resolve) => still.clock.setTimer(DIGEST_MS, resolve))
    }
  }
  const found = outcomeOf(kv.admin.compareReplicas({ timeoutMs: 60_000 }))
  await pass(still.clock, 30_000, 100)
  expect(found.value?.[0]?.replicas.map(({ result }) => result)).toEqual(['equal', 'equal'])
  expect(digests).toBe(2)
})
