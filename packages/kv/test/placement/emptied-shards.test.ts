// The shard that a merge leaves without keys.
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { kvLimits } from '../../src/index.ts'
import { pass } from '../support/outcome.ts'
import { StillHosts } from '../support/still-hosts.ts'

test('is removed after its sessions, also where ranges are changed only by hand', async () => {
  const still = new StillHosts('a')
  const kv = await still.store('a', {
    consensus: raft({ electionTimeoutMs: 3_000, heartbeatIntervalMs: 500 }),
    partitioner: rangeTable({ members: ['a'], splits: ['m'], replicas: 1 }),
    managed: { intervalMs: 10_000, ranges: false },
  })
  await still.run(kv.admin.merge('a'))
  await pass(still.clock, kvLimits.sessionTtlMs, 500)
  expect(kv.replica(1)).toBeDefined()
  await pass(still.clock, 120_000, 500)
  expect((await still.run(kv.admin.placement())).shards[1]?.voters).toEqual([])
  expect(kv.replica(1)).toBeUndefined()
})
