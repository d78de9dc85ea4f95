// A voter has missed a change of members, and fetches a snapshot from a host that its own log does not name.
import type { NodeId, Replica } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { registerMap, simCluster } from '@quorate/sim'
import { expect, it } from 'vitest'

const HOSTS = ['a', 'b', 'c', 'd']

it('a Paxos group has a leader soon after it has lost a donor that joined it later', async () => {
  let frames = 0
  const cluster = await simCluster({
    seed: 1,
    hosts: HOSTS,
    groups: ['g'],
    promises: { leaderPerEpoch: false, epochsAgree: false },
    // A fetch takes many round trips.
    limits: { snapshotChunkBytes: 1 },
    onFrame({ from, to }) {
      if (from === 'd' && to === 'c') frames += 1
    },
    async program(host) {
      await host.createReplica({
        group: 'g',
        consensus: paxos({ priority: host.id === 'd' ? 2 : 1 }),
        stateMachine: registerMap(),
        members: host.id === 'd' ? undefined : { voters: ['a', 'b', 'c'] },
        snapshots: { keepEntries: 0 },
      })
    },
  })
  const live = (ms: number, done?: () => boolean) => cluster.run(cluster.nowMs + ms, done)
  const call = (id: NodeId | undefined, make: (replica: Replica) => Promise<unknown>): void => {
    const replica = cluster.host(id as NodeId)?.replica('g') as Replica
    cluster.enter(replica.id, () => void make(replica).catch(cluster.fail))
  }
  try {
    for (const id of HOSTS) cluster.start(id)
    await live(3_000)
    cluster.crash('c')
    await live(3_000)
    call(cluster.leaderOf('g'), (replica) => replica.changeMembership({ voters: ['b', 'c', 'd'] }))
    await live(5_000)
    cluster.destroy('a')
    expect(cluster.leaderOf('g')).toBe('d')
    for (const id of ['d', 'b']) {
      for (let key = 0; key < 50; key++) call('d', (each) => each.propose(Uint8Array.of(1, key, 1)))
      await live(500)
      call(id, (replica) => replica.takeSnapshot())
      await live(500)
    }
    frames = 0
    cluster.start('c')
    await live(3_000, () => frames > 50)
    cluster.destroy('d')
    expect(cluster.host('c')?.replica('g')?.consensus().membership.voters).not.toContain('d')
    await live(15_000)
    expect(cluster.failure).toBeUndefined()
    expect(cluster.leaderOf('g')).toBeDefined()
  } finally {
    cluster.close()
  }
})
