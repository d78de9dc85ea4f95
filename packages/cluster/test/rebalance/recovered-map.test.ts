// Repair of the shard map group after recovery from quorum loss, while the map still lists the lost hosts as voters.
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { encodeChange } from '../../src/map/map-machine.ts'
import { targetOf } from '../../src/rebalance/move-target.ts'
import { ManualCluster } from '../support/manual-cluster.ts'

const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const first = ['a', 'b', 'c']
const options = { intervalMs: 200, replaceAfterMs: 600, balanceLeaders: false }

/** Gives a group the membership that `planQuorumLoss` would. */
async function recover(
  cluster: ManualCluster,
  survivor: string,
  lost: readonly string[],
): Promise<void> {
  const last = cluster.map(survivor)
  await cluster.run(last.readBarrier('quorum'))
  const { leader = survivor } = last.consensus()
  if (leader !== survivor) await cluster.run(cluster.map(leader).transferLeadership(survivor))
  await cluster.run(last.readBarrier('quorum'))
  await cluster.run(last.changeMembership({ voters: [survivor] }))
  for (const id of lost) cluster.network.cut(id)
}

test('a recovered shard map regains its replicas while the lost hosts stay down', async () => {
  const cluster = new ManualCluster(...ids)
  const admin = await cluster.start('f', { ...options, mapHosts: first })
  await recover(cluster, 'a', ['b', 'c'])
  await pass(cluster.clock, 8_000, 100)
  const hosts = ['a', 'd', 'e']
  expect(cluster.map('a').consensus().membership.voters).toEqual(hosts)
  expect((await cluster.run(admin.placement())).map).toEqual({ hosts })
})

test('the surviving shard map replica is kept if it is the destination of a move', async () => {
  const cluster = new ManualCluster(...ids)
  const admin = await cluster.start('f', { ...options, mapHosts: ['a'] })
  const map = cluster.map('a')
  const to = ['a', 'd', 'e']
  await cluster.run(map.propose(encodeChange({ type: 'map-plan', to, reason: '' })))
  for (let turn = 0; turn < 300 && map.consensus().membership.learners.length < 2; turn++) {
    await pass(cluster.clock, 10, 10)
  }
  await cluster.run(map.changeMembership({ voters: to }))
  await recover(cluster, 'd', ['a', 'e'])
  expect((await cluster.run(admin.placement())).map).toMatchObject({ hosts: ['a'], move: { to } })
  await pass(cluster.clock, 12_000, 100)
  expect(cluster.map('d')).toBeDefined()
  expect((await cluster.run(admin.placement())).map).toEqual({ hosts: ['b', 'c', 'd'] })
})

test('a move target keeps lost hosts if it would remove the survivor, or if its destination is lost', () => {
  const isLost = (id: string): boolean => id !== 'a' && id !== 'd'
  const recovered = { named: first, voters: ['a'] }
  expect(targetOf({ ...recovered, to: ['b', 'c', 'd'] }, isLost)).toEqual(['b', 'c', 'd'])
  expect(targetOf({ ...recovered, to: ['a', 'c', 'e'] }, isLost)).toEqual(['a', 'e'])
})
