// A leader cannot know that a disk was lost after its acknowledgement, so the invariants of a simulated cluster count it.
import { raft } from '@quorate/raft'
import { registerMap, simCluster } from '@quorate/sim'
import { expect, it, onTestFinished } from 'vitest'

const HOSTS = ['a', 'b', 'c']

it('a simulated cluster accepts a commit whose quorum has just lost a disk', async () => {
  const founded = new Set<string>()
  const cluster = await simCluster({
    seed: 1,
    hosts: HOSTS,
    groups: ['g'],
    async program(host) {
      const members = founded.has(host.id) ? undefined : { voters: HOSTS }
      founded.add(host.id)
      const consensus = raft({ priority: host.id === 'a' ? 2 : 1 })
      await host.createReplica({ group: 'g', consensus, stateMachine: registerMap(), members })
    },
  })
  onTestFinished(() => cluster.close())
  for (const id of HOSTS) cluster.start(id)
  await cluster.run(8_000)
  expect(cluster.leaderOf('g')).toBe('a')
  cluster.crash('c')
  let isDone = false
  const write = (): void => {
    const call = cluster
      .host('a')
      ?.replica('g')
      ?.propose(Uint8Array.of(1, 1, 1))
    void call?.then(() => (isDone = true))
  }
  cluster.after(0, () => cluster.enter('a', write))
  // The acknowledgement of `b` waits at the leader until the disk is lost.
  cluster.plan([
    { kind: 'pause', host: 'a', atMs: 0.5, forMs: 60 },
    { kind: 'wipe', host: 'b', atMs: 40 },
  ])
  await cluster.run(cluster.nowMs + 100)
  expect([cluster.faults.wipe, cluster.failure, isDone]).toEqual([1, undefined, true])
})
