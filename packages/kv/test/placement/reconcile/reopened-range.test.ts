// A range that starts without the shard map.
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test, vi } from 'vitest'
import { storeOf } from '../../../src/create-kv.ts'
import { ShardReplicas } from '../../../src/embedded/shard-replicas.ts'

test('a reopened range keeps the history check and the liveness probes of its algorithm', async () => {
  const partitioner = rangeTable({ members: ['a'] })
  const store = storeOf(await new StillHosts('a').store('a', { partitioner }))
  const create = vi.spyOn(store.host, 'createReplica').mockRejectedValue(new Error('not started'))
  const shards = new ShardReplicas(store, {}, { consensus: raft() } as never)
  await expect(shards.reopenReplica(0)).rejects.toThrow('not started')
  expect(create.mock.lastCall?.[0].consensus).toMatchObject({
    hasOrderedEpochs: true,
    electionTimeoutMs: 1_000,
  })
})
