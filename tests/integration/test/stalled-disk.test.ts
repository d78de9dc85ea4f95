// A leader whose disk completes no write, and reports no error either, while the others commit without it.
import type { ConsensusFactory, NodeId } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from './compound-faults.ts'
import { expectService, live, put } from './compound-faults.ts'

/** Lets time pass, with a proposal at the leader in each heartbeat interval, while only some disks write. */
function write(group: Group, ms: number, disks: readonly NodeId[]): void {
  for (let passed = 0; passed < ms; passed += 100) {
    const leader = group.leader()
    if (leader !== undefined) group.propose(leader, Uint8Array.of(passed / 100))
    for (;;) {
      for (const id of disks) group.persist(id)
      const [flight] = group.messages
      if (flight === undefined) break
      group.deliver(flight)
    }
    group.advance(100)
  }
}

describe.each<[string, ConsensusFactory]>([
  ['raft', raft()],
  ['paxos', paxos()],
])('%s', (_name, consensus) => {
  function started(): Group {
    const group: Group = new CoreCluster({ consensus, members: { voters: ['a', 'b', 'c'] } })
    group.campaign('a')
    live(group, 200)
    put(group, 'x')
    return group
  }

  test('another voter leads, and completes writes', () => {
    const group = started()
    write(group, 6_000, ['b', 'c'])
    const leader = group.leader() as NodeId
    expect(leader).not.toBe('a')
    const call = group.propose(leader, Uint8Array.of(255))
    write(group, 200, ['b', 'c'])
    expect(group.calls.get(call).state).toBe('done')
    expectService(group)
  })

  test('a leader stays if its disk is always behind but writes', () => {
    const group = started()
    for (let n = 0; n < 3; n++) {
      write(group, 2_000, ['b', 'c'])
      group.persist('a', 1)
    }
    expect(group.leader()).toBe('a')
  })

  test('a leader stays if the others cannot commit without it', () => {
    const group = started()
    write(group, 6_000, ['b'])
    expect(group.leader()).toBe('a')
  })

  test('a leader stays if no other voter should lead', () => {
    const group = started()
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    const { epoch } = group.replica('a').running.status()
    write(group, 6_000, ['b', 'c'])
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })
})
