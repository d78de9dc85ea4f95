// A replica that needs repair while its group hibernates. No request follows, so only its start can wake the group.
import type { ConsensusFactory, NodeId } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from '../simulation/cores/compound-faults.ts'
import { live, put } from '../simulation/cores/compound-faults.ts'

const three = ['a', 'b', 'c']
const options = { hibernateAfterMs: 2_000 }

/** Waits until the group hibernates, and returns its leader and then its followers. */
function hibernate(group: Group): readonly [NodeId, NodeId, NodeId] {
  live(group, 5_000)
  const leader = group.leader() as NodeId
  const { running } = group.replica(leader)
  expect(running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  const followers = running.status().membership.voters.filter((id) => id !== leader)
  return [leader, ...(followers as [NodeId, NodeId])]
}

/** The replica is repaired without a request: the group hibernates again, and then commits without its leader. */
function expectRepair(group: Group, id: NodeId): void {
  const [leader] = hibernate(group)
  expect(group.replica(id).appliedIndex).toBe(group.history.length)
  group.crash(leader)
  for (const other of group.ids) {
    if (group.replica(other).up) group.step(other, { type: 'peerUnreachable', peer: leader })
  }
  live(group, 5_000)
  put(group, 'y')
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft(options)],
  ['paxos', paxos(options)],
])('%s', (_name, consensus) => {
  function started(): Group {
    const group: Group = new CoreCluster({ consensus, members: { voters: three } })
    live(group, 3_000)
    put(group, 'x')
    return group
  }

  test('readmits an empty replica that first reaches a host without the group', () => {
    const group = started()
    group.join('d')
    group.crash('d')
    const [leader, follower, empty] = hibernate(group)
    group.loseDisk(empty)
    group.restart(empty)
    for (const peer of ['d', leader, follower]) group.step(empty, { type: 'peerReachable', peer })
    expectRepair(group, empty)
  })

  test('readmits an empty replica whose first messages are lost', () => {
    const group = started()
    const [leader, follower, empty] = hibernate(group)
    group.loseDisk(empty)
    group.restart(empty)
    for (const peer of [follower, leader]) group.step(empty, { type: 'peerReachable', peer })
    for (const flight of group.matching()) group.drop(flight)
    expectRepair(group, empty)
  })

  test('readmits an empty replica whose first fetches fail, as those of a checkpoint do', () => {
    const group = started()
    for (const id of three) group.snapshot(id)
    const [leader, follower, empty] = hibernate(group)
    group.loseDisk(empty)
    group.restart(empty)
    for (const peer of [follower, leader]) group.step(empty, { type: 'peerReachable', peer })
    for (let failures = 0; failures < 3;) {
      group.persist(empty)
      const [flight] = group.messages
      if (flight !== undefined) group.deliver(flight)
      else if (group.replica(empty).wish === undefined) group.advance(50)
      else {
        group.failFetch(empty)
        failures++
      }
      expect(group.now).toBeLessThan(30_000)
    }
    // The donor needs this long for a full snapshot, and its answers until then name the checkpoint.
    for (const flight of group.matching()) group.drop(flight)
    expectRepair(group, empty)
  })

  test('repairs a damaged log whose readable part names only former members', () => {
    const group = started()
    const removed = [group.leader() as NodeId, group.leader() === 'a' ? 'b' : 'a']
    const damaged = three.find((id) => !removed.includes(id)) as NodeId
    const { lastIndex } = group.replica(damaged).running.status()
    for (const id of ['d', 'e']) group.join(id)
    group.changeMembership(group.leader() as NodeId, { voters: [damaged, 'd', 'e'] })
    live(group, 5_000)
    for (const id of removed) group.crash(id)
    group.transfer(group.leader() as NodeId, 'd')
    live(group, 1_000)
    put(group, 'moved')
    expect(hibernate(group)[0]).toBe('d')
    group.damage(damaged, lastIndex + 1)
    // Its host is connected before the replica is open, so that the first messages are lost.
    for (const id of ['d', 'e']) {
      group.step(id, { type: 'peerUnreachable', peer: damaged })
      group.step(id, { type: 'peerReachable', peer: damaged })
    }
    live(group, 100)
    group.restart(damaged)
    expect(group.replica(damaged).running.status().membership.voters).toEqual(three)
    expectRepair(group, damaged)
  })
})
