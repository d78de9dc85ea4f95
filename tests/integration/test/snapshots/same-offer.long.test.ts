// A leader is lost while a follower fetches its snapshot. The next leader needs that follower, and offers the same snapshot.
import type { NodeId, Replica, StateMachine } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { simCluster } from '@quorate/sim'
import { expect, it, onTestFinished } from 'vitest'

const HOSTS = ['a', 'b', 'c']
const SNAPSHOT_BYTES = 5_000_000
/** Less than the eight attempts that a fetch makes at a host that may return. */
const RECOVERY_MS = 40_000

function largeState(): StateMachine {
  return {
    apply: (commands) => commands.map(() => new Uint8Array(1)),
    query: () => new Uint8Array(1),
    snapshot: () => [new Uint8Array(SNAPSHOT_BYTES)],
    async restore(chunks) {
      for await (const _ of chunks);
    },
  }
}

it.each([
  ['Raft', raft],
  ['Paxos', paxos],
])('a %s follower goes on with its fetch at the next leader', async (_, algorithm) => {
  let bytes = 0
  const cluster = await simCluster({
    seed: 1,
    hosts: HOSTS,
    groups: ['g'],
    promises: { leaderPerEpoch: false, epochsAgree: false },
    onFrame(frame) {
      if (frame.from === 'a' && frame.to === 'c') bytes += frame.bytes
    },
    async program(host) {
      await host.createReplica({
        group: 'g',
        consensus: algorithm({ priority: host.id === 'a' ? 2 : 1 }),
        stateMachine: largeState(),
        members: { voters: HOSTS },
        snapshots: { keepEntries: 0 },
      })
    },
  })
  onTestFinished(() => cluster.close())
  const live = (ms: number, done?: () => boolean) => cluster.run(cluster.nowMs + ms, done)
  const call = (id: NodeId, make: (replica: Replica) => Promise<unknown>): void =>
    cluster.enter(id, () => void make(cluster.host(id)?.replica('g') as Replica).catch(() => {}))
  for (const id of HOSTS) cluster.start(id)
  await live(8_000)
  expect(cluster.leaderOf('g')).toBe('a')
  cluster.crash('c')
  for (let write = 0; write < 5; write++) call('a', (each) => each.propose(new Uint8Array(4)))
  await live(1_500)
  // At one index, so that they have one id.
  for (const id of ['a', 'b']) call(id, (each) => each.takeSnapshot())
  await live(2_000)
  // `a` is elected again while `b` is down, so its offer names no other donor.
  for (const id of ['a', 'b']) cluster.crash(id)
  bytes = 0
  for (const id of ['a', 'c']) cluster.start(id)
  await live(20_000, () => bytes > SNAPSHOT_BYTES / 10)
  expect([bytes > SNAPSHOT_BYTES / 10, bytes < SNAPSHOT_BYTES]).toEqual([true, true])
  cluster.destroy('a')
  cluster.start('b')
  await live(RECOVERY_MS)
  let isDone = false
  call('b', (each) =>
    each.propose(new Uint8Array(4), { forward: true }).then(() => (isDone = true)),
  )
  await live(1_000)
  expect([isDone, cluster.failure]).toEqual([true, undefined])
})
