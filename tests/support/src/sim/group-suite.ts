// What a user of any algorithm relies on, tested on the simulator's synchronous cluster.
import type { ConsensusFactory, MembershipTarget } from '../../../../packages/core/src/index.ts'
import { encodeUtf8 } from '../../../../packages/core/src/index.ts'
import { describe, expect, test } from 'vitest'
import { CoreCluster } from '../../../../packages/sim/src/index.ts'

const three: MembershipTarget = { voters: ['a', 'b', 'c'] }

function elect<Message>(group: CoreCluster<Message>, id: string): void {
  group.campaign(id)
  group.stabilize()
  expect(group.leader()).toBe(id)
}

/** Lets time pass with a network that delivers at once. */
function live<Message>(group: CoreCluster<Message>, ms: number): void {
  for (let passed = 0; passed < ms; passed += 10) {
    group.advance(10)
    group.stabilize()
  }
}

/** Declares the tests. `entriesPerElection` is how many entries a new leader appends by itself. */
export function groupSuite<Message>(
  consensus: ConsensusFactory<Message>,
  { entriesPerElection }: { readonly entriesPerElection: number },
): void {
  const cluster = (members = three): CoreCluster<Message> => new CoreCluster({ consensus, members })

  describe('a group of three', () => {
    test('elects a leader within two election timeouts and commits', () => {
      const group = cluster()
      live(group, 2_000)
      const leader = group.leader() as string
      expect(leader).toBeDefined()
      const call = group.propose(leader, encodeUtf8('x'), encodeUtf8('y'))
      group.stabilize()
      expect(group.calls.get(call).state).toBe('done')
      for (const id of group.ids)
        expect(group.replica(id).appliedIndex).toBe(2 + entriesPerElection)
    })

    test('a follower refuses proposals and names the leader', () => {
      const group = cluster()
      elect(group, 'a')
      const call = group.propose('b', encodeUtf8('x'))
      expect(group.rejection(call)).toBe('NOT_LEADER')
    })

    test('keeps what is committed over a crash of all', () => {
      const group = cluster()
      elect(group, 'a')
      group.propose('a', encodeUtf8('x'))
      group.stabilize()
      for (const id of group.ids) group.crash(id)
      for (const id of group.ids) group.restart(id)
      live(group, 3_000)
      const leader = group.leader() as string
      expect(leader).toBeDefined()
      expect(group.replica(leader).appliedIndex).toBe(1 + 2 * entriesPerElection)
    })

    test('reads at the leader and at a follower wait for a quorum', () => {
      const group = cluster()
      elect(group, 'a')
      const own = group.read('a')
      const remote = group.read('b')
      expect(group.calls.get(own).state).toBe('open')
      group.stabilize()
      expect(group.calls.get(own)).toMatchObject({ state: 'done', index: entriesPerElection })
      expect(group.calls.get(remote)).toMatchObject({ state: 'done', index: entriesPerElection })
    })
  })

  test('a group of one leads at once and commits only what is durable', () => {
    const group = cluster({ voters: ['a'] })
    group.wake('a')
    expect(group.leader()).toBeUndefined()
    group.persist('a')
    expect(group.leader()).toBe('a')
    const call = group.propose('a', encodeUtf8('x'))
    expect(group.calls.get(call).state).toBe('open')
    group.persist('a')
    expect(group.calls.get(call).state).toBe('done')
  })

  test('a follower behind a compacted log fetches the snapshot and goes on from there', () => {
    const group = cluster()
    elect(group, 'a')
    group.partition(['a', 'b'], ['c'])
    for (let at = 0; at < 20; at++) group.propose('a', encodeUtf8(`v${at}`))
    group.stabilize()
    group.snapshot('a')
    group.snapshot('b')
    group.heal()
    group.advance(100)
    group.stabilize()
    group.propose('a', encodeUtf8('last'))
    group.stabilize()
    expect(group.replica('c').appliedIndex).toBe(21 + entriesPerElection)
  })

  test('grows from one to three and replaces a member', () => {
    const group = cluster({ voters: ['a'] })
    group.wake('a')
    group.stabilize()
    group.join('b')
    group.join('c')
    const grow = group.changeMembership('a', { voters: ['a', 'b', 'c'] })
    live(group, 600)
    expect(group.calls.get(grow).state).toBe('done')
    group.join('d')
    const swap = group.changeMembership('a', { voters: ['b', 'c', 'd'] })
    live(group, 1_200)
    expect(group.rejection(swap)).toBeUndefined()
    expect(group.calls.get(swap).state).toBe('done')
    expect(group.leader()).not.toBe('a')
    const leader = group.leader() as string
    expect(group.replica(leader).running.status().membership).toMatchObject({
      voters: ['b', 'c', 'd'],
      outgoing: [],
    })
  })
}
