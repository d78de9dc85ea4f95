// Hibernating groups, which send no heartbeats while idle: finding the leader, replacing it, and spreading the
// elections of many groups over time.
import type { MembershipTarget, NodeId } from '@quorate/core'
import { expect } from 'vitest'
import type { RaftOptions } from '../../src/index.ts'
import { liveWithout } from './refills.ts'
import type { Group, Scenario, ScenarioContext } from '../scenarios/scenarios.ts'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

const abc: MembershipTarget = { voters: ['a', 'b', 'c'] }
const sleepy: RaftOptions = { hibernateAfterMs: 500 }

function asleep(group: Group, ids: readonly NodeId[] = group.ids): boolean {
  return ids.every((id) => group.replica(id).running.wakeAt === Number.POSITIVE_INFINITY)
}

/** A replica that cannot campaign starts again in a group that sleeps, having missed nothing or everything. */
function restarted(
  context: ScenarioContext,
  members: MembershipTarget,
  id: NodeId,
  own: Readonly<Record<NodeId, RaftOptions>> = {},
): void {
  const group = groupOf(context, members, sleepy, { own })
  elect(group, 'a')
  put(group, 'a', 'x')
  live(group, 3_000)
  expect(asleep(group)).toBe(true)
  group.crash(id)
  group.restart(id)
  expect(group.replica(id).running.status().leader).toBeUndefined()
  const isWitness = members.witnesses?.includes(id) === true
  const read = group.read(id)
  live(group, id === 'c' ? 2_500 : 1_200)
  expect(group.replica(id).running.status().leader).toBe('a')
  expect(group.calls.get(read).state).toBe(isWitness ? 'rejected' : 'done')
  expect(group.replica(id).running.status().commitIndex).toBe(2)
  live(group, 3_000)
  expect(asleep(group)).toBe(true)
}

/** Lets time pass until the heartbeats that begin hibernation are on their way. */
function untilDrowsy(group: Group): void {
  const isDrowsy = (): boolean =>
    group.messages.some(({ message }) => message.type === 'heartbeat' && message.hibernate)
  for (let passed = 0; passed < 3_000 && !isDrowsy(); passed += 10) {
    group.stabilize()
    group.advance(10)
  }
  expect(isDrowsy()).toBe(true)
}

/** A read at a replica is forwarded before the last heartbeat arrives of a leader whose loss is not reported. */
function readBeforeSleep(context: ScenarioContext, members: MembershipTarget, id: NodeId): void {
  const group = groupOf(context, members, sleepy)
  elect(group, 'a')
  untilDrowsy(group)
  const read = group.read(id)
  for (const flight of group.matching({ from: 'a' })) group.deliver(flight)
  group.crash('a')
  live(group, 8_000)
  expect(group.calls.get(read).state).toBe('done')
}

/** A group that sleeps, and whose leader `a` is lost without a report. */
function orphaned(context: ScenarioContext, members: MembershipTarget): Group {
  const group = groupOf(context, members, sleepy)
  elect(group, 'a')
  put(group, 'a', 'x')
  live(group, 3_000)
  expect(asleep(group)).toBe(true)
  group.crash('a')
  return group
}

const MEMBERS_DELAY_MS = 20

/** Many groups of one set of hosts, in the same time; messages take 20 ms. */
class Many {
  readonly groups: readonly Group[]
  /** Messages sent in each 10 ms. */
  readonly sent: number[] = [0]
  #now = 0
  readonly #sentAt = new Map<object, number>()

  constructor(context: ScenarioContext, count: number, options: RaftOptions) {
    this.groups = Array.from({ length: count }, (_, at) => {
      const group = groupOf(context, abc, options, { seed: at + 1 })
      group.watch = (event) => {
        if (event.type !== 'send') return
        this.sent[this.sent.length - 1] = (this.sent.at(-1) ?? 0) + 1
        this.#sentAt.set(event.message, this.#now)
      }
      return group
    })
  }

