// A leader that gets a command in every step, so that no peer ever has its whole log.
import type { ConsensusFactory, MembershipTarget, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'

type Group = CoreCluster<unknown>

type Algorithm = (options: { priority: number; promoteLagEntries: number }) => ConsensusFactory

/** How long a message takes. */
type Delay = (from: NodeId, to: NodeId) => number

const STEP_MS = 50
const abc = ['a', 'b', 'c']

/** The failed links that leave a ring of four. */
const ring: readonly (readonly [NodeId, NodeId])[] = [
  ['a', 'c'],
  ['c', 'a'],
  ['b', 'd'],
  ['d', 'b'],
]

/** A group that `a` leads, and a function that lets time pass in it while its leader gets commands. */
function busyGroup(
  algorithm: Algorithm,
  members: MembershipTarget,
  delay: Delay,
  preferred?: NodeId,
): [Group, (ms: number) => void] {
  const of = (id?: NodeId): ConsensusFactory =>
    algorithm({ priority: id !== undefined && id === preferred ? 2 : 1, promoteLagEntries: 0 })
  const consensus: ConsensusFactory = { ...of(), create: (init) => of(init.id).create(init) }
  const group = new CoreCluster({ consensus, members })
  const other = preferred === 'b' ? group.replica(preferred).running : undefined
  other?.avoidLeading?.(true)
  group.campaign('a')
  group.stabilize()
  const arrivals = new Map<number, number>()
  group.watch = (event) => {
    if (event.type !== 'send') return
    const { id, from, to } = event.message
    arrivals.set(id, group.now + delay(from, to))
  }
  const write = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      group.advance(STEP_MS)
      group.propose(group.leader() ?? 'a', encodeUtf8('x'))
      for (;;) {
        for (const id of group.ids) group.persist(id)
        const flight = group.messages.find(({ id }) => (arrivals.get(id) ?? 0) <= group.now)
        if (flight === undefined) break
        group.deliver(flight)
      }
    }
  }
  write(1_000)
  expect(group.leader()).toBe('a')
  other?.avoidLeading?.(false)
  return [group, write]
}

/** One member is far from all others. */
const far =
  (id: NodeId): Delay =>
  (from, to) =>
    from === id || to === id ? 150 : 0

describe.each<[string, Algorithm]>([
  ['raft', raft],
  ['paxos', paxos],
])('%s', (_name, algorithm) => {
  test('transfers leadership to a distant voter of higher priority', () => {
    const [group, write] = busyGroup(algorithm, { voters: abc }, far('b'), 'b')
    write(3_000)
    expect(group.leader()).toBe('b')
  })

  test('refuses no command for a voter of higher priority that falls behind', () => {
    let delay = 0
    const [group, write] = busyGroup(
      algorithm,
      { voters: abc },
      (_from, to) => (to === 'b' ? (delay = Math.min(delay + 50, 1_200)) : 0),
      'b',
    )
    const before = group.replica('a').running.status().lastIndex
    write(4_000)
    expect(group.replica('a').running.status().lastIndex).toBe(before + 4_000 / STEP_MS)
  })

  test('transfers leadership to a better connected voter', () => {
    const [group, write] = busyGroup(algorithm, { voters: abc }, () => 50)
    group.cut('a', 'c')
    group.cut('c', 'a')
    write(5_000)
    expect(group.leader()).toBe('b')
  })

  test('keeps leadership from a better connected voter that would return it', () => {
    const [group, write] = busyGroup(algorithm, { voters: abc }, () => 50, 'a')
    const { epoch } = group.replica('a').running.status()
    group.cut('a', 'c')
    group.cut('c', 'a')
    write(8_000)
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  test('transfers leadership once where each voter misses another', () => {
    const [group, write] = busyGroup(algorithm, { voters: [...abc, 'd'] }, () => 50)
    for (const [from, to] of ring) group.cut(from, to)
    write(5_000)
    const { epoch } = group.replica('b').running.status()
    write(5_000)
    expect(group.replica('b').running.status()).toMatchObject({ role: 'leader', epoch })
  })

  test('transfers leadership for a member after it took over on request', () => {
    const [group, write] = busyGroup(algorithm, { voters: abc }, () => 0)
    group.transfer('a', 'b')
    write(500)
    // The leader learns that `c` misses it.
    group.cut('b', 'c')
    write(2_500)
    expect(group.leader()).toBe('b')
    group.cut('c', 'b')
    write(7_000)
    expect(group.leader()).toBe('a')
  })

  test.each([400, 800])('completes a transfer with a round trip of %i ms', (roundTripMs) => {
    const [group, write] = busyGroup(algorithm, { voters: abc }, () => roundTripMs / 2)
    const call = group.transfer('a', 'b')
    write(3_000)
    expect([group.calls.get(call).state, group.leader()]).toEqual(['done', 'b'])
  })
})

describe('raft', () => {
  test('promotes a distant learner', () => {
    const [group, write] = busyGroup(raft, { voters: abc, learners: ['d'] }, far('d'))
    const call = group.changeMembership('a', { voters: [...abc, 'd'] })
    write(2_000)
    expect(group.calls.get(call).state).toBe('done')
  })

  test('readmits one of two voters', () => {
    const [group, write] = busyGroup(raft, { voters: ['a', 'b'] }, () => 50)
    group.loseDisk('b')
    group.restart('b')
    write(3_000)
    const call = group.transfer('a', 'b')
    write(1_000)
    expect([group.calls.get(call).state, group.leader()]).toEqual(['done', 'b'])
  })

  test('has a successor for a removed leader within an election timeout', () => {
    const [group, write] = busyGroup(raft, { voters: abc }, () => 50)
    group.changeMembership('a', { voters: ['b', 'c'] })
    write(600)
    expect(['b', 'c']).toContain(group.leader())
  })
})
