// The host that has offered a snapshot is lost during the fetch: it is given up early only if the group has no leader.
import type { NodeId, Replica } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { registerMap, simCluster } from '@quorate/sim'
import { expect, it, onTestFinished } from 'vitest'

const FIRST = ['a', 'b', 'c']
const HOSTS = [...FIRST, 'd', 'e']
/** Less than the eight attempts that a fetch makes at a host that may return. */
const RECOVERY_MS = 30_000

/** A group of `a`, `b` and `c`, which `d` leads once it is a voter. A fetch takes many round trips. */
async function group(algorithm: typeof paxos | typeof raft) {
  let frames = 0
  const cluster = await simCluster({
    seed: 1,
    hosts: HOSTS,
    groups: ['g'],
    promises: { leaderPerEpoch: false, epochsAgree: false },
    limits: { snapshotChunkBytes: 1 },
    onFrame({ from, to }) {
      if (from === 'd' && to === 'c') frames += 1
    },
    async program(host) {
      await host.createReplica({
        group: 'g',
        consensus: algorithm({ priority: host.id === 'd' ? 2 : 1 }),
        stateMachine: registerMap(),
        members: FIRST.includes(host.id) ? { voters: FIRST } : undefined,
        snapshots: { keepEntries: 0 },
      })
    },
  })
  onTestFinished(() => cluster.close())
  const live = (ms: number, done?: () => boolean) => cluster.run(cluster.nowMs + ms, done)
  const call = (id: NodeId | undefined, make: (replica: Replica) => Promise<unknown>): void => {
    const replica = cluster.host(id as NodeId)?.replica('g') as Replica
    cluster.enter(replica.id, () => void make(replica).catch(() => {}))
  }
  for (const id of HOSTS) cluster.start(id)
  await live(3_000)
  return {
    cluster,
    live,
    call,
    async replaceAByD(): Promise<void> {
      call(cluster.leaderOf('g'), (each) => each.changeMembership({ voters: ['b', 'c', 'd'] }))
      await live(5_000)
      cluster.destroy('a')
      expect(cluster.leaderOf('g')).toBe('d')
    },
    async write(keys = 50): Promise<void> {
      for (let key = 0; key < keys; key++)
        call('d', (each) => each.propose(Uint8Array.of(1, key, 1)))
      await live(500)
    },
    /** Begins a refill of `c`; the result tells how it stands. */
    refill(): () => string {
      let outcome = 'waits'
      call('c', (replica) =>
        replica.refill({ timeoutMs: 100_000 }).then(
          () => (outcome = 'done'),
          (error: unknown) => (outcome = String(error)),
        ),
      )
      return () => outcome
    },
    /** Runs until `c` is in the middle of a fetch from `d`. */
    async fetchInPart(): Promise<void> {
      frames = 0
      await live(3_000, () => frames > 50)
      expect(frames).toBeGreaterThan(50)
    },
  }
}

it('a Paxos voter that has missed a change of members gives up a lost donor', async () => {
  const { cluster, live, call, ...steps } = await group(paxos)
  cluster.crash('c')
  await live(3_000)
  await steps.replaceAByD()
  for (const id of ['d', 'b']) {
    await steps.write()
    call(id, (replica) => replica.takeSnapshot())
    await live(500)
  }
  cluster.start('c')
  await steps.fetchInPart()
  cluster.destroy('d')
  expect(cluster.host('c')?.replica('g')?.consensus().membership.voters).not.toContain('d')
  await live(RECOVERY_MS)
  expect(cluster.failure).toBeUndefined()
  expect(cluster.leaderOf('g')).toBeDefined()
})

it.each([
  ['Raft', raft],
  ['Paxos', paxos],
])('a %s voter that has to lead gives up the lost donor of its refill', async (_, algorithm) => {
  const { cluster, live, call, ...steps } = await group(algorithm)
  await steps.replaceAByD()
  cluster.crash('b')
  await steps.write()
  // Only a snapshot can give `b` the entries that it misses.
  for (const id of ['c', 'd']) call(id, (replica) => replica.takeSnapshot())
  await live(500)
  call('c', (replica) => replica.refill())
  await steps.fetchInPart()
  cluster.destroy('d')
  cluster.start('b')
  await live(RECOVERY_MS)
  expect(cluster.failure).toBeUndefined()
  expect(cluster.leaderOf('g')).toBeDefined()
})

it.each([
  ['Raft', ['d'], raft],
  ['Paxos', ['d'], paxos],
  ['Raft', ['b', 'd'], raft],
  ['Paxos', ['b', 'd'], paxos],
])('a %s refill outlasts an outage of its links to %j', async (_, peers, algorithm) => {
  const { cluster, live, ...steps } = await group(algorithm)
  await steps.replaceAByD()
  await steps.write()
  const outcome = steps.refill()
  await steps.fetchInPart()
  for (const peer of peers) {
    cluster.setCut('c', peer, true)
    cluster.setCut(peer, 'c', true)
  }
  await live(RECOVERY_MS)
  expect(outcome()).toBe('waits')
  cluster.mend()
  await live(RECOVERY_MS)
  expect([outcome(), cluster.failure]).toEqual(['done', undefined])
})

it.each([
  ['Raft', raft],
  ['Paxos', paxos],
])('a %s refill does not count a voter that was removed during its fetch', async (_, algorithm) => {
  const { cluster, live, call, ...steps } = await group(algorithm)
  await steps.replaceAByD()
  await steps.write(127)
  call('d', (replica) => replica.changeMembership({ voters: ['b', 'c', 'd'], learners: ['e'] }))
  await live(3_000)
  const outcome = steps.refill()
  await steps.fetchInPart()
  call('d', (replica) => replica.changeMembership({ voters: ['c', 'd', 'e'] }))
  const voters = () => cluster.host('c')?.replica('g')?.consensus().membership.voters
  await live(3_000, () => voters()?.includes('b') === false)
  await live(200)
  expect([outcome(), voters()]).toEqual(['waits', ['c', 'd', 'e']])
  for (const here of ['b', 'c']) {
    for (const there of ['d', 'e']) {
      cluster.setCut(here, there, true)
      cluster.setCut(there, here, true)
    }
  }
  await live(RECOVERY_MS)
  expect([outcome(), cluster.leaderOf('g')]).toEqual(['waits', 'd'])
  cluster.mend()
  await live(RECOVERY_MS)
  expect([outcome(), cluster.failure]).toEqual(['done', undefined])
})

it.each([
  ['Raft', raft],
  ['Paxos', paxos],
])('a %s refill keeps a connected donor in a group without a leader', async (_, algorithm) => {
  const { cluster, live, call, ...steps } = await group(algorithm)
  await steps.replaceAByD()
  await steps.write()
  const voters = ['b', 'd', 'e']
  call('d', (replica) => replica.changeMembership({ voters, learners: ['c'] }))
  await live(3_000)
  const outcome = steps.refill()
  await steps.fetchInPart()
  for (const from of voters) for (const to of voters) cluster.setCut(from, to, true)
  // The chunks of `d` are late, while `b` and `e` report that they reach no leader.
  cluster.plan([{ kind: 'clog', atMs: 0, from: 'd', to: 'c', forMs: RECOVERY_MS }])
  await live(RECOVERY_MS)
  expect([cluster.host('c')?.reachable('d'), cluster.leaderOf('g')]).toEqual([true, undefined])
  expect(outcome()).toBe('waits')
  cluster.mend()
  await live(RECOVERY_MS)
  expect([outcome(), cluster.failure]).toEqual(['done', undefined])
})