  live(ms: number): void {
    for (let passed = 0; passed < ms; passed += 10) {
      this.#now += 10
      this.sent.push(0)
      for (const group of this.groups) {
        group.advance(10)
        for (const id of group.ids) group.persist(id)
        for (const flight of group.matching()) {
          if ((this.#sentAt.get(flight) ?? 0) <= this.#now - MEMBERS_DELAY_MS) group.deliver(flight)
        }
      }
    }
  }

  /** The messages of the busiest 10 ms since a time. */
  peak(sinceMs: number): number {
    return Math.max(...this.sent.slice(sinceMs / 10 + 1))
  }

  get now(): number {
    return this.#now
  }
}

export const sleeping: Readonly<Record<string, Scenario>> = {
  'a learner that restarts in a hibernating group finds its leader': (context) =>
    restarted(context, { voters: ['a', 'b', 'c'], learners: ['l'] }, 'l'),

  'a witness that restarts in a hibernating group finds its leader': (context) =>
    restarted(context, { voters: ['a', 'b', 'w'], witnesses: ['w'] }, 'w'),

  'a voter of priority 0 that restarts in a hibernating group finds its leader': (context) =>
    restarted(context, abc, 'b', { b: { priority: 0 } }),

  'a voter that restarts in a hibernating group finds its leader': (context) =>
    restarted(context, abc, 'c'),

  'a restarted learner triggers an election if the leader crashed during hibernation'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'c'], learners: ['l'] }, sleepy)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    // No replica is notified.
    group.crash('a')
    group.crash('l')
    group.restart('l')
    const read = group.read('l')
    live(group, 6_000)
    expect(group.leader()).toBeDefined()
    expect(group.calls.get(read).state).toBe('done')
  },

  'a write at a follower triggers an election if the leader crashed during hibernation'(context) {
    const group = groupOf(context, abc, sleepy)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    // The leader lives: it is woken, and stays in office.
    expect(group.rejection(group.propose('b', new Uint8Array(1)))).toBe('NOT_LEADER')
    live(group, 400)
    expect(asleep(group)).toBe(false)
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    expect(group.leader()).toBe('a')
    // No replica is notified.
    group.crash('a')
    expect(group.rejection(group.propose('b', new Uint8Array(1)))).toBe('NOT_LEADER')
    live(group, 4_000)
    put(group, group.leader() as NodeId, 'y')
  },

  'a follower with a pending read does not hibernate, so a crashed leader is replaced': (context) =>
    readBeforeSleep(context, abc, 'b'),

  'a learner with a pending read does not hibernate, so a crashed leader is replaced': (context) =>
    readBeforeSleep(context, { ...abc, learners: ['l'] }, 'l'),

  'a read at a learner triggers an election if the leader crashed during hibernation'(context) {
    const group = orphaned(context, { ...abc, learners: ['l'] })
    const read = group.read('l')
    live(group, 8_000)
    expect(group.calls.get(read).state).toBe('done')
  },

  'a write at a witness triggers an election if the leader crashed during hibernation'(context) {
    const group = orphaned(context, { voters: ['a', 'b', 'w'], witnesses: ['w'] })
    expect(group.rejection(group.propose('w', new Uint8Array(1)))).toBe('NOT_LEADER')
    live(group, 8_000)
    expect(group.replica('w').running.status().leader).toBe('b')
  },

  'a state transfer triggers an election if the leader crashed during hibernation'(context) {
    const group = orphaned(context, abc)
    const refill = group.refill('c')
    live(group, 8_000)
    expect(group.calls.get(refill).state).toBe('done')
  },

  'a state transfer in an idle group is retried after a long snapshot fetch fails'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    const refill = group.refill('c')
    liveWithout(group, 25_000)
    group.failFetch('c')
    live(group, 1_000)
    expect(group.rejection(refill)).toBeUndefined()
    expect(group.calls.get(refill).state).toBe('done')
    live(group, 12_000)
    expect(asleep(group)).toBe(true)
  },

  'a slow state transfer in an idle group does not depose the leader'(context) {
    const group = groupOf(context, abc, { ...sleepy, preVote: false })
    elect(group, 'a')
    put(group, 'a', 'x')
    const refill = group.refill('c')
    liveWithout(group, 3_000)
    live(group, 5_000)
    expect(group.calls.get(refill).state).toBe('done')
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch: 1 })
    expect(asleep(group)).toBe(true)
  },

  'a hibernating leader reports its peers as active, even after a lost connection'(context) {
    const group = groupOf(context, abc, sleepy)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 3_000)
    group.advance(60_000)
    group.step('a', { type: 'peerUnreachable', peer: 'c' })
    expect(asleep(group)).toBe(true)
    const { peers } = group.replica('a').running.status()
    expect(peers.map(({ active }) => active)).toEqual([true, true])
  },

  'a hibernating leader transfers leadership on request'(context) {
    for (const to of ['b', undefined]) {
      const group = groupOf(context, abc, sleepy)
      elect(group, 'a')
      put(group, 'a', 'x')
      live(group, 3_000)
      expect(asleep(group)).toBe(true)
      const call = group.transfer('a', to)
      live(group, 2_000)
      expect(group.calls.get(call).state).toBe('done')
      expect(group.leader()).not.toBe('a')
    }
  },

  'a removed replica that restarts does not keep the group from hibernating'(context) {
    const group = groupOf(context, abc, sleepy)
    elect(group, 'a')
    const removed = group.changeMembership('a', { voters: ['a', 'b'] })
    live(group, 1_000)
    expect(group.calls.get(removed).state).toBe('done')
    group.crash('c')
    group.restart('c')
    live(group, 5_000)
    expect(asleep(group)).toBe(true)
  },

  'a removed replica with a higher term does not depose the leader'(context) {
    const group = groupOf(context, abc, { preVote: false })
    elect(group, 'a')
    group.partition(['a', 'b'], ['c'])
    const removed = group.changeMembership('a', { voters: ['a', 'b'] })
    // c does not learn of it, and campaigns in one term after the other.
    live(group, 5_000)
    expect(group.calls.get(removed).state).toBe('done')
    group.heal()
    live(group, 5_000)
    expect(group.replica('a').running.status()).toMatchObject({ role: 'leader', epoch: 1 })
  },

  'a hibernating leader transfers leadership to a running voter, not to a crashed voter'(context) {
    const group = groupOf(context, abc, sleepy)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    // Nothing tells of its end.
    group.crash('b')
    const call = group.transfer('a')
    live(group, 900)
    expect(group.calls.get(call).state).toBe('done')
    expect(group.leader()).toBe('c')
  },

  'a leader that was deposed during hibernation does not confirm its outdated membership'(context) {
    const all = { voters: ['a', 'b', 'c', 'd'] }
    const group = groupOf(context, all, sleepy)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    const same = group.changeMembership('a', all)
    group.stabilize()
    expect(group.calls.get(same).state).toBe('done')
    live(group, 3_000)
    // a is cut off. The others elect another leader and take a member out.
    group.partition(['a'], ['b', 'c', 'd'])
    for (const id of ['b', 'c', 'd']) group.step(id, { type: 'peerUnreachable', peer: 'a' })
    live(group, 5_000)
    const leader = group.leader() as NodeId
    expect(leader).not.toBe('a')
    const rest = all.voters.filter((id) => id !== (leader === 'd' ? 'c' : 'd'))
    const out = group.changeMembership(leader, { voters: rest })
    live(group, 500)
    expect(group.calls.get(out).state).toBe('done')
    const call = group.changeMembership('a', all)
    expect(group.calls.get(call).state).toBe('open')
    live(group, 3_000)
    expect(group.rejection(call)).toBe('OUTCOME_UNKNOWN')
  },

  'a leader that was deposed during hibernation wakes for a vote request from an unknown member'(
    context,
  ) {
    const group = groupOf(context, abc, sleepy)
    for (const id of ['d', 'e']) group.join(id)
    elect(group, 'a')
    live(group, 3_000)
    group.partition(['a'], ['b', 'c', 'd', 'e'])
    for (const id of ['b', 'c']) group.step(id, { type: 'peerUnreachable', peer: 'a' })
    live(group, 5_000)
    const call = group.changeMembership(group.leader() as NodeId, { voters: ['a', 'd', 'e'] })
    live(group, 3_000)
    expect(group.calls.get(call).state).toBe('done')
    for (const id of ['b', 'c', 'e']) group.crash(id)
    live(group, 3_000)
    expect(asleep(group, ['a'])).toBe(true)
    group.heal()
    live(group, 8_000)
    put(group, 'd', 'x')
  },

  'a new replica does not wake a hibernating group before being added'(context) {
    const group = groupOf(context, abc, sleepy)
    group.join('d')
    elect(group, 'a')
    live(group, 3_000)
    expect(asleep(group)).toBe(true)
    const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
    live(group, 2_000)
    expect(group.calls.get(call).state).toBe('done')
    group.crash('d')
    group.restart('d')
    live(group, 6_000)
    expect(asleep(group)).toBe(true)
  },

  'a leader whose timers always fire late steps down if no peer responds'(context) {
    for (const lateMs of [150, 450, 5_000]) {
      for (const everySecond of [false, true]) {
        const group = groupOf(context, abc)
        elect(group, 'a')
        const replica = group.replica('a')
        let ms = 0
        for (let tick = 0; ms < 12_000 && replica.running.status().role === 'leader'; tick++) {
          const late = everySecond && tick % 2 === 0 ? 0 : lateMs
          const before = replica.now
          replica.now = Math.max(replica.now, replica.running.wakeAt) + late
          ms += replica.now - before
          group.step('a', { type: 'tick' })
        }
        expect(replica.running.status().role).toBe('follower')
      }
    }
  },

  'a leader whose timers always fire late keeps leading while its peers respond'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    const replica = group.replica('a')
    for (let tick = 0; tick < 100; tick++) {
      replica.now = Math.max(replica.now, replica.running.wakeAt) + 150
      group.step('a', { type: 'tick' })
      group.stabilize()
    }
    expect(replica.running.status().role).toBe('leader')
  },

  '250 groups that start at the same time spread their elections over time'(context) {
    const many = new Many(context, 250, {})
    many.live(1_500)
    const leaders = many.groups.filter((group) => group.leader() !== undefined).length
    expect(leaders).toBeGreaterThanOrEqual(245)
    many.live(2_500)
    for (const group of many.groups) {
      expect(group.leader()).toBeDefined()
      // Elections are not fought over again and again.
      expect(group.replica('a').running.status().epoch).toBeLessThanOrEqual(4)
    }
    // Heartbeats fall together by intent, in one frame a host: 2 and 2 answers for each group. An
    // election takes some twelve messages; had all begun at once, so many would be sent at once.
    const heartbeats = 4 * many.groups.length
    expect(many.peak(0)).toBeLessThanOrEqual(heartbeats + many.groups.length)
    expect(Math.max(...many.sent.slice(0, 10))).toBeLessThanOrEqual(many.groups.length)
  },

  '250 hibernating groups that lose their leaders together spread their elections over time'(
    context,
  ) {
    const many = new Many(context, 250, sleepy)
    for (const group of many.groups) elect(group, 'a')
    many.live(3_000)
    for (const group of many.groups) expect(asleep(group)).toBe(true)
    const at = many.now
    for (const group of many.groups) {
      group.crash('a')
      for (const id of ['b', 'c']) group.step(id, { type: 'peerUnreachable', peer: 'a' })
    }
    many.live(900)
    // One question to the leader that is gone, from each follower, and no campaign yet.
    expect(many.sent.slice(at / 10 + 1).reduce((sum, count) => sum + count, 0)).toBe(0)
    many.live(2_000)
    const early = many.groups.filter((group) => group.leader() !== undefined).length
    expect(early).toBeGreaterThanOrEqual(225)
    many.live(5_000)
    for (const group of many.groups) {
      expect(group.leader()).toBeDefined()
      expect(group.replica('b').running.status().epoch).toBeLessThanOrEqual(4)
    }
    expect(many.peak(at + 20)).toBeLessThanOrEqual(2 * many.groups.length)
  },
}
