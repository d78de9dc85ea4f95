// On a full disk, the shard map serves reads but commits nothing. A pending cancellation of a shard's move applies
// later, and the destination then deletes its replica.
import type { Replica } from '@quorate/core'
import { pass } from '@quorate/test-support/time/outcome'
import { beforeEach, expect, test } from 'vitest'
import { MAP, ManualSet, SHARD } from '../support/manual-set.ts'

const options = { mapHosts: ['a'], intervalMs: 500, replaceAfterMs: 500 }
let cluster: ManualSet
let map: Replica

beforeEach(async () => {
  cluster = await new ManualSet('a', 'b', 'c').start({ ...options, via: 'a', voters: ['b'] })
  map = cluster.replica('a', MAP)
  await cluster.run(cluster.admin.pause())
  cluster.network.cut('c')
})

const wait = (ms: number): Promise<void> => pass(cluster.clock, ms, 250)

/** The move to c is cancelled, and c returns while the shard map's disk is full. */
async function returnDuringCancellation(): Promise<void> {
  cluster.full.add('a')
  await wait(6_000)
  expect(map.consensus().lastIndex).toBeGreaterThan(map.consensus().commitIndex)
  cluster.network.heal()
  await wait(12_000)
}

test('a shard move does not advance while its cancellation is uncommitted', async () => {
  await cluster.move(['c'])
  await returnDuringCancellation()
  expect(cluster.replica('b', SHARD).consensus().membership.learners).toEqual([])
  await cluster.write('v')
  cluster.full.clear()
  await wait(3_000)
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters: ['b'] })
  expect(cluster.replica('b', SHARD).consensus().membership.voters).toEqual(['b'])
  expect(await cluster.read()).toBe('v')
})

test('a move completes if another leader changed the voters after a lost cancellation', async () => {
  await cluster.move(['c'])
  const propose = map.propose.bind(map)
  let lost = 0
  map.propose = () => Promise.reject(new Error(`${++lost} are lost`))
  while (lost === 0) await wait(500)
  cluster.network.heal()
  // Simulates the other leader.
  const shard = cluster.replica('b', SHARD)
  const consensus = map.consensus.bind(map)
  map.consensus = () => ({ ...consensus(), role: 'follower' })
  await wait(3_000)
  await cluster.run(shard.changeMembership({ voters: ['b'], learners: ['c'] }))
  await wait(1_000)
  await cluster.run(shard.changeMembership({ voters: ['c'], learners: [] }))
  Object.assign(map, { propose, consensus })
  await wait(5_000)
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters: ['c'] })
})
