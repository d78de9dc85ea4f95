// Moves of key shards whose destination is reachable from the shard map leader, but not from the shard leader.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../../src/index.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

const voters = ['a', 'b', 'c']

/** Starts a single-shard store whose host c has failed. Its leader a is partitioned from the hosts in `cut`. */
async function withoutC(
  ids: readonly string[],
  mapHost: string,
  cut: readonly string[],
): Promise<{ still: StillHosts; kv: Kv }> {
  const partitioner = rangeTable({ members: ids, splits: [], replicas: 3 }).place('k', voters)
  const pace = { intervalMs: 200, replaceAfterMs: 1_000, balanceLeaders: false }
  const options = { partitioner, managed: { mapHosts: [mapHost], ...pace } }
  const still = new StillHosts(...ids)
  const kv = await still.store(mapHost, options)
  for (const id of ids) if (id !== mapHost) await still.store(id, options)
  await still.run(kv.admin.transferLeader(0, 'a'))
  for (const id of cut) still.network.cut('a', id)
  still.network.cut('c')
  await pass(still.clock, 15_000, 50)
  return { still, kv }
}

test('a repair picks a third destination if the shard leader cannot reach the first two', async () => {
  const { still, kv } = await withoutC([...voters, 'd', 'e', 'f'], 'f', ['d', 'e'])
  const { shards } = await still.run(kv.admin.placement())
  expect(shards).toMatchObject([{ voters: ['a', 'b', 'f'] }])
  expect(still.hosts.get('a')?.replica('kv-0')?.consensus().membership.learners).toEqual([])
}, 20_000)

test('a repair without a reachable destination uses no move slot until the link heals', async () => {
  const { still, kv } = await withoutC([...voters, 'd'], 'b', ['d'])
  const waiting = await still.run(kv.admin.placement())
  expect(waiting.shards[0]?.move).toBeUndefined()
  await pass(still.clock, 5_000, 50)
  expect(await still.run(kv.admin.placement())).toEqual(waiting)

  still.network.heal('a', 'd')
  await pass(still.clock, 5_000, 50)
  const { shards } = await still.run(kv.admin.placement())
  expect(shards).toMatchObject([{ voters: ['a', 'b', 'd'] }])
}, 20_000)

test('a null replaceAfterMs, as from JSON, uses the default', async () => {
  const ids = [...voters, 'd']
  const partitioner = rangeTable({ members: ids, splits: [], replicas: 3 }).place('k', voters)
  const pace = { intervalMs: 200, replaceAfterMs: null as never, balanceLeaders: false }
  const options = { partitioner, managed: { mapHosts: ['b'], ...pace } }
  const still = new StillHosts(...ids)
  const kv = await still.store('b', options)
  for (const id of ['a', 'c', 'd']) await still.store(id, options)
  await still.run(kv.admin.transferLeader(0, 'a'))
  still.network.cut('a', 'd')
  await still.run(kv.admin.drain('c'))
  await pass(still.clock, 15_000, 50)
  const { shards } = await still.run(kv.admin.placement())
  expect(shards[0]?.move).toMatchObject({ to: ['a', 'b', 'd'] })
}, 20_000)
