// Leadership returns to a host of higher priority, whatever the balance.
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'

const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 100 }
const optionsOf = (id: string) => ({ consensus: raft({ ...timing, priority: id === 'a' ? 2 : 1 }) })

test('leadership that returns by its priority is not transferred again and again', async () => {
  const ids = ['a', 'b', 'c']
  const cluster = new ManualSet(...ids)
  await cluster.start({ via: 'a', voters: ids, shards: 2, optionsOf })
  const terms = (): unknown =>
    [0, 1].map((shard) => cluster.replica('a', `shard-${shard}`).consensus().epoch)
  await pass(cluster.clock, 15_000, 50)
  const before = terms()
  await pass(cluster.clock, 15_000, 50)
  expect(terms()).toEqual(before)
})
