// A replica returns under its old id with an empty disk. Messages that it sent earlier may still be in flight, and
// must not count.
import type { Membership, NodeId } from '@quorate/core'
import {
  createRandom,
  encode,
  encodeUtf8,
  membershipCodec,
  membershipOf,
  resolveLimits,
} from '@quorate/core'
import { expect } from 'vitest'
import type { AppendRequest, RaftMessage } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import type { Group, Scenario } from '../scenarios/scenarios.ts'
import { elect, forget, groupOf, live, put } from '../scenarios/scenarios.ts'

const abc = { voters: ['a', 'b', 'c'] }
const five = { voters: ['a', 'b', 'c', 'd', 'e'] }
const twoZones = { zones: { a: 'x', b: 'x', c: 'y' }, commitZones: 2 }

function matchOf(group: Group, id: NodeId): number | undefined {
  const { peers } = group.replica('a').running.status()
  return peers.find((peer) => peer.id === id)?.matchIndex
}

/** Delivers and writes until nothing is left but what `held` holds back. */
function settle(group: Group, held: (message: RaftMessage, from: NodeId) => boolean): void {
  for (let more = true; more;) {
    more = false
    for (const id of group.ids) if (group.replica(id).up && group.persist(id) > 0) more = true
    for (const flight of group.matching()) {
      if (held(flight.message, flight.from)) continue
      group.deliver(flight)
      more = true
    }
  }
}

/** c loses its disk and catches up; returns the heartbeat that readmits it, which is still under way. */
function vouchedSoon(group: Group): ReturnType<Group['matching']>[number] {
  forget(group, 'c')
  const vouches = (message: RaftMessage): boolean =>
    message.type === 'heartbeat' && message.vouch !== 0
  for (let beat = 0; beat < 10; beat++) {
    group.wake('a')
    settle(group, vouches)
    const [found] = group.matching({ where: vouches })
    if (found !== undefined) return found
  }
  throw new Error('c is not readmitted')
}

/** A host ends and comes back on an empty disk. Its peers notice both; it does not ask for them itself. */
function replaceDisk(group: Group, id: NodeId): void {
  const others = group.ids.filter((other) => other !== id)
  group.crash(id)
  for (const other of others) group.step(other, { type: 'peerUnreachable', peer: id })
  live(group, 500)
  forget(group, id)
  for (const other of others) group.step(other, { type: 'peerReachable', peer: id })
}

