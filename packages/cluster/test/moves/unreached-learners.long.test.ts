// Moves of shards whose destination is reachable from the shard map leader, but not from the shard leader.
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet, SHARD } from '../support/manual-set.ts'

const voters = ['a', 'b', 'c']

/** Starts a shard whose host c has failed. Its leader a is partitioned from the hosts in `cut`. */
async function withoutC(
  ids: readonly string[],
  mapHost: string,
  cut: readonly string[],
): Promise<ManualSet> {
  const pace = { intervalMs: 200, replaceAfterMs: 1_000, balanceLeaders: false }
  const cluster = new ManualSet(...ids)
  await cluster.start({ ...pace, via: mapHost, mapHosts: [mapHost], voters })
  await cluster.lead('a', SHARD)
  for (const id of cut) cluster.network.cut('a', id)
  cluster.network.cut('c')
  await pass(cluster.clock, 15_000, 50)
  return cluster
}

test('a repair picks a third destination if the shard leader cannot reach the first two', async () => {
  const cluster = await withoutC([...voters, 'd', 'e', 'f'], 'f', ['d', 'e'])
  const { shards } = await cluster.placement()
  expect(shards).toMatchObject([{ voters: ['a', 'b', 'f'] }])
  expect(cluster.replica('a', SHARD).consensus().membership.learners).toEqual([])
})

test('a repair without a reachable destination uses no move slot until the link heals', async () => {
  const cluster = await withoutC([...voters, 'd'], 'b', ['d'])
  const waiting = await cluster.placement()
  expect(waiting.shards[0]?.move).toBeUndefined()
  await pass(cluster.clock, 5_000, 50)
  expect(await cluster.placement()).toEqual(waiting)

  cluster.network.heal('a', 'd')
  await pass(cluster.clock, 5_000, 50)
  const { shards } = await cluster.placement()
  expect(shards).toMatchObject([{ voters: ['a', 'b', 'd'] }])
})

test('a null replaceAfterMs, as from JSON, uses the default', async () => {
  const ids = [...voters, 'd']
  const pace = { intervalMs: 200, replaceAfterMs: null as never, balanceLeaders: false }
  const cluster = new ManualSet(...ids)
  await cluster.start({ ...pace, via: 'b', mapHosts: ['b'], voters })
  await cluster.lead('a', SHARD)
  cluster.network.cut('a', 'd')
  await cluster.run(cluster.admin.drain('c'))
  await pass(cluster.clock, 15_000, 50)
  const { shards } = await cluster.placement()
  expect(shards[0]?.move).toMatchObject({ to: ['a', 'b', 'd'] })
})
