// The option `leaderZone` on simulated hosts: a and b are in the east, and c is in the west.
import type { ConsensusFactory } from '@quorate/core'
import { expect, test } from 'vitest'
import { openCounters, simulated } from '../support/world.ts'

function observed(consensus: ConsensusFactory, onStep: (group: string) => void): ConsensusFactory {
  return {
    ...consensus,
    create(context) {
      const core = consensus.create(context)
      const step = core.step.bind(core)
      core.step = (input, now) => {
        onStep(context.group)
        return step(input, now)
      }
      return core
    },
  }
}

test.each(['raft', 'paxos'])(
  '%s leaders follow the zone through an outage and a rolling change',
  (algorithm) => {
    const wanted: Record<string, string> = { a: 'west', b: 'west', c: 'west' }
    let shardSteps = 0
    const options = (id: string, consensus: ConsensusFactory) => ({
      consensus: observed(consensus, (group) => void (group !== 'cluster-map' && shardSteps++)),
      zone: id === 'c' ? 'west' : 'east',
      leaderZone: wanted[id],
    })
    return simulated(
      (cluster) => openCounters(cluster),
      async ({ sim, on, start, pass, eventually, status }) => {
        const ledBy = (leaders: Record<string, number>): Promise<void> =>
          eventually(async () => {
            expect((await status('b'))?.leaders).toEqual(leaders)
            expect(Object.keys(leaders)).toContain(sim.leaderOf('cluster-map'))
          })
        const replicas = () =>
          sim.stored('b').flatMap((group) => sim.host('b')?.replica(group) ?? [])
        const epochs = (): unknown[] => replicas().map((replica) => replica.consensus().epoch)
        const preferEast = (id: string): Promise<void> => {
          wanted[id] = 'east'
          sim.crash(id)
          return start(id)
        }
        await on('a').part.key('k').add()
        await ledBy({ c: 4 })
        sim.crash('c')
        await ledBy({ a: 2, b: 2 })
        await start('c')
        await ledBy({ c: 4 })

        const before = epochs()
        for (const id of ['a', 'b']) {
          await preferEast(id)
          await pass(5_000)
          expect((await on('b').cluster.status()).leaderZone?.state).toBe('conflict')
          expect(epochs()).toEqual(before)
        }
        await preferEast('c')
        await ledBy({ a: 2, b: 2 })
        const settled = epochs()
        await pass(15_000)
        expect(epochs()).toEqual(settled)
        // A hibernating core has no timers and gets no messages.
        expect(shardSteps).toBeGreaterThan(0)
        shardSteps = 0
        await pass(5_000)
        expect(shardSteps).toBe(0)
      },
      algorithm,
      {},
      options,
    )
  },
)
