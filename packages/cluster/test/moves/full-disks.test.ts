// A host with a full disk responds, but its new replicas never catch up. Their moves must not block repairs.
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'
import { SetOnDisks } from '../support/set-on-disks.ts'

const first = ['a', 'b', 'c']

test('a shard moving to a full disk is repaired, and the disk gets replicas once it has space', async () => {
  const cluster = await new SetOnDisks(...first).start({
    via: 'a',
    voters: first,
    shards: 2,
    intervalMs: 20,
    balanceLeaders: false,
    replaceAfterMs: 300,
    mapHosts: ['a'],
  })
  const { admin } = cluster
  const countOn = async (id: string): Promise<number> =>
    (await cluster.placement()).shards.filter(({ voters }) => voters.includes(id)).length
  await cluster.run(admin.pause())
  for (const id of ['d', 'e']) {
    await cluster.open(id)
    await cluster.run(admin.join(id))
  }
  await cluster.until(async () => (await cluster.placement()).kinds?.[0]?.hosts.length === 5)
  cluster.spaceLow.add('d')
  cluster.refusingShards.add('d')
  await cluster.move(['a', 'c', 'd'])
  await cluster.kill('c')
  await cluster.run(admin.resume())
  await cluster.until(async () => (await countOn('c')) === 0)
  expect([await countOn('d'), await countOn('e')]).toEqual([0, 2])
  cluster.spaceLow.clear()
  cluster.refusingShards.clear()
  await cluster.run(admin.leave('c'))
  await cluster.until(() => countOn('d'))
})

test('shards are repaired while moving to a disk that refuses writes without reporting low space', async () => {
  const members = [...first, 'd']
  const cluster = await new ManualSet(...members, 'e').start({
    via: 'a',
    members,
    voters: ['a', 'b', 'd'],
    shards: 6,
    consensus: raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 250 }),
    intervalMs: 500,
    replaceAfterMs: 3_000,
  })
  await pass(cluster.clock, 5_000, 50)
  cluster.full.add('e')
  await cluster.run(cluster.admin.join('e'))
  await pass(cluster.clock, 2_000, 50)
  const before = await cluster.placement()
  expect(before.shards.some(({ move }) => move?.to.includes('e'))).toBe(true)
  cluster.network.cut('d')
  await pass(cluster.clock, 40_000, 100)
  const { shards } = await cluster.placement()
  expect(shards.filter(({ voters }) => voters.includes('d'))).toEqual([])
})
