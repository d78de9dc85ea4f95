// Scenarios of whole groups that depend on time, size or options. The coverage test runs them too.
import type { ConsensusFactory, Limits, MembershipTarget, NodeId, Tracer } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect } from 'vitest'
import type { RaftMessage, RaftOptions } from '../../src/index.ts'
import { raft } from '../../src/index.ts'

export type Group = CoreCluster<RaftMessage>

/** What a scenario may be run with. */
export interface ScenarioContext {
  readonly tracer: Tracer
}

export type Scenario = (context: ScenarioContext) => void

/** Raft with other options at some members. */
function mixed(
  options: RaftOptions,
  own: Readonly<Record<NodeId, RaftOptions>>,
): ConsensusFactory<RaftMessage> {
  return {
    ...raft(options),
    create: (init) => raft({ ...options, ...own[init.id] }).create(init),
  }
}

export function groupOf(
  { tracer }: ScenarioContext,
  members: MembershipTarget,
  options: RaftOptions = {},
  more: {
    readonly limits?: Partial<Limits>
    readonly own?: Readonly<Record<NodeId, RaftOptions>>
    readonly commitQuorum?: (voters: number) => number
    readonly seed?: number
  } = {},
): Group {
  const { commitQuorum } = more
  return new CoreCluster<RaftMessage>({
    consensus: mixed(options, more.own ?? {}),
    members,
    seed: more.seed,
    limits: more.limits,
    tracer: () => tracer,
    promises: commitQuorum === undefined ? undefined : { commitQuorum },
  })
}

/** Lets time pass with a network and disks that answer at once. */
export function live(group: Group, ms: number): void {
  for (let passed = 0; passed < ms; passed += 10) {
    group.advance(10)
    group.stabilize()
  }
}

export function elect(group: Group, id: NodeId): void {
  group.campaign(id)
  group.stabilize()
  expect(group.leader()).toBe(id)
}

export function put(group: Group, id: NodeId, text: string): void {
  const call = group.propose(id, encodeUtf8(text))
  group.stabilize()
  expect(group.calls.get(call).state).toBe('done')
}

const abc: MembershipTarget = { voters: ['a', 'b', 'c'] }

