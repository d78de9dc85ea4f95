// What Raft and Paxos both promise about members, reads and leadership. Each check runs on both, and asks
// for the exact outcome: many wrong ones keep a group safe, so that no invariant of the model notices them.
import type { ConsensusFactory, Limits, Membership, MembershipTarget, NodeId } from '@quorate/core'
import { encodeUtf8, membershipOf } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'

type Group = CoreCluster<unknown>

interface SharedOptions {
  readonly priority?: number | undefined
  readonly promoteLagEntries?: number
  readonly readTimeoutMs?: number
}

interface GroupOptions {
  readonly options?: (id: NodeId) => SharedOptions
  readonly limits?: Partial<Limits>
  readonly seed?: number
}

const algorithms: Readonly<Record<string, (options: SharedOptions) => ConsensusFactory>> = {
  raft,
  paxos,
  'paxos with quorum reads': (options) => paxos({ ...options, quorumReads: true }),
}

const abc = ['a', 'b', 'c']

function live(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 20) {
    group.advance(20)
    group.stabilize()
  }
}

function put(group: Group): void {
  const call = group.propose('a', encodeUtf8('x'))
  group.stabilize()
  expect(group.calls.get(call).state).toBe('done')
}

const membersAt = (group: Group, id: NodeId): Membership =>
  group.replica(id).running.status().membership

/** Every way to make each of some hosts a voter, a learner or no member, beside the voter `a`. */
function targetsOf([id, ...rest]: readonly NodeId[]): readonly MembershipTarget[] {
  if (id === undefined) return [{ voters: ['a'] }]
  return targetsOf(rest).flatMap(({ voters, learners = [] }) => [
    { voters, learners },
    { voters: [...voters, id], learners },
    { voters, learners: [...learners, id] },
  ])
}

describe.each(Object.entries(algorithms))('%s', (_name, algorithm) => {
  /** A group that `a` leads. */
  function groupOf(members: MembershipTarget, more: GroupOptions = {}): Group {
    const { options = () => ({}), limits, seed } = more
    const consensus: ConsensusFactory = {
      ...algorithm({}),
      create: (init) => algorithm(options(init.id)).create(init),
    }
    const group = new CoreCluster({ consensus, members, limits, seed })
    group.campaign('a')
    group.stabilize()
    live(group, 200)
    expect(group.leader()).toBe('a')
    return group
  }

  test('every change of roles ends with exactly the members of its target', () => {
    for (const target of targetsOf(['b', 'c', 'd', 'e'])) {
      const group = groupOf({ voters: abc, learners: ['d'] })
      group.join('e')
      const call = group.changeMembership('a', target)
      live(group, 600)
      const members = membersAt(group, 'a')
      expect(members).toEqual(membershipOf(target, members.version))
      expect([target, group.calls.get(call).state]).toEqual([target, 'done'])
    }
  })

  test('membersMax counts voters and learners together', () => {
    for (const target of targetsOf(['b', 'c', 'd', 'e'])) {
      const group = groupOf({ voters: abc }, { limits: { membersMax: 4 } })
      const isTooLarge = target.voters.length + (target.learners?.length ?? 0) > 4
      const code = group.rejection(group.changeMembership('a', target))
      expect([target, code]).toEqual([target, isTooLarge ? 'INVALID_MEMBERSHIP' : undefined])
    }
  })

  test.each([3, 4])('promoteLagEntries of 3 decides on a learner that lacks %i entries', (lag) => {
    const options = () => ({ promoteLagEntries: 3 })
    const group = groupOf({ voters: abc, learners: ['d'] }, { options })
    put(group)
    group.partition(abc)
    for (let entries = 0; entries < lag; entries++) put(group)
    group.changeMembership('a', { voters: [...abc, 'd'] })
    live(group, 500)
    expect(membersAt(group, 'a').voters.includes('d')).toBe(lag <= 3)
    group.heal()
    live(group, 2_000)
    expect(membersAt(group, 'a').voters).toContain('d')
  })

  test.each(['a', 'b'])('a quorum read at %s takes no lease for a quorum, and times out', (id) => {
    const options = () => ({ readTimeoutMs: 2_000 })
    const group = groupOf({ voters: [...abc, 'd', 'e'] }, { options })
    put(group)
    group.partition(['a', 'b'])
    const [leased, confirmed] = [group.read(id, 'lease'), group.read(id, 'quorum')]
    live(group, 1_980)
    expect(group.calls.get(leased).state).toBe('done')
    expect(group.calls.get(confirmed).state).toBe('open')
    live(group, 40)
    expect(group.rejection(confirmed)).toBe('NO_QUORUM')
  })

  test('a transfer to a named voter fails if another one is elected', () => {
    const group = groupOf({ voters: abc })
    group.partition()
    const call = group.transfer('a', 'b')
    // Time passes only for the others, so that the transfer does not expire.
    for (let ticks = 0; ticks < 3; ticks++) group.wake('b')
    group.partition(['b', 'c'])
    for (let ticks = 0; ticks < 10 && group.leader() !== 'c'; ticks++) {
      group.wake('c')
      group.stabilize()
    }
    group.heal()
    group.wake('c')
    group.stabilize()
    expect(group.replica('a').running.status().leader).toBe('c')
    expect(group.rejection(call)).toBe('UNAVAILABLE')
  })

  test.each([
    ['b', 'c'],
    ['c', 'b'],
  ])('a transfer without a target passes over %s of priority 0, although %s lags', (zero, next) => {
    const options = (id: NodeId) => ({ priority: id === zero ? 0 : 1 })
    const group = groupOf({ voters: abc }, { options })
    group.partition(['a', zero])
    put(group)
    group.heal()
    const call = group.transfer('a')
    live(group, 600)
    expect(group.leader()).toBe(next)
    expect(group.calls.get(call).state).toBe('done')
  })

  test('a replica that should not lead is not elected, also if it is the first to miss the leader', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const group = groupOf({ voters: abc }, { seed })
      group.replica('b').running.avoidLeading?.(true)
      for (const id of ['b', 'c']) group.cut(id, 'a')
      // The leader steps down for lack of answers, and its last messages reach only b.
      live(group, 800)
      group.cut('a', 'c')
      for (
        let passed = 0;
        passed < 5_000 && [undefined, 'a'].includes(group.leader());
        passed += 20
      )
        live(group, 20)
      expect(group.leader(), `seed ${seed}`).toBe('c')
    }
  })
})
