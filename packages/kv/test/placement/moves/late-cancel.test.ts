// On a full disk, the shard map serves reads but commits nothing. A pending cancellation of a key shard's move applies
// later, and the destination then deletes its replica.
import type { Replica } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { beforeEach, expect, test } from 'vitest'
import type { Kv } from '../../../src/index.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

const ids = ['a', 'b', 'c']
const partitioner = rangeTable({ members: ids, splits: [], replicas: 1 }).place('k', ['b'])
const managed = { mapHosts: ['a'], intervalMs: 500, replaceAfterMs: 500, ranges: false } as const
let still: StillHosts
let kv: Kv
let map: Replica

beforeEach(async () => {
  still = new StillHosts(...ids)
  kv = await still.store('a', { partitioner, managed })
  for (const id of ['b', 'c']) await still.store(id, { partitioner, managed })
  map = replicaOf('a', 'kv-map')
  await still.run(kv.admin.pause())
  still.network.cut('c')
})

function replicaOf(host: string, group: string): Replica {
  return still.hosts.get(host)?.replica(group) as Replica
}

const wait = (ms: number): Promise<void> => pass(still.clock, ms, 250)

/** The move to c is cancelled, and c returns while the shard map's disk is full. */
async function returnDuringCancellation(): Promise<void> {
  still.full.add('a')
  await wait(6_000)
  expect(map.consensus().lastIndex).toBeGreaterThan(map.consensus().commitIndex)
  still.network.heal()
  await wait(12_000)
}

test('a shard move does not advance while its cancellation is uncommitted', async () => {
  await still.run(kv.admin.move(0, 'b', 'c'))
  await returnDuringCancellation()
  expect(replicaOf('b', 'kv-0').consensus().membership.learners).toEqual([])
  await still.run(kv.put('k', 'v'))
  still.full.clear()
  await wait(3_000)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters: ['b'] })
  expect(replicaOf('b', 'kv-0').consensus().membership.voters).toEqual(['b'])
  expect((await still.run(kv.get('k')))?.text()).toBe('v')
})

test('a move completes if another leader changed the voters after a lost cancellation', async () => {
  await still.run(kv.admin.move(0, 'b', 'c'))
  const propose = map.propose.bind(map)
  let lost = 0
  map.propose = () => Promise.reject(new Error(`${++lost} are lost`))
  while (lost === 0) await wait(500)
  still.network.heal()
  // Simulates the other leader.
  const shard = replicaOf('b', 'kv-0')
  const consensus = map.consensus.bind(map)
  map.consensus = () => ({ ...consensus(), role: 'follower' })
  await wait(3_000)
  await still.run(shard.changeMembership({ voters: ['b'], learners: ['c'] }))
  await wait(1_000)
  await still.run(shard.changeMembership({ voters: ['c'], learners: [] }))
  Object.assign(map, { propose, consensus })
  await wait(5_000)
  expect((await still.run(kv.admin.placement())).shards[0]).toMatchObject({ voters: ['c'] })
})