export const scenarios: Readonly<Record<string, Scenario>> = {
  'leadership moves to the voter with the highest priority and stays there'(context) {
    const group = groupOf(context, abc, {}, { own: { b: { priority: 2 }, c: { priority: 5 } } })
    elect(group, 'a')
    live(group, 3_000)
    expect(group.leader()).toBe('c')
    const { epoch } = group.replica('c').running.status()
    live(group, 30_000)
    expect(group.replica('c').running.status().epoch).toBe(epoch)
  },

  'a voter that is told to avoid leading is elected only if no other voter can lead'(context) {
    const group = groupOf(context, abc, {}, { own: { a: { priority: 5 } } })
    elect(group, 'a')
    group.replica('a').running.avoidLeading?.(true)
    live(group, 3_000)
    const leader = group.leader() as NodeId
    expect(leader).not.toBe('a')
    // After a failover the other one is elected.
    group.crash(leader)
    live(group, 4_000)
    const next = group.leader() as NodeId
    expect([leader, next].sort()).toEqual(['b', 'c'])
    // While no other can lead, it does, and no longer than that.
    group.restart(leader)
    live(group, 1_000)
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    group.crash(next)
    live(group, 6_000)
    put(group, group.leader() as NodeId, 'x')
    group.replica('a').running.avoidLeading?.(false)
    live(group, 15_000)
    expect(group.leader()).toBe('a')
  },

  'without pre-vote, a removed voter that keeps campaigning does not prevent the election of a new voter'(
    context,
  ) {
    const own = { d: { priority: 0 } }
    const witnesses = ['b']
    const options = { preVote: false, hibernateAfterMs: 0 }
    for (let seed = 1; seed <= 4; seed++) {
      const group = groupOf(context, { ...abc, witnesses }, options, { own, seed })
      group.join('d')
      elect(group, 'a')
      group.partition(['a', 'b', 'd'], ['c'])
      const changed = group.changeMembership('a', { voters: ['a', 'b', 'd'], witnesses })
      live(group, 1_000)
      expect(group.calls.get(changed).state).toBe('done')
      // Only d can win from now on, and it waits longer between campaigns than c does.
      group.crash('a')
      group.heal()
      live(group, 15_000)
      expect(group.leader()).toBe('d')
      // The witness has ignored the requests of c.
      expect(group.replica('b').running.status().epoch).toBeLessThan(5)
    }
  },

  'a voter of priority 0 with the most complete log leads until another voter has caught up'(
    context,
  ) {
    for (const options of [{}, { preVote: false }, { hibernateAfterMs: 0 }]) {
      const group = groupOf(context, abc, options, { own: { c: { priority: 0 } } })
      elect(group, 'a')
      group.partition(['a', 'c'], ['b'])
      put(group, 'a', 'x')
      group.crash('a')
      group.heal()
      // The first request of b shows that c is needed. As a last resort it would campaign after 8 s at the earliest.
      live(group, 7_000)
      expect(group.leader()).toBeDefined()
      live(group, 8_000)
      expect(group.leader()).toBe('b')
      put(group, 'b', 'y')
    }
  },

  'a voter of priority 0 leads until the higher-priority voter has recovered from losing its disk'(
    context,
  ) {
    for (const hibernateAfterMs of [0, 10_000]) {
      const own = { b: { priority: 0 }, c: { priority: 0 } }
      const group = groupOf(context, abc, { hibernateAfterMs }, { own })
      elect(group, 'a')
      put(group, 'a', 'x')
      forget(group, 'a')
      live(group, 4_000)
      expect(group.leader()).toBeUndefined()
      live(group, 20_000)
      expect(group.leader()).toBe('a')
      put(group, 'a', 'y')
    }
  },

  'a voter of priority 0 lets others win the election, but accepts a leadership transfer'(context) {
    const group = groupOf(context, abc, {}, { own: { a: { priority: 0 }, b: { priority: 0 } } })
    live(group, 3_000)
    expect(group.leader()).toBe('c')
    const call = group.transfer('c', 'a')
    group.stabilize()
    expect(group.calls.get(call).state).toBe('done')
    expect(group.leader()).toBe('a')
  },

  'a leader transfers leadership to a voter that reaches more members'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    group.cut('a', 'c')
    group.cut('c', 'a')
    live(group, 8_000)
    // b reaches both; with a as the leader c would never learn anything.
    expect(group.leader()).toBe('b')
    put(group, 'b', 'x')
    expect(group.replica('c').appliedIndex).toBe(group.replica('b').appliedIndex)
    const { epoch } = group.replica('b').running.status()
    live(group, 10_000)
    expect(group.replica('b').running.status()).toMatchObject({ role: 'leader', epoch })
  },

  'a leader does not hand over at once when its messages to one follower are lost'(context) {
    const group = groupOf(context, abc, { electionTimeoutMs: 100, heartbeatIntervalMs: 20 })
    elect(group, 'a')
    const { epoch } = group.replica('a').running.status()
    group.cut('a', 'c')
    live(group, 14_000)
    // Another leader would have to send it all the same again.
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch })
    live(group, 6_000)
    expect(group.leader()).toBe('b')
  },

  'the only voter that reaches a quorum becomes leader'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'c', 'd', 'e'] })
    elect(group, 'a')
    put(group, 'a', 'x')
    for (const one of group.ids) {
      for (const two of group.ids)
        if (one !== two && one !== 'c' && two !== 'c') group.cut(one, two)
    }
    live(group, 15_000)
    const leading = group.leader() as NodeId
    put(group, leading, 'y')
    expect(leading).toBe('c')
  },

  'a link that works in only one direction does not make the term grow without bound'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    group.cut('a', 'c')
    live(group, 20_000)
    const epochs = group.ids.map((id) => group.replica(id).running.status().epoch)
    expect(Math.max(...epochs)).toBeLessThanOrEqual(4)
    put(group, group.leader() as NodeId, 'x')
  },

  'an idle group stops its heartbeats (hibernates) and wakes for a request or a lost connection'(
    context,
  ) {
    const group = groupOf(context, abc, { hibernateAfterMs: 500 })
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 2_000)
    for (const id of group.ids) {
      expect(group.replica(id).running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    }
    put(group, 'a', 'y')
    expect(group.replica('c').appliedIndex).toBe(3)
    live(group, 2_000)
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    const read = group.read('b')
    live(group, 200)
    expect(group.calls.get(read).state).toBe('done')
    live(group, 2_000)
    group.step('b', { type: 'peerUnreachable', peer: 'a' })
    live(group, 500)
    expect(group.leader()).toBe('a')
    live(group, 2_000)
    group.crash('a')
    group.step('b', { type: 'peerUnreachable', peer: 'a' })
    live(group, 5_000)
    expect(group.leader()).toBe('b')
    put(group, 'b', 'z')
  },

  'a group does not hibernate until every member has the latest commit index'(context) {
    const group = groupOf(context, abc, { hibernateAfterMs: 500 })
    elect(group, 'a')
    group.partition(['a', 'b'], ['c'])
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(group.replica('a').running.wakeAt).toBeLessThan(Number.POSITIVE_INFINITY)
    group.heal()
    live(group, 3_000)
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    expect(group.replica('c').appliedIndex).toBe(2)
  },

  'a witness receives no commands, and cannot become a full voter or the leader'(context) {
    const members = { voters: ['a', 'b', 'w'], witnesses: ['w'] }
    const group = groupOf(context, members, { hibernateAfterMs: 0 })
    elect(group, 'a')
    group.partition(['a', 'w'], ['b'])
    const call = group.propose('a', encodeUtf8('x'))
    group.stabilize(['a'])
    for (const flight of group.matching({ to: 'w' })) {
      const { message } = flight
      if (message.type !== 'append') continue
      expect(message.entries.every((entry) => entry.kind !== 'command')).toBe(true)
    }
    expect(group.calls.get(call).state).toBe('open')
    expect(group.replica('w').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    const refused = group.changeMembership('a', { voters: ['a', 'b', 'w'] })
    expect(group.rejection(refused)).toBe('INVALID_MEMBERSHIP')
    const transfer = group.transfer('a', 'w')
    expect(group.rejection(transfer)).toBe('INVALID_ARGUMENT')
  },

  'a follower serves a read with maxStalenessMs locally only if its state is fresh enough'(
    context,
  ) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 1_000)
    const near = group.read('b', { maxStalenessMs: 300 })
    expect(group.calls.get(near)).toMatchObject({ state: 'done', index: 2 })
    group.partition(['a', 'c'], ['b'])
    put(group, 'a', 'y')
    live(group, 600)
    const stale = group.read('b', { maxStalenessMs: 300 })
    const old = group.read('b', { maxStalenessMs: 5_000 })
    expect(group.calls.get(old)).toMatchObject({ state: 'done', index: 2 })
    expect(group.calls.get(stale).state).toBe('open')
    group.heal()
    live(group, 1_000)
    expect(group.calls.get(stale).state).toBe('done')
  },

  'a read fails with NO_QUORUM if no quorum confirms it within readTimeoutMs'(context) {
    const group = groupOf(context, abc, { checkQuorum: false, readTimeoutMs: 2_000 })
    elect(group, 'a')
    group.partition(['a'], ['b'], ['c'])
    const led = group.read('a')
    const forwarded = group.read('b')
    live(group, 1_900)
    expect(group.calls.get(led).state).toBe('open')
    live(group, 300)
    expect(group.rejection(led)).toBe('NO_QUORUM')
    expect(group.rejection(forwarded)).toBe('NO_QUORUM')
  },

  'a membership change times out if the new voter never responds'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    const call = group.changeMembership('a', { voters: ['a', 'b', 'd'] })
    live(group, 12_000)
    expect(group.rejection(call)).toBe('OUTCOME_UNKNOWN')
    const { membership } = group.replica('a').running.status()
    expect(membership).toMatchObject({ voters: ['a', 'b', 'c'], learners: ['d'], outgoing: [] })
    group.join('d')
    live(group, 500)
    const again = group.changeMembership('a', { voters: ['a', 'b', 'd'] })
    live(group, 1_000)
    expect(group.calls.get(again).state).toBe('done')
  },

  'a voter that lost its disk counts towards no quorum until a leader readmits it'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    group.partition(['a', 'c'], ['b'])
    put(group, 'a', 'y')
    forget(group, 'c')
    group.crash('a')
    group.partition(['b', 'c'])
    live(group, 5_000)
    // y is on a alone. c acknowledged it, forgot it, and must not elect b.
    expect(group.leader()).toBeUndefined()
    group.restart('a')
    group.partition(['a', 'c'])
    live(group, 5_000)
    // Nor does it make a quorum with a.
    expect(group.leader()).toBeUndefined()
    group.heal()
    live(group, 5_000)
    expect(group.leader()).toBe('a')
    live(group, 1_000)
    group.crash('b')
    put(group, 'a', 'z')
    expect(group.replica('c').appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a leader sends the whole log again to a follower that lost its disk'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    for (let at = 0; at < 5; at++) put(group, 'a', `v${at}`)
    forget(group, 'c')
    live(group, 150)
    expect(group.replica('c').running.status().lastIndex).toBeGreaterThan(0)
    live(group, 2_000)
    // The sixth write is the entry that the group commits without it.
    expect(group.replica('c').appliedIndex).toBe(7)
    expect(group.leader()).toBe('a')
  },

  'with commitSlack 1, five voters need two to commit and four to elect a leader'(context) {
    const commitQuorum = (voters: number): number => Math.max(1, Math.floor(voters / 2))
    const five = { voters: ['a', 'b', 'c', 'd', 'e'] }
    const group = groupOf(context, five, { commitSlack: 1 }, { commitQuorum })
    elect(group, 'a')
    group.partition(['a', 'b'], ['c', 'd', 'e'])
    put(group, 'a', 'x')
    live(group, 5_000)
    expect(group.leader()).toBe('a')
    group.crash('a')
    group.partition(['b', 'c', 'd'], ['e'])
    live(group, 5_000)
    expect(group.leader()).toBeUndefined()
    group.partition(['b', 'c', 'd', 'e'])
    live(group, 5_000)
    put(group, group.leader() as NodeId, 'y')
    expect(group.history.length).toBeGreaterThanOrEqual(4)
  },

  'with commitZones 2, an entry commits only once it is stored in two zones'(context) {
    const zones = { a: 'x', b: 'x', c: 'x', d: 'y', e: 'y' }
    const five = { voters: ['a', 'b', 'c', 'd', 'e'] }
    const group = groupOf(context, five, { zones, commitZones: 2 })
    elect(group, 'a')
    group.partition(['a', 'b', 'c'], ['d', 'e'])
    const call = group.propose('a', encodeUtf8('x'))
    live(group, 300)
    expect(group.calls.get(call).state).toBe('open')
    group.heal()
    live(group, 300)
    expect(group.calls.get(call).state).toBe('done')
  },

  'a leader rejects proposals beyond its limits, but exempts empty commands from the byte limit'(
    context,
  ) {
    const limits = {
      uncommittedBytesMax: 10,
      pendingCallsMax: 8,
      commandBytesMax: 64,
      batchCommandsMax: 4,
    }
    const group = groupOf(context, abc, {}, { limits })
    elect(group, 'a')
    const bytes = (size: number): Uint8Array => new Uint8Array(size)
    expect(group.rejection(group.propose('a', bytes(65)))).toBe('LIMIT_EXCEEDED')
    expect(
      group.rejection(group.propose('a', bytes(1), bytes(1), bytes(1), bytes(1), bytes(1))),
    ).toBe('LIMIT_EXCEEDED')
    expect(group.rejection(group.propose('a'))).toBe('INVALID_ARGUMENT')
    const first = group.propose('a', bytes(60))
    expect(group.rejection(group.propose('a', bytes(1)))).toBe('PROPOSAL_DROPPED')
    expect(group.rejection(group.propose('a', bytes(0)))).toBeUndefined()
    for (let at = 0; at < 6; at++)
      expect(group.rejection(group.propose('a', bytes(0)))).toBeUndefined()
    expect(group.rejection(group.propose('a', bytes(0)))).toBe('PROPOSAL_DROPPED')
    group.stabilize()
    expect(group.calls.get(first).state).toBe('done')
    for (let at = 0; at < 100; at++) put(group, 'a', 'abcdefghij')
  },

  'a follower whose timers always fire late still campaigns'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    group.crash('a')
    for (let at = 0; at < 4; at++) {
      const replica = group.replica('b')
      replica.now += 3_000
      group.step('b', { type: 'tick' })
    }
    expect(group.replica('b').running.status().role).toBe('candidate')
  },
}

/** A replica starts again on an empty disk, as one that joins. */
export function forget(group: Group, id: NodeId): void {
  if (group.replica(id).up) group.crash(id)
  const replica = group.replica(id) as {
    -readonly [K in keyof ReturnType<Group['replica']>]: ReturnType<Group['replica']>[K]
  }
  replica.durable = {
    hardState: undefined,
    snapshot: undefined,
    firstIndex: 1,
    baseEpoch: 0,
    entries: [],
  }
  replica.bootstrap = undefined
  replica.finished = []
  group.restart(id)
}
