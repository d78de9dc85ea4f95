// Moves to a host with a hung disk never complete. It stays the least loaded host, but must not block repairs of key shards.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

const members = ['a', 'b', 'c', 'd']
test('repairs proceed while a destination disk hangs, and the blocked shards follow once that host stops', async () => {
  const still = new StillHosts(...members, 'e', 'f')
  const kv = {
    consensus: raft({ electionTimeoutMs: 1_000, heartbeatIntervalMs: 250 }),
    partitioner: hashRing({ members, shards: 6, replicas: 3 }),
    managed: { intervalMs: 500, replaceAfterMs: 3_000 },
  }
  const { admin } = await still.store('a', kv)
  for (const id of ['b', 'c', 'd', 'e', 'f']) await still.store(id, kv)
  await pass(still.clock, 5_000, 50)
  still.hanging.add('e')
  await still.run(admin.join('e'))
  await pass(still.clock, 5_000, 50)
  still.network.cut('d')
  await pass(still.clock, 30_000, 100)
  const during = (await still.run(admin.placement())).shards
  expect(during.filter(({ move }) => move?.to.includes('e'))).toHaveLength(2)
  expect(during.filter(({ voters, move }) => voters.includes('d') && !move)).toEqual([])
  // Adds a destination for the remaining repairs.
  await still.run(admin.join('f'))
  still.network.cut('e')
  await pass(still.clock, 30_000, 100)
  const after = (await still.run(admin.placement())).shards
  expect(after.filter(({ voters }) => voters.includes('d'))).toEqual([])
})
