// A leader whose disk completes no write or no read, and reports no error either, while the others could commit without it.
import type { ConsensusFactory, Limits, NodeId } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from '../simulation/cores/compound-faults.ts'
import { expectService, live, put } from '../simulation/cores/compound-faults.ts'

/** Lets time pass, with a proposal at the leader in each heartbeat interval, while only some disks write. */
function write(group: Group, ms: number, disks: readonly NodeId[]): void {
  for (let passed = 0; passed < ms; passed += 100) {
    const leader = group.leader()
    if (leader !== undefined) group.propose(leader, Uint8Array.of(passed / 100))
    wait(group, 100, disks)
  }
}

/** Lets time pass while only some disks write. */
function wait(group: Group, ms: number, disks: readonly NodeId[]): void {
  for (let passed = 0; passed < ms; passed += 100) {
    for (;;) {
      for (const id of disks) group.persist(id)
      const [flight] = group.messages
      if (flight === undefined) break
      group.deliver(flight)
    }
    group.advance(100)
  }
}

/** Gives a entries on its disk, which answers no read from now on. */
function proposeUnread(group: Group, count: number): void {
  group.delay('a', { reads: true })
  for (let n = 0; n < count; n++) group.propose('a', new Uint8Array(100))
  group.persist('a')
}

/** Makes c wait for entries from the disk of a, which answers no read from then on. */
function leaveBehind(group: Group): void {
  group.crash('c')
  for (let n = 0; n < 20; n++) put(group, 'x'.repeat(100))
  group.delay('a', { reads: true })
  group.restart('c')
}

/** Lets time pass while the disk of a answers its reads every 3 s, and only some disks write. */
function readSlowly(group: Group, disks: readonly NodeId[]): void {
  for (let n = 0; n < 4; n++) {
    wait(group, 3_000, disks)
    group.delay('a', {})
    group.delay('a', { reads: true })
  }
}

describe.each<[string, (options?: { hibernateAfterMs: number }) => ConsensusFactory]>([
  ['raft', raft],
  ['paxos', paxos],
])('%s', (_name, algorithm) => {
  const consensus = algorithm()

  /** A group that a leads. */
  function elected(limits: Partial<Limits> = {}, factory = consensus): Group {
    const members = { voters: ['a', 'b', 'c'] }
    const group: Group = new CoreCluster({ consensus: factory, members, limits })
    group.campaign('a')
    live(group, 200)
    return group
  }

  function started(): Group {
    const group = elected()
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

  test('a leader steps down in the end although no other voter should lead', () => {
    const group = started()
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    write(group, 40_000, ['b', 'c'])
    const call = group.propose(group.leader() as NodeId, Uint8Array.of(255))
    write(group, 200, ['b', 'c'])
    expect(group.calls.get(call).state).toBe('done')
  })

  test('a leader stays if no other voter should lead', () => {
    const group = started()
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    const { epoch } = group.replica('a').running.status()
    write(group, 6_000, ['b', 'c'])
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  /** A group whose leader a has entries only on its disk, which answers no read. The followers have missed them. */
  function withUnreadEntries(): Group {
    const group = elected({ logWindowBytesMax: 256, messageBytesMax: 100, inflightMessagesMax: 1 })
    proposeUnread(group, 40)
    return group
  }

  function expectSuccessor(group: Group): void {
    const leader = group.leader() as NodeId
    expect(leader).not.toBe('a')
    const call = group.propose(leader, Uint8Array.of(255))
    write(group, 500, ['b', 'c'])
    expect(group.calls.get(call).state).toBe('done')
  }

  test('a leader without a pending write is replaced if its disk answers no read', () => {
    const group = withUnreadEntries()
    wait(group, 12_000, ['b', 'c'])
    expectSuccessor(group)
  })

  test('a leader is replaced if its disk writes, but answers no read', () => {
    const group = withUnreadEntries()
    write(group, 12_000, ['a', 'b', 'c'])
    expectSuccessor(group)
  })

  test('a leader is replaced if it cannot read what it has to apply', () => {
    const group = elected({ logWindowBytesMax: 256 })
    proposeUnread(group, 10)
    write(group, 12_000, ['a', 'b', 'c'])
    expectSuccessor(group)
  })

  test('a leader does not hibernate while it cannot read what it has to apply', () => {
    const group = elected({ logWindowBytesMax: 256 }, algorithm({ hibernateAfterMs: 1 }))
    proposeUnread(group, 10)
    wait(group, 12_000, ['a', 'b', 'c'])
    expectSuccessor(group)
  })

  test('a leader that completes calls stays while one voter waits for its read', () => {
    const group = elected({ logWindowBytesMax: 1_000 })
    leaveBehind(group)
    const { epoch } = group.replica('a').running.status()
    // Each heartbeat finds an entry that is not applied.
    for (let n = 0; n < 120; n++) {
      group.propose('a', Uint8Array.of(n))
      group.advance(100)
      group.stabilize()
    }
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  test('a leader stays if its disk reads slowly', () => {
    const group = withUnreadEntries()
    const { epoch } = group.replica('a').running.status()
    readSlowly(group, ['b', 'c'])
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  test('a leader stays while slow reads bring a needed voter up to date', () => {
    const group = elected({ logWindowBytesMax: 256, messageBytesMax: 100, inflightMessagesMax: 1 })
    leaveBehind(group)
    group.propose('a', Uint8Array.of(1))
    const { epoch } = group.replica('a').running.status()
    readSlowly(group, ['a', 'c'])
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  test('a leader that answers no read stays if the others cannot commit without it', () => {
    const group = withUnreadEntries()
    group.crash('c')
    wait(group, 12_000, ['b'])
    expect(group.leader()).toBe('a')
  })

  test('a group serves again after no disk has answered', () => {
    const group = elected({ logWindowBytesMax: 256, messageBytesMax: 100, inflightMessagesMax: 2 })
    for (let n = 0; n < 20; n++) group.propose('a', new Uint8Array(100))
    for (const id of group.ids) group.delay(id, { reads: true })
    group.persist('a')
    // The followers write the first entry, and not the second.
    for (const flight of group.matching()) group.deliver(flight)
    for (const id of ['b', 'c']) group.persist(id, 1)
    write(group, 12_000, [])
    for (const id of group.ids) group.delay(id, {})
    expectService(group)
  })
})
