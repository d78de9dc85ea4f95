// A witness stores no-ops in place of commands, which the invariants of a simulated cluster have to accept.
import type { MembershipTarget, Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { registerMap, simCluster } from '@quorate/sim'
import { expect, it, onTestFinished } from 'vitest'

const HOSTS = ['a', 'b', 'w']
const WITH_WITNESS: MembershipTarget = { voters: HOSTS, witnesses: ['w'] }

it.each<[string, MembershipTarget]>([
  ['founds its group', WITH_WITNESS],
  ['is added to its group', { voters: ['a', 'b'] }],
])('a simulated cluster accepts the log of a witness that %s', async (_, first) => {
  const cluster = await simCluster({
    seed: 1,
    hosts: HOSTS,
    groups: ['g'],
    mayBootstrap: () => false,
    async program(host) {
      const members = first.voters.includes(host.id) ? first : undefined
      await host.createReplica({
        group: 'g',
        consensus: raft(),
        stateMachine: registerMap(),
        members,
        isNew: members !== undefined,
      })
    },
  })
  onTestFinished(() => cluster.close())
  let done = 0
  const atLeader = async (call: (replica: Replica) => Promise<unknown>): Promise<void> => {
    const leader = cluster.host(cluster.leaderOf('g') as string)?.replica('g') as Replica
    cluster.enter(leader.id, () => void call(leader).then(() => done++))
    await cluster.run(cluster.nowMs + 5_000)
    expect(cluster.failure).toBeUndefined()
  }
  for (const id of HOSTS) cluster.start(id)
  await cluster.run(5_000)
  await atLeader((leader) => leader.propose(Uint8Array.of(1, 1, 1)))
  await atLeader((leader) => leader.changeMembership(WITH_WITNESS))
  await atLeader((leader) => leader.propose(Uint8Array.of(1, 1, 2)))
  expect(done).toBe(3)
  expect(cluster.host('w')?.replica('g')?.consensus().membership.witnesses).toEqual(['w'])
})
