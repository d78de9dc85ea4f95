// On a full disk, the shard map serves reads but commits nothing. A pending cancellation of its own move applies later.
import type { Replica } from '@quorate/core'
import { pass } from '@quorate/test-support/time/outcome'
import { beforeEach, expect, test } from 'vitest'
import type { ClusterAdmin } from '../../src/api/admin.ts'
import { encodeChange } from '../../src/map/map-machine.ts'
import { ManualCluster } from '../support/manual-cluster.ts'

let cluster: ManualCluster
let admin: ClusterAdmin
let map: Replica

beforeEach(async () => {
  cluster = new ManualCluster('a', 'b', 'c')
  admin = await cluster.start('a', { mapHosts: ['a'], intervalMs: 500, replaceAfterMs: 500 })
  map = cluster.map('a')
  await cluster.run(admin.pause())
  cluster.network.cut('c')
})

const wait = (ms: number): Promise<void> => pass(cluster.clock, ms, 250)

/** The move to c is cancelled, and c returns while the shard map's disk is full. */
async function returnDuringCancellation(): Promise<void> {
  cluster.full.add('a')
  await wait(4_000)
  expect(map.consensus().lastIndex).toBeGreaterThan(map.consensus().commitIndex)
  cluster.network.heal()
  await wait(12_000)
}

test('a shard map move does not advance while its cancellation is uncommitted', async () => {
  await cluster.run(map.propose(encodeChange({ type: 'map-plan', to: ['c'], reason: 'a test' })))
  await returnDuringCancellation()
  cluster.full.clear()
  await wait(3_000)
  expect((await cluster.run(admin.placement())).map).toEqual({ hosts: ['a'] })
  expect(map.consensus().membership).toMatchObject({ version: 1, voters: ['a'], learners: [] })
})

// With Paxos, a restarted leader can add a learner after a cancellation in its log.
test('a shard map learner that belongs to no move is removed', async () => {
  await cluster.run(map.changeMembership({ voters: ['a'], learners: ['c'] }))
  await wait(1_000)
  expect(map.consensus().membership).toMatchObject({ voters: ['a'], learners: [] })
})
