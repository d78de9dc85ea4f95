// Repairs after the loss of hosts that take part in a running move, or of a zone that commits need.
import type { Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { MAP, ManualSet, SHARD } from '../support/manual-set.ts'

test('a shard of five is repaired after losing the new voter and another host of its move', async () => {
  const cluster = await new ManualSet('a', 'b', 'c', 'd', 'e', 'f', 'g').start({
    via: 'a',
    voters: ['a', 'b', 'c', 'd', 'e'],
    consensus: raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 250 }),
    mapHosts: ['a'],
    replaceAfterMs: 3_000,
  })
  await cluster.lead('a', SHARD)
  await cluster.move(['a', 'b', 'c', 'd', 'f'])
  const leader = cluster.replica('a', SHARD)
  while (leader.consensus().membership.learners.length === 0) await pass(cluster.clock, 100, 50)
  await cluster.write('v')
  await cluster.run(leader.changeMembership({ voters: ['a', 'b', 'c', 'd', 'f'] }))
  for (const id of ['b', 'f']) cluster.network.cut(id)
  expect((await cluster.placement()).shards[0]?.move).toBeDefined()
  await pass(cluster.clock, 30_000, 100)
  expect(leader.consensus().membership.voters).toEqual(['a', 'c', 'd', 'e', 'g'])
})

test('the only voter of a required zone is replaced after an operator removes it', async () => {
  const first = ['a', 'b', 'c']
  const cluster = new ManualSet(...first, 'd')
  const zones = { a: 'x', b: 'x', c: 'y', d: 'y' }
  await cluster.start({
    consensus: raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, zones, commitZones: 2 }),
    via: 'a',
    voters: first,
    mapHosts: first,
    intervalMs: 200,
    replaceAfterMs: 600,
    balanceLeaders: false,
  })
  // A leader that is elected after the loss cannot commit in its term, and so refuses to change the members.
  for (const group of [MAP, SHARD]) await cluster.lead('a', group)
  await cluster.write('v')
  cluster.network.cut('c')
  await pass(cluster.clock, 3_000, 100)

  for (const group of [MAP, SHARD]) {
    const replica = (id: string): Replica => cluster.replica(id, group)
    const { leader = 'a', membership } = replica('a').consensus()
    expect(membership.voters).toEqual(first)
    await cluster.run(replica(leader).changeMembership({ voters: ['a', 'b'] }))
  }
  await pass(cluster.clock, 8_000, 100)
  const voters = ['a', 'b', 'd']
  expect(await cluster.placement()).toMatchObject({
    shards: [{ voters }],
    map: { hosts: voters },
  })
  await cluster.write('w')
})
