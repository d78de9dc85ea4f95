// A host with a full disk responds, but its new replicas never catch up. Their moves must not block repairs of key shards.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { testCluster } from '../../support/cluster.ts'
import { eventually } from '../../support/eventually.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

test('a shard moving to a full disk is repaired, and the disk gets replicas once it has space', async () => {
  let isFull = false
  await using cluster = await testCluster({
    spare: ['d', 'e'],
    shards: 2,
    kv: {
      managed: { intervalMs: 20, balanceLeaders: false, replaceAfterMs: 300, mapHosts: ['a'] },
    },
    spaceLow: (host) => host === 'd' && isFull,
    fault(host, operation) {
      const isOfShard = operation.type === 'write' && /^kv-\d/.test(operation.group)
      return host === 'd' && isFull && isOfShard ? 'NO_SPACE' : undefined
    },
  })
  const { admin } = cluster.kv('a')
  const countOn = async (id: string): Promise<number> =>
    (await admin.placement()).shards.filter(({ voters }) => voters.includes(id)).length
  await admin.pause()
  for (const id of ['d', 'e']) {
    await cluster.start(id)
    await admin.join(id)
  }
  isFull = true
  await admin.move(0, 'b', 'd')
  await cluster.kill('c')
  await admin.resume()
  await eventually(async () => (await countOn('c')) === 0)
  expect([await countOn('d'), await countOn('e')]).toEqual([0, 2])
  isFull = false
  await admin.leave('c')
  await eventually(() => countOn('d'))
})

test('shards are repaired while moving to a disk that refuses writes without reporting low space', async () => {
  const members = ['a', 'b', 'c', 'd']
  const still = new StillHosts(...members, 'e')
  const options = {
    consensus: raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 250 }),
    partitioner: hashRing({ members, shards: 6, replicas: 3 }),
    managed: { intervalMs: 500, replaceAfterMs: 3_000 },
  }
  const { admin } = await still.store('a', options)
  for (const id of ['b', 'c', 'd', 'e']) await still.store(id, options)
  await pass(still.clock, 5_000, 50)
  still.full.add('e')
  await still.run(admin.join('e'))
  await pass(still.clock, 2_000, 50)
  const before = await still.run(admin.placement())
  expect(before.shards.some(({ move }) => move?.to.includes('e'))).toBe(true)
  still.network.cut('d')
  await pass(still.clock, 40_000, 100)
  const { shards } = await still.run(admin.placement())
  expect(shards.filter(({ voters }) => voters.includes('d'))).toEqual([])
})
