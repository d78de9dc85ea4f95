// Partial connectivity, in the three patterns of Ng, Haridi and Carbone (Omni-Paxos, 2023): each time
// exactly one member reaches a quorum. Recovery is measured in simulated election timeouts.
import type { MembershipTarget, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { expect } from 'vitest'
import type { RaftOptions } from '../../src/index.ts'
import type { Group, Scenario, ScenarioContext } from '../scenarios/scenarios.ts'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

const ELECTION_TIMEOUT_MS = 1_000
const twoZones: RaftOptions = { zones: { a: 'x', b: 'x', c: 'y' }, commitZones: 2 }
const three: MembershipTarget = { voters: ['a', 'b', 'c'] }
const four: MembershipTarget = { voters: ['a', 'b', 'c', 'd'] }
const five: MembershipTarget = { voters: ['a', 'b', 'c', 'd', 'e'] }

/** Leaves only the links of one member. */
function star(group: Group, hub: NodeId): void {
  group.heal()
  for (const one of group.ids) {
    for (const two of group.ids) {
      if (one !== two && one !== hub && two !== hub) group.cut(one, two)
    }
  }
}

/** A group that prefers its leader `a`, with an election timeout of 100 ms, and the times at which `a` is asked to lead. */
function preferringA(
  context: ScenarioContext,
  members: MembershipTarget,
): [Group, readonly number[]] {
  const options = { electionTimeoutMs: 100, heartbeatIntervalMs: 20, hibernateAfterMs: 0 }
  const group = groupOf(context, members, options, { own: { a: { priority: 2 } } })
  elect(group, 'a')
  const asked: number[] = []
  group.watch = (event) => {
    if (event.type !== 'send' || event.message.to !== 'a') return
    if (event.message.message.type === 'timeoutNow') asked.push(group.now)
  }
  return [group, asked]
}

/** Leaves a ring of `a`, `b`, `c` and `d`: each misses one other. */
function ring(group: Group): void {
  group.cut('a', 'c')
  group.cut('c', 'a')
  group.cut('b', 'd')
  group.cut('d', 'b')
}

/** How many election timeouts pass before a command is committed. */
function recovery(group: Group, timeoutsMax = 30): number {
  const calls: number[] = []
  for (let ms = 0; ms < timeoutsMax * ELECTION_TIMEOUT_MS; ms += 10) {
    const leader = group.leader()
    const last = calls.at(-1)
    const open = last !== undefined && group.calls.get(last).state === 'open'
    const stuck = open && group.calls.get(last as number).at !== leader
    if (leader !== undefined && (!open || stuck)) calls.push(group.propose(leader, encodeUtf8('z')))
    group.advance(10)
    group.stabilize()
    if (calls.some((call) => group.calls.get(call).state === 'done')) {
      return (ms + 10) / ELECTION_TIMEOUT_MS
    }
  }
  throw new Error(`nothing is committed for ${timeoutsMax} election timeouts`)
}

/** Each pattern, made in a group of which `a` leads. */
const patterns: Readonly<Record<string, (group: Group) => void>> = {
  'a group recovers when all links fail except those of one follower'(group) {
    put(group, 'a', 'x')
    star(group, 'c')
  },
  'a group recovers when only a follower with an outdated log reaches a quorum'(group) {
    group.partition(['a', 'b', 'd', 'e'], ['c'])
    for (let at = 0; at < 5; at++) put(group, 'a', `v${at}`)
    star(group, 'c')
  },
  'a group recovers when the leader crashes and only an outdated follower reaches a quorum'(group) {
    group.partition(['a', 'b', 'd', 'e'], ['c'])
    for (let at = 0; at < 5; at++) put(group, 'a', `v${at}`)
    star(group, 'c')
    group.crash('a')
  },
  'a group recovers when the only voter that reaches a quorum lacks compacted entries'(group) {
    group.partition(['a', 'b', 'd', 'e'], ['c'])
    for (let at = 0; at < 5; at++) put(group, 'a', `v${at}`)
    live(group, 200)
    for (const id of ['b', 'd', 'e']) group.snapshot(id)
    group.stabilize()
    star(group, 'c')
    group.crash('a')
  },
  'a group recovers when its members form a chain and reach only their neighbours'(group) {
    put(group, 'a', 'x')
    group.heal()
    for (const [at, one] of group.ids.entries()) {
      for (const [to, two] of group.ids.entries()) {
        if (Math.abs(at - to) > 1) group.cut(one, two)
      }
    }
  },
}

/** The longest and the mean recovery of a pattern over seeds. */
function recoveries(
  context: ScenarioContext,
  pattern: (group: Group) => void,
  options: RaftOptions,
  seeds: number,
): { readonly most: number; readonly mean: number } {
  const all: number[] = []
  for (let seed = 1; seed <= seeds; seed++) {
    const group = groupOf(context, five, options, { seed })
    elect(group, 'a')
    pattern(group)
    all.push(recovery(group))
    group.heal()
    for (const id of group.ids) if (!group.replica(id).up) group.restart(id)
    live(group, 5_000)
    const leader = group.leader() as NodeId
    put(group, leader, 'last')
  }
  return { most: Math.max(...all), mean: all.reduce((sum, each) => sum + each, 0) / all.length }
}

/** Each pattern as a scenario: within four election timeouts, and within three on average. */
function recovering(): Record<string, Scenario> {
  const all: Record<string, Scenario> = {}
  for (const [name, pattern] of Object.entries(patterns)) {
    all[name] = (context) => {
      const { most, mean } = recoveries(context, pattern, {}, 12)
      if (most > 4 || mean > 3)
        throw new Error(`recovers after at most ${most}, ${mean} on average`)
    }
  }
  return all
}

export const connectivity: Readonly<Record<string, Scenario>> = {
  ...recovering(),

  'a leader that loses its quorum transfers leadership to the last reachable voter'(context) {
    const group = groupOf(context, five)
    elect(group, 'a')
    put(group, 'a', 'x')
    star(group, 'c')
    live(group, 1_200)
    expect(group.leader()).toBe('c')
    expect(group.replica('a').running.status().role).toBe('follower')
  },

  'a higher-priority voter that reaches no quorum is offered leadership less and less often'(
    context,
  ) {
    const [group, asked] = preferringA(context, five)
    star(group, 'c')
    live(group, 4_000)
    expect(asked.map((at) => at - (asked[0] as number))).toEqual([0, 1_000, 3_000])
  },

  'leadership returns more and more rarely to a higher-priority voter that cannot reach one member'(
    context,
  ) {
    const [group, asked] = preferringA(context, { voters: ['a', 'b', 'c'] })
    group.cut('a', 'c')
    group.cut('c', 'a')
    live(group, 4_000)
    expect(asked.map((at) => at - (asked[0] as number))).toEqual([0, 1_000, 3_000])
  },

  'the highest-priority voter regains leadership without a pause after a requested transfer'(
    context,
  ) {
    const [group] = preferringA(context, { voters: ['a', 'b', 'c'] })
    for (let round = 0; round < 2; round++) {
      group.transfer('a', 'b')
      live(group, 300)
      expect(group.leader()).toBe('a')
    }
  },

  'a new leader that reaches too few zones transfers leadership to a voter that can commit'(
    context,
  ) {
    const group = groupOf(context, three, twoZones)
    group.cut('a', 'c')
    group.cut('c', 'a')
    elect(group, 'a')
    expect(recovery(group, 5)).toBeLessThan(4)
  },

  'a leader that cannot reach the witness in a required zone transfers leadership'(context) {
    const group = groupOf(context, { ...three, witnesses: ['c'] }, twoZones)
    // The witness stays in a term before that of the leader.
    elect(group, 'b')
    group.cut('a', 'c')
    group.cut('c', 'a')
    group.transfer('b', 'a')
    group.stabilize(['a', 'b'])
    expect(group.leader()).toBe('a')
    expect(recovery(group, 6)).toBeLessThan(5)
  },

  'a leader that gets no responses from a required zone transfers leadership'(context) {
    const group = groupOf(context, three, twoZones)
    elect(group, 'a')
    group.cut('c', 'a')
    expect(recovery(group, 6)).toBeLessThan(5)
  },

  'a leader whose messages to a required zone are lost waits 150 election timeouts before handing over'(
    context,
  ) {
    const options = { ...twoZones, electionTimeoutMs: 60, heartbeatIntervalMs: 20 }
    const group = groupOf(context, three, options)
    elect(group, 'a')
    group.cut('a', 'c')
    group.propose('a', encodeUtf8('x'))
    live(group, 149 * 60)
    const { commitIndex, lastIndex } = group.replica('a').running.status()
    expect([group.leader(), commitIndex]).toEqual(['a', lastIndex - 1])
    live(group, 3 * 60)
    expect(group.leader()).toBe('b')
    expect(group.replica('b').running.status().commitIndex).toBeGreaterThan(lastIndex)
  },

  'a requested leadership transfer restores commits at once when the leader cannot reach a required zone'(
    context,
  ) {
    const group = groupOf(context, three, twoZones)
    elect(group, 'a')
    group.cut('a', 'c')
    group.propose('a', encodeUtf8('x'))
    live(group, 3_000)
    group.transfer('a', 'b')
    expect(recovery(group, 2)).toBeLessThan(1)
  },

  'a leader that cannot reach a required zone never hands over to a witness or priority-0 voter'(
    context,
  ) {
    const options = { ...twoZones, electionTimeoutMs: 60, heartbeatIntervalMs: 20 }
    for (const group of [
      groupOf(context, { ...three, witnesses: ['b'] }, options),
      groupOf(context, three, options, { own: { b: { priority: 0 } } }),
    ]) {
      elect(group, 'a')
      // `c` reaches a quorum and both zones.
      star(group, 'b')
      const call = group.propose('a', encodeUtf8('x'))
      live(group, 1_200)
      expect([group.leader(), group.calls.get(call).state]).toEqual(['a', 'open'])
      group.heal()
      live(group, 120)
      expect(group.calls.get(call).state).toBe('done')
    }
  },

  'without checkQuorum, a leader that has lost its quorum does not step down'(context) {
    const options = { checkQuorum: false, electionTimeoutMs: 60, heartbeatIntervalMs: 20 }
    const group = groupOf(context, three, options)
    elect(group, 'a')
    group.cut('b', 'a')
    group.cut('c', 'a')
    const call = group.propose('a', encodeUtf8('x'))
    live(group, 1_200)
    expect([group.leader(), group.calls.get(call).state]).toEqual(['a', 'open'])
  },

  'a leader keeps leading while a required zone is down'(context) {
    const group = groupOf(context, three, { ...twoZones, hibernateAfterMs: 0 })
    elect(group, 'a')
    const { epoch } = group.replica('a').running.status()
    let probes = 0
    group.watch = (event) => {
      if (event.type === 'send' && event.message.message.type === 'vote') probes += 1
    }
    group.crash('c')
    const call = group.propose('a', encodeUtf8('x'))
    live(group, 900)
    expect(probes).toBe(0)
    live(group, 5_000)
    expect(probes).toBeGreaterThan(0)
    group.restart('c')
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('done')
    probes = 0
    live(group, 3_000)
    expect(probes).toBe(0)
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  },

  'a leader that took over to reach a cut-off member waits 160 election timeouts before the next handover'(
    context,
  ) {
    const group = groupOf(context, four, { electionTimeoutMs: 60, heartbeatIntervalMs: 20 })
    elect(group, 'a')
    ring(group)
    live(group, 600)
    const { epoch } = group.replica('b').running.status()
    group.heal()
    group.cut('b', 'd')
    group.cut('d', 'b')
    live(group, 9_000)
    expect(group.replica('b').running.status()).toMatchObject({ role: 'leader', epoch })
    live(group, 600)
    expect(group.leader()).toBe('a')
  },

  'a leader that took over to reach a cut-off member hands over if it reaches too few zones'(
    context,
  ) {
    const options = { zones: { a: 'x', b: 'x', c: 'x', d: 'y' }, commitZones: 2 }
    const group = groupOf(context, four, options)
    elect(group, 'a')
    ring(group)
    // Only `b` learns that `c` has no leader.
    group.cut('c', 'd')
    for (let ms = 0; ms < 5_000 && group.leader() !== 'b'; ms += 100) live(group, 100)
    expect(group.leader()).toBe('b')
    expect(recovery(group, 6)).toBeLessThan(5)
  },

  'leadership moves past two voters that reach too few zones and ends at the voter that reaches all zones'(
    context,
  ) {
    const options = { zones: { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }, commitZones: 3 }
    const group = groupOf(context, five, options)
    elect(group, 'a')
    group.cut('a', 'e')
    group.cut('e', 'a')
    group.cut('b', 'd')
    group.cut('d', 'b')
    group.cut('d', 'e')
    group.cut('e', 'd')
    recovery(group)
    expect(group.leader()).toBe('c')
  },

  'a leader that reaches too few zones transfers leadership during a membership change'(context) {
    const { voters } = three
    const group = groupOf(context, { voters, learners: ['l'] }, twoZones)
    elect(group, 'a')
    group.cut('a', 'c')
    group.cut('c', 'a')
    group.changeMembership('a', { voters })
    expect(recovery(group, 6)).toBeLessThan(5)
    expect(group.replica('c').running.status().membership.learners).toEqual([])
  },

  'a candidate counts each voter once, even if responses are duplicated or relayed'(context) {
    const group = groupOf(context, five, { preVote: false })
    elect(group, 'a')
    group.crash('a')
    star(group, 'c')
    group.cut('c', 'e')
    group.cut('c', 'd')
    // Only c answers b, whether once, directly, or for others whom it does not reach.
    for (let round = 0; round < 4; round++) {
      group.campaign('b')
      for (const flight of group.matching({ to: 'b' })) group.duplicate(flight)
      group.stabilize(['b', 'c'])
    }
    expect(group.replica('b').running.status().role).toBe('candidate')
    group.heal()
    star(group, 'c')
    live(group, 8_000)
    put(group, group.leader() as NodeId, 'y')
  },

  'vote requests are not relayed in a fully connected group'(context) {
    const group = groupOf(context, five)
    let relayed = 0
    group.watch = (event) => {
      if (event.type !== 'send') return
      const { message, from } = event.message
      if (message.type === 'vote' && message.candidate !== from) relayed++
    }
    live(group, 3_000)
    put(group, group.leader() as NodeId, 'x')
    group.crash(group.leader() as NodeId)
    live(group, 3_000)
    put(group, group.leader() as NodeId, 'y')
    expect(relayed).toBe(0)
  },

  'a follower that hears from its leader does not relay vote requests'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'c'] })
    elect(group, 'a')
    group.cut('a', 'c')
    group.cut('c', 'a')
    const { epoch } = group.replica('a').running.status()
    let relayed = 0
    group.watch = (event) => {
      if (event.type === 'send' && event.message.message.type === 'vote') {
        if (event.message.message.candidate !== event.message.from) relayed++
      }
    }
    // Before the time at which leadership would move to b.
    live(group, 900)
    for (let round = 0; round < 3; round++) group.wake('c')
    group.stabilize()
    expect(relayed).toBe(0)
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
  },
}
