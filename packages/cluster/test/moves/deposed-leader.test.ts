// A failed host that led a shard returns, and does not know yet that it was replaced. The members that it reports must not
// end the repair: the map would name it, and the group the new host.
import type { ConsensusFactory } from '@quorate/core'
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet, SHARD } from '../support/manual-set.ts'

/** Raft that keeps in `sleeping` the host that leads the shard while it hibernates: such a leader does not step down. */
function hibernating(sleeping: Set<string>): ConsensusFactory {
  const sound = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25, hibernateAfterMs: 300 })
  return {
    ...sound,
    // Its host does not watch the followers.
    electionTimeoutMs: undefined,
    create(init) {
      if (init.group !== SHARD) return sound.create(init)
      const mark = (name: string): void => {
        if (name === 'raft/hibernation/asleep') sleeping.add(init.id)
        if (name === 'raft/hibernation/leader-woken') sleeping.delete(init.id)
      }
      return sound.create({ ...init, tracer: { ...init.tracer, mark } })
    },
  }
}

test('a repair that has changed the voters is not cancelled by the response of a deposed leader', async () => {
  const [old, target, mapHost] = ['a', 'd', 'e']
  const staying = ['b', 'c']
  const voters = [...staying, target]
  const sleeping = new Set<string>()
  const cluster = await new ManualSet(old, ...voters, mapHost).start({
    via: mapHost,
    mapHosts: [mapHost],
    voters: [old, ...staying],
    consensus: hibernating(sleeping),
    intervalMs: 20,
    replaceAfterMs: 500,
    balanceLeaders: false,
  })
  let isReplaced = false
  for (const host of staying) {
    const replica = cluster.replica(host, SHARD)
    const changeMembership = replica.changeMembership.bind(replica)
    replica.changeMembership = async (members, options) => {
      const result = await changeMembership(members, options)
      if (isReplaced || !members.voters.includes(target)) return result
      isReplaced = true
      // The map's leader never receives the response.
      for (const id of voters) cluster.network.cut(mapHost, id)
      return result
    }
  }
  await cluster.run(cluster.admin.cordon(mapHost))
  await cluster.lead(old, SHARD)
  await cluster.until(() => sleeping.has(old))
  for (const id of [...voters, mapHost]) cluster.network.cut(old, id)
  await cluster.until(() => isReplaced)
  await cluster.run(cluster.clusters.get(mapHost)!.close())
  cluster.network.heal(mapHost, old)
  expect(cluster.replica(old, SHARD).consensus().role).toBe('leader')
  await cluster.open(mapHost)
  await pass(cluster.clock, 3_000, 25)
  cluster.network.heal()
  await cluster.until(async () => (await cluster.placement()).shards[0]?.move === undefined)
  expect((await cluster.placement()).shards[0]?.voters).toEqual(voters)
})
