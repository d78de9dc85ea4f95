// For an election timeout, a Raft leader still counts a voter that has lost its disk. A group of two with it never commits.
import { expect, test } from 'vitest'
import { openCounters, simulated } from '../support/world.ts'

test('the map and a shard shrink to two voters only once a wiped host has rejoined', () =>
  simulated(
    (cluster) => openCounters(cluster, 1),
    async ({ sim, on, start, eventually }) => {
      const { cluster, part } = on('a')
      const { admin } = cluster
      await part.shard(0).add()
      await admin.pause()
      for (const group of sim.stored('a')) {
        const leader = sim.leaderOf(group) ?? 'a'
        if (leader !== 'a') await sim.host(leader)?.replica(group)?.transferLeadership('a')
      }
      await admin.setReplicas(2)
      await admin.drain('c')
      await part.shard(0).add()
      sim.wipe('b')
      // The host connects at once, and opens its replicas later.
      sim.hangDisk('b', 2_000)
      await Promise.all([start('b'), admin.resume()])
      await eventually(async () => {
        const { map, sets } = await admin.placement()
        expect([map?.hosts.join(), sets?.[0]?.shards[0]?.voters.join()]).toEqual(['a,b', 'a,b'])
      })
      expect(await part.shard(0).add()).toBe(3)
    },
  ))
