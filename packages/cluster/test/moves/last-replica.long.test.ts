// Repair of a shard after recovery from quorum loss, while the shard map still lists the lost hosts as voters.
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet, SHARD } from '../support/manual-set.ts'

const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const first = ['a', 'b', 'c']

async function started(voters: string[]): Promise<ManualSet> {
  const pace = { intervalMs: 200, replaceAfterMs: 600, balanceLeaders: false }
  const cluster = await new ManualSet(...ids).start({ ...pace, via: 'f', mapHosts: ['f'], voters })
  await cluster.write('v')
  return cluster
}

/** Gives the shard the membership that `planQuorumLoss` would. */
async function recover(
  cluster: ManualSet,
  survivor: string,
  lost: readonly string[],
): Promise<void> {
  const last = cluster.replica(survivor, SHARD)
  await cluster.run(last.readBarrier('quorum'))
  await cluster.lead(survivor, SHARD)
  await cluster.run(last.readBarrier('quorum'))
  await cluster.run(last.changeMembership({ voters: [survivor] }))
  for (const id of lost) cluster.network.cut(id)
}

test('a recovered shard regains its replicas while the lost hosts stay down', async () => {
  const cluster = await started(first)
  await recover(cluster, 'a', ['b', 'c'])
  await pass(cluster.clock, 12_000, 100)
  const voters = ['a', 'd', 'e']
  expect(cluster.replica('a', SHARD).consensus().membership.voters).toEqual(voters)
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters })
})

test.each([
  { voters: first, to: ['b', 'c', 'd'], lost: ['b', 'c'] },
  { voters: ['a'], to: ['a', 'd', 'e'], lost: ['a', 'e'] },
])('the survivor is kept if it is a destination of a move to $to', async ({ voters, to, lost }) => {
  const cluster = await started(voters)
  await cluster.lead(to[0] as string, SHARD)
  await cluster.move(to)
  await pass(cluster.clock, 50, 10)
  // The move has changed the voters, and the map has not recorded it.
  await cluster.run(cluster.replica(to[0] as string, SHARD).changeMembership({ voters: to }))
  await recover(cluster, 'd', lost)
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters, move: { to } })
  await pass(cluster.clock, 8_000, 100)
  expect(cluster.replica('d', SHARD)).toBeDefined()
  expect(await cluster.read()).toBe('v')
})
