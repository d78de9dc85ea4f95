// Raft uses the version of a membership again if its entry is lost. A delayed request with that version would then
// change the group of a later move, and make a voter of a host that drops its replica.
import { encodeUtf8 } from '@quorate/core'
import { raft } from '@quorate/raft'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet, SHARD } from '../support/manual-set.ts'

const ids = ['a', 'b', 'c']
const options = { via: 'a', mapHosts: ['a'], intervalMs: 200 }

test('a move changes no voters before its learner is committed', async () => {
  const cluster = new ManualSet(...ids)
  await cluster.start({ ...options, voters: ['b'] })
  await cluster.write('v')
  const shard = cluster.replica('b', SHARD)
  const changeMembership = shard.changeMembership.bind(shard)
  const asked = new Set<string>()
  shard.changeMembership = (target, options) => {
    asked.add(target.voters.join())
    return changeMembership(target, options)
  }
  cluster.full.add('b')
  await cluster.move(['c'])
  await pass(cluster.clock, 4_000, 50)
  const { membership, commitIndex, lastIndex } = shard.consensus()
  expect([membership.learners, lastIndex - commitIndex]).toEqual([['c'], 1])
  expect([...asked]).toEqual(['b'])

  cluster.full.clear()
  await pass(cluster.clock, 6_000, 100)
  expect((await cluster.placement()).shards[0]).toMatchObject({ voters: ['c'] })
})

test.each(['a full disk', 'a lost zone'])(
  'a voter is removed although it keeps a write from being committed, by %s',
  async (cause) => {
    const cluster = new ManualSet(...ids)
    const isFull = cause === 'a full disk'
    const zoned = isFull ? {} : { zones: { a: 'x', b: 'x', c: 'y' }, commitZones: 2 }
    const voters = isFull ? ['a', 'c'] : ids
    const consensus = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, ...zoned })
    await cluster.start({ ...options, consensus, voters, balanceLeaders: false })
    await cluster.run(cluster.admin.pause())
    await cluster.lead('a', SHARD)
    await cluster.write('v')
    if (isFull) cluster.full.add('c')
    else cluster.network.cut('c')
    const write = outcomeOf(cluster.replica('a', SHARD).propose(encodeUtf8('w')))
    await pass(cluster.clock, 300, 50)
    expect(write.state).toBe('waits')

    // As it is planned with a lower `replicas` than before.
    const to = voters.filter((id) => id !== 'c')
    await cluster.move(to)
    await pass(cluster.clock, 2_000, 50)
    expect((await cluster.placement()).shards[0]).toMatchObject({ voters: to })
    expect(await cluster.read()).toBe('w')
  },
)