export const returning: Readonly<Record<string, Scenario>> = {
  'an idle group keeps working when the disks of its followers are replaced in turn'(context) {
    for (const hibernateAfterMs of [0, 500]) {
      const group = groupOf(context, abc, { hibernateAfterMs })
      elect(group, 'a')
      put(group, 'a', 'x')
      live(group, 2_000)
      for (const id of ['c', 'b']) {
        replaceDisk(group, id)
        live(group, 3_000)
        expect(group.replica(id).running.status().role).toBe('follower')
      }
      put(group, 'a', 'y')
    }
  },

  'a replica that lost its disk rejoins a hibernating group, even if no peer noticed the restart'(
    context,
  ) {
    for (const asked of ['a', 'b']) {
      const group = groupOf(context, abc, { hibernateAfterMs: 500 })
      elect(group, 'a')
      put(group, 'a', 'x')
      live(group, 2_000)
      forget(group, 'c')
      // Its own host tells it whom it can reach; a follower passes the question on.
      group.step('c', { type: 'peerReachable', peer: asked })
      live(group, 3_000)
      expect(group.replica('c').running.status().role).toBe('follower')
    }
  },

  'with commitSlack, a leader and a voter that lost its disk cannot commit a write'(context) {
    const all = { voters: ['a', 'b', 'c', 'd'] }
    const commitQuorum = (voters: number): number => Math.max(1, Math.floor(voters / 2))
    const group = groupOf(context, abc, { commitSlack: 1, checkQuorum: false }, { commitQuorum })
    group.join('d')
    elect(group, 'a')
    const added = group.changeMembership('a', all)
    live(group, 2_000)
    expect(group.calls.get(added).state).toBe('done')
    // Of four, a and another one commit. Of a, b and c, a would commit alone.
    group.partition(['a', 'd'], ['b', 'c'])
    forget(group, 'd')
    live(group, 2_000)
    const call = group.propose('a', encodeUtf8('x'))
    live(group, 500)
    group.changeMembership('a', all)
    live(group, 500)
    expect(group.calls.get(call).state).toBe('open')
  },

  'a membership change that changes nothing fails with NO_QUORUM if no quorum responds'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    group.crash('c')
    live(group, 2_000)
    forget(group, 'b')
    live(group, 2_000)
    expect(group.leader()).toBe('a')
    // No entry could commit, so the members are not repeated for b.
    expect(group.replica('a').durable.entries.at(-1)?.kind).toBe('command')
    const call = group.changeMembership('a', abc)
    live(group, 11_000)
    expect(group.rejection(call)).toBe('NO_QUORUM')
  },

  'an initial voter that lost its disk learns the membership again'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'c')
    expect(group.replica('c').running.status().membership.voters).toEqual([])
    live(group, 3_000)
    expect(group.replica('c').running.status().membership.voters).toEqual(['a', 'b', 'c'])
    const handed = group.transfer('a', 'c')
    live(group, 500)
    expect(group.calls.get(handed).state).toBe('done')
    expect(group.leader()).toBe('c')
    put(group, 'c', 'y')
  },

  'an initial voter that lost its disk learns the membership during writes'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'c')
    // Once the leader knows of it, there is an entry that it can be readmitted with at once.
    group.wake('a')
    settle(group, () => false)
    put(group, 'a', 'y')
    live(group, 3_000)
    expect(group.replica('c').running.status().membership.voters).toEqual(['a', 'b', 'c'])
  },

  'an initial voter that lost its disk learns the membership during reads'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'c')
    group.wake('a')
    settle(group, () => false)
    put(group, 'a', 'y')
    // Each read is a round of heartbeats between two ticks of the leader.
    for (let count = 0; count < 5; count++) {
      group.read('a')
      settle(group, () => false)
    }
    live(group, 3_000)
    expect(group.replica('c').running.status().membership.voters).toEqual(['a', 'b', 'c'])
  },

  'an initial voter that lost its disk learns the membership from a new leader with a compacted log'(
    context,
  ) {
    const group = groupOf(context, five)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 300)
    for (const id of ['b', 'd', 'e']) group.snapshot(id)
    forget(group, 'c')
    // It has all entries again from a, which ends before it can restate the members.
    group.wake('a')
    settle(group, () => false)
    group.crash('a')
    live(group, 8_000)
    expect(group.replica('c').running.status().membership.voters).toEqual(five.voters)
  },

  'an initial voter that lost its disk learns the membership if entries arrive before the offered snapshot'(
    context,
  ) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'c')
    const entries = (message: RaftMessage, from: NodeId): boolean =>
      from === 'a' && message.type === 'append' && message.entries.length > 0
    group.wake('a')
    settle(group, entries)
    const late = group.matching({ from: 'a', to: 'c', where: (message) => entries(message, 'a') })
    expect(late.length).toBeGreaterThan(0)
    // The leader compacts what is on its way, and offers a snapshot instead: the entries arrive first.
    group.snapshot('a')
    group.step('a', { type: 'peerReachable', peer: 'c' })
    expect(group.matching({ where: ({ type }) => type === 'snapshotOffer' })).not.toEqual([])
    for (const flight of late) group.deliver(flight)
    live(group, 3_000)
    expect(group.replica('c').running.status().membership.voters).toEqual(['a', 'b', 'c'])
    const handed = group.transfer('a', 'c')
    live(group, 500)
    expect(group.calls.get(handed).state).toBe('done')
  },

  'the only voter of a required zone is readmitted after it loses its disk'(context) {
    for (const restarts of [false, true]) {
      const group = groupOf(context, abc, twoZones)
      elect(group, 'a')
      put(group, 'a', 'x')
      forget(group, 'c')
      if (restarts) {
        group.crash('a')
        group.restart('a')
      }
      live(group, 3_000)
      put(group, group.leader() as NodeId, 'y')
      group.transfer(group.leader() as NodeId, 'c')
      live(group, 200)
      put(group, 'c', 'z')
    }
  },

  'a voter that lost its disk counts towards commitZones, but not towards a majority'(context) {
    const group = groupOf(context, abc, twoZones)
    elect(group, 'a')
    group.crash('b')
    forget(group, 'c')
    const call = group.propose('a', encodeUtf8('x'))
    live(group, 500)
    expect(matchOf(group, 'c')).toBe(group.replica('a').running.status().lastIndex)
    expect(group.calls.get(call).state).toBe('open')
    group.restart('b')
    live(group, 500)
    expect(group.calls.get(call).state).toBe('done')
  },

  'a leader with a stalled disk is replaced while the only voter of a zone recovers from disk loss'(
    context,
  ) {
    const zones = { ...twoZones.zones, d: 'x', e: 'x' }
    const group = groupOf(context, { ...five, witnesses: ['e'] }, { ...twoZones, zones })
    elect(group, 'a')
    forget(group, 'c')
    group.propose('a', encodeUtf8('x'))
    for (let passed = 0; passed < 7_000; passed += 50) {
      group.advance(50)
      for (const id of ['b', 'c', 'd', 'e']) group.persist(id)
      for (const flight of group.matching()) group.deliver(flight)
    }
    expect(group.leader()).toBe('b')
    expect(group.replica('b').appliedIndex).toBeGreaterThan(2)
  },

  'a membership change is accepted while a voter that lost its disk is being readmitted'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    const { version } = group.replica('a').running.status().membership
    forget(group, 'c')
    group.wake('a')
    settle(group, () => false)
    group.wake('a')
    const { lastIndex, commitIndex } = group.replica('a').running.status()
    expect(lastIndex).toBeGreaterThan(commitIndex)
    const call = group.changeMembership('a', { voters: ['a', 'b'] }, version)
    live(group, 500)
    expect(group.calls.get(call).state).toBe('done')
  },

  'the removal of a voter waits until another voter that lost its disk is readmitted'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'c')
    group.wake('a')
    settle(group, () => false)
    const call = group.changeMembership('a', { voters: ['a', 'c'] })
    live(group, 3_000)
    expect(group.calls.get(call).state).toBe('done')
    put(group, 'a', 'y')
  },

  'the removal of a voter waits while the remaining voters lack a quorum'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    group.crash('c')
    live(group, 2_000)
    const call = group.changeMembership('a', { voters: ['a', 'c'] })
    live(group, 2_000)
    put(group, 'a', 'y')
    expect(group.calls.get(call).state).toBe('open')
    group.restart('c')
    live(group, 2_000)
    expect(group.calls.get(call).state).toBe('done')
    put(group, 'a', 'z')
  },

  'the removal of a voter waits even if the leader has not noticed that another voter is down'(
    context,
  ) {
    for (const hibernateAfterMs of [0, 500]) {
      const sleeps = hibernateAfterMs > 0
      const group = groupOf(context, abc, { hibernateAfterMs })
      if (!sleeps) group.crash('c')
      elect(group, 'a')
      if (sleeps) {
        live(group, 2_000)
        group.crash('c')
      }
      const call = group.changeMembership('a', { voters: ['a', 'c'] })
      live(group, 2_000)
      put(group, 'a', 'x')
      expect(group.calls.get(call).state).toBe('open')
      group.restart('c')
      live(group, 2_000)
      expect(group.calls.get(call).state).toBe('done')
      put(group, 'a', 'y')
    }
  },

  'a leader ignores acknowledgements that a re-added member sent before its removal'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    // c acknowledges two entries, and its answers take their time.
    const late = (message: RaftMessage, from: NodeId): boolean =>
      from === 'c' && message.type === 'appendReply'
    group.propose('a', encodeUtf8('x'))
    group.propose('a', encodeUtf8('y'))
    settle(group, late)
    const removed = group.changeMembership('a', { voters: ['a', 'b'] })
    settle(group, late)
    expect(group.calls.get(removed).state).toBe('done')
    const old = group.matching({ from: 'c' })
    expect(old.length).toBeGreaterThanOrEqual(2)
    forget(group, 'c')
    group.cut('a', 'c')
    const added = group.changeMembership('a', { voters: ['a', 'b', 'c'] })
    settle(group, (_message, from) => from === 'c')
    for (const flight of old) group.deliver(flight)
    expect(matchOf(group, 'c')).toBe(0)
    // Nor has it caught up, so it is no voter yet.
    settle(group, (_message, from) => from === 'c')
    expect(group.replica('a').running.status().membership.voters).toEqual(['a', 'b'])
    group.heal()
    live(group, 1_000)
    expect(group.calls.get(added).state).toBe('done')
    put(group, 'a', 'z')
    expect(group.replica('c').appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a vote cast before a disk was lost cannot elect a candidate that lacks committed entries'(
    context,
  ) {
    const group = groupOf(context, five, { preVote: false, checkQuorum: false })
    elect(group, 'a')
    // c campaigns. b votes for it, which c is still to hear; its request to d takes its time.
    group.campaign('c')
    group.persist('c')
    const [toB] = group.matching({ from: 'c', to: 'b' })
    const [toD] = group.matching({ from: 'c', to: 'd' })
    for (const flight of group.matching({ from: 'c' })) {
      if (flight !== toB && flight !== toD) group.drop(flight)
    }
    if (toB === undefined || toD === undefined) throw new Error('c asks for no vote')
    group.deliver(toB)
    group.persist('b')
    const [vote] = group.matching({ from: 'b', to: 'c' })
    if (vote === undefined) throw new Error('b does not vote')
    const held = (message: RaftMessage): boolean =>
      message === vote.message || message === toD.message
    forget(group, 'b')
    group.partition(['a', 'b', 'd', 'e'], ['c'])
    for (let beat = 0; beat < 6; beat++) {
      group.wake('a')
      settle(group, held)
    }
    // b counts again. Now d, without which c has no quorum, misses an entry.
    group.partition(['a', 'b', 'e'], ['c'], ['d'])
    const call = group.propose('a', encodeUtf8('x'))
    settle(group, held)
    expect(group.calls.get(call).state).toBe('done')
    group.heal()
    group.deliver(toD)
    group.persist('d')
    group.stabilize()
    expect(group.replica('c').running.status().role).not.toBe('leader')
    live(group, 8_000)
    put(group, group.leader() as NodeId, 'y')
  },

  'a replica that lost its disk never votes in a term in which it may already have voted'({
    tracer,
  }) {
    const membership: Membership = membershipOf({ voters: ['a', 'b', 'c', 'd', 'e'] }, 2)
    const core = raft({ preVote: true, checkQuorum: false }).create({
      id: 'a',
      group: 'g',
      bootstrap: undefined,
      appliedIndex: 0,
      now: 0,
      tracer,
      random: createRandom(1),
      limits: resolveLimits({}),
      recovered: {
        hardState: undefined,
        snapshot: undefined,
        firstIndex: 1,
        lastIndex: 0,
        epochs: [{ from: 0, epoch: 0 }],
        tail: [],
        membershipEntries: [],
        faulty: [],
      },
    })
    const receive = (
      from: NodeId,
      message: RaftMessage,
      now: number,
    ): ReturnType<typeof core.step> => core.step({ type: 'receive', from, message }, now)
    const payload = encode(membershipCodec, membership)
    const entries: AppendRequest['entries'] = [{ index: 1, epoch: 3, kind: 'membership', payload }]
    const first = { type: 'append', term: 3, id: 1, prevIndex: 0, prevTerm: 0, commit: 1 } as const
    receive('b', { ...first, entries }, 0)
    core.step({ type: 'persisted', seq: 1 }, 0)
    const vote = {
      type: 'vote',
      pre: false,
      transfer: false,
      relay: false,
      candidate: 'c',
      lastIndex: 9,
      lastTerm: 3,
    } as const
    // Without its past it gives no vote at all.
    const blank = receive('c', { ...vote, term: 3 }, 0)
    expect(blank.sendAfterPersist[0]?.message).toMatchObject({ granted: false })
    const beat = { round: 1, commit: 1, leaderCommit: 1, echo: 0, hibernate: false } as const
    const [named] = receive('b', { type: 'heartbeat', term: 3, ...beat, vouch: 0 }, 0).send
    const memory = named?.message.type === 'heartbeatReply' ? named.message.blank : 0
    expect(memory).not.toBe(0)
    receive('b', { type: 'heartbeat', term: 3, ...beat, round: 2, vouch: memory }, 0)
    core.step({ type: 'persisted', seq: 2 }, 0)
    // It loses its leader, asks for pre-votes in vain, and is asked for the term that it is still in.
    core.step({ type: 'tick' }, core.wakeAt)
    expect(core.status()).toMatchObject({ role: 'candidate', epoch: 3, leader: undefined })
    const asked = receive('c', { ...vote, term: 3 }, core.wakeAt)
    expect(asked.sendAfterPersist[0]?.message).toMatchObject({ granted: false })
    const next = receive('c', { ...vote, term: 4 }, core.wakeAt)
    expect(next.sendAfterPersist[0]?.message).toMatchObject({ granted: true })
  },

  'a replica that lost its disk does not commit entries from a deposed leader'(context) {
    const group = groupOf(context, five, { preVote: false, checkQuorum: false })
    elect(group, 'a')
    // a does not hear that b leads, and goes on with entries that no other replica will ever have.
    group.partition(['a'], ['b', 'c', 'd', 'e'])
    group.propose('a', encodeUtf8('1'), encodeUtf8('2'), encodeUtf8('3'))
    group.persist('a')
    elect(group, 'b')
    for (const text of ['x', 'y', 'z']) put(group, 'b', text)
    // c loses its disk, with it the term of b, and comes back on the side of a.
    group.partition(['a', 'c'], ['b', 'd', 'e'])
    forget(group, 'c')
    for (let beat = 0; beat < 2; beat++) {
      group.wake('a')
      group.stabilize()
    }
    expect(group.replica('c').running.status()).toMatchObject({ lastIndex: 5, epoch: 1 })
    // To b, c is still who acknowledged x, y and z.
    group.partition(['b', 'c', 'd', 'e'], ['a'])
    live(group, 3_000)
    expect(group.replica('c').appliedIndex).toBe(group.replica('b').appliedIndex)
  },

  'a replica that loses its disk again ignores the delayed readmission message for the first loss'(
    context,
  ) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    const vouch = vouchedSoon(group)
    // c has all of it, b lacks the last one, and what is said for c arrives when c has lost it again.
    group.cut('a', 'b')
    const call = group.propose('a', encodeUtf8('y'))
    settle(group, (message) => message === vouch.message)
    expect(group.calls.get(call).state).toBe('open')
    forget(group, 'c')
    group.deliver(vouch)
    group.persist('c')
    group.wake('a')
    settle(group, (message, from) => from === 'a' && message.type === 'append')
    expect(group.replica('a').running.status().commitIndex).toBe(3)
    // Nor does it vote: b is not to be elected by who does not know what it held.
    group.crash('a')
    live(group, 10_000)
    expect(group.leader()).toBe(undefined)
    group.restart('a')
    group.heal()
    live(group, 5_000)
    put(group, group.leader() as NodeId, 'z')
    group.crash(group.leader() === 'b' ? 'a' : 'b')
    live(group, 5_000)
    put(group, group.leader() as NodeId, 'c counts again')
  },

  'a replica that loses its disk twice is readmitted by the same leader'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    group.drop(vouchedSoon(group))
    forget(group, 'c')
    live(group, 2_000)
    group.crash('b')
    put(group, 'a', 'y')
  },

  "a wiped voter's acknowledgement starts to count once the leader readmits that voter"(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    const vouch = vouchedSoon(group)
    group.partition(['a', 'c'], ['b'])
    const call = group.propose('a', encodeUtf8('y'))
    settle(group, (message) => message === vouch.message)
    expect(group.calls.get(call).state).toBe('open')
    live(group, 500)
    expect(group.calls.get(call).state).toBe('done')
  },

  'a member can be removed, wiped and added again repeatedly'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    for (let round = 0; round < 4; round++) {
      put(group, 'a', `r${round}`)
      const removed = group.changeMembership('a', { voters: ['a', 'b'] })
      live(group, 300)
      expect(group.calls.get(removed).state).toBe('done')
      forget(group, 'c')
      const added = group.changeMembership('a', abc)
      live(group, 2_000)
      expect(group.calls.get(added).state).toBe('done')
    }
    group.crash('b')
    put(group, 'a', 'last')
    expect(group.replica('c').appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a restarted follower serves reads with maxStalenessMs locally again'(context) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 2_000)
    expect(group.calls.get(group.read('b', { maxStalenessMs: 300 })).state).toBe('done')
    group.crash('b')
    group.restart('b')
    live(group, 1_500)
    // Its count of answers begins anew, and the leader goes along with it.
    const again = group.read('b', { maxStalenessMs: 300 })
    expect(group.calls.get(again)).toMatchObject({ state: 'done' })
  },
}
