// Leadership returns to a host of higher priority, whatever the balance.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../../src/index.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

test('leadership that returns by its priority is not transferred again and again', async () => {
  const ids = ['a', 'b', 'c']
  const still = new StillHosts(...ids)
  const partitioner = hashRing({ members: ids, shards: 2, replicas: 3 })
  const stores: Kv[] = []
  for (const id of ids) {
    const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
    const consensus = raft({ ...timing, priority: id === 'a' ? 2 : 1 })
    stores.push(await still.store(id, { partitioner, managed: {}, consensus }))
  }
  const terms = (): unknown => [0, 1].map((shard) => stores[0]?.replica(shard)?.consensus().epoch)
  await pass(still.clock, 15_000, 50)
  const before = terms()
  await pass(still.clock, 15_000, 50)
  expect(terms()).toEqual(before)
})
