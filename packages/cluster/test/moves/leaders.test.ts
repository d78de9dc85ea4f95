// Leadership where some hosts avoid it, here because their disks are nearly full: moves end and
// leaders are spread all the same.
import { expect, test } from 'vitest'
import { MAP, SHARD } from '../support/manual-set.ts'
import { SetOnDisks } from '../support/set-on-disks.ts'

const voters = ['a', 'b', 'c']
const setup = { via: 'a', voters, intervalMs: 30 }

test('a shard leaves its leader although the other voters avoid leading', async () => {
  const cluster = await new SetOnDisks(...voters).start({ ...setup, balanceLeaders: false })
  await cluster.open('d')
  await cluster.run(cluster.admin.pause())
  await cluster.run(cluster.admin.join('d'))
  for (const group of [MAP, SHARD]) await cluster.lead('a', group)
  cluster.spaceLow.add('b').add('c')
  const to = ['b', 'c', 'd']
  await cluster.move(to)
  await cluster.until(async () => (await cluster.placement()).shards[0]?.move === undefined)
  expect((await cluster.placement()).shards[0]?.voters).toEqual(to)
  await cluster.until(() => to.every((id) => cluster.replica(id, SHARD).consensus().leader === 'd'))
  expect(await cluster.writeVia('a', 'v')).toBe('v')
})

test('a host that avoids leading leads no shard, and the others share them evenly', async () => {
  const cluster = await new SetOnDisks(...voters).start({ ...setup, shards: 4 })
  const shards = [0, 1, 2, 3].map((shard) => `shard-${shard}`)
  await cluster.run(cluster.admin.pause())
  for (const group of [MAP, ...shards]) await cluster.lead('a', group)
  cluster.spaceLow.add('b')
  await cluster.run(cluster.admin.resume())
  const leads = (id: string): number =>
    shards.filter((group) => cluster.replica(id, group).consensus().role === 'leader').length
  await cluster.until(() => leads('a') === 2 && leads('c') === 2)
  expect(voters.map(leads)).toEqual([2, 0, 2])
})
