// Raft uses the version of a membership again if its entry is lost. A delayed request with that version would then
// change the group of a later move, and make a voter of a host that drops its replica.
import type { Replica } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { StillHosts } from '../support/still-hosts.ts'
import { pass } from '../support/turns.ts'

const ids = ['a', 'b', 'c']
const partitioner = rangeTable({ members: ids, splits: [], replicas: 1 }).place('k', ['b'])
const managed = { mapHosts: ['a'], intervalMs: 200, ranges: false } as const

test('a move changes no voters before its learner is committed', async () => {
  const still = new StillHosts(...ids)
  const kv = await still.store('a', { partitioner, managed })
  for (const id of ['b', 'c']) await still.store(id, { partitioner, managed })
  await still.run(kv.put('k', 'v'))
  const shard = still.hosts.get('b')?.replica('kv-0') as Replica
  const changeMembership = shard.changeMembership.bind(shard)
  const asked = new Set<string>()
  shard.changeMembership = (target, options) => {
    asked.add(target.voters.join())
    return changeMembership(target, options)
  }
  still.full.add('b')
  await still.run(kv.admin.move(0, 'b', 'c'))
  await pass(still.clock, 4_000, 50)
  const { membership, commitIndex, lastIndex } = shard.consensus()
  expect([membership.learners, lastIndex - commitIndex]).toEqual([['c'], 1])
  expect([...asked]).toEqual(['b'])

  still.full.clear()
  await pass(still.clock, 6_000, 100)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters: ['c'] })
})
