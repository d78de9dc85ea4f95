// Groups of two voters, one of which loses its disk or has a damaged log.
import type { IndexRange, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect } from 'vitest'
import type { RaftOptions } from '../../src/index.ts'
import { raft } from '../../src/index.ts'
import type { Group, Scenario, ScenarioContext } from '../scenarios/scenarios.ts'
import { elect, forget, groupOf, live, put } from '../scenarios/scenarios.ts'

const abc = { voters: ['a', 'b', 'c'] }

interface Damaged {
  readonly group: Group
  /** Decides which entries b cannot read from its next start on. */
  readonly rot: (...faulty: IndexRange[]) => void
}

/** A group of two that b leads, while a is down. */
function damaged({ tracer }: ScenarioContext, options: RaftOptions = {}): Damaged {
  const consensus = raft({ hibernateAfterMs: 0, ...options })
  const { commitSlack = 0 } = options
  let faulty: readonly IndexRange[] = []
  const group: Group = new CoreCluster({
    tracer: () => tracer,
    promises: { commitQuorum: (voters) => Math.floor(voters / 2) + 1 - commitSlack },
    consensus: {
      ...consensus,
      create(init) {
        if (init.id !== 'b' || faulty.length === 0) return consensus.create(init)
        const first = faulty[0]?.first ?? 0
        const { membershipEntries: all } = init.recovered
        const membershipEntries = all.filter(({ index }) => index < first)
        const recovered = { ...init.recovered, tail: [], membershipEntries, faulty }
        return consensus.create({ ...init, recovered })
      },
    },
    members: { voters: ['a', 'b'] },
  })
  elect(group, 'b')
  put(group, 'b', 'x')
  group.crash('a')
  return { group, rot: (...ranges) => (faulty = ranges) }
}

/** While a is down, b forms a group with d and e and loses its disk. Then a returns, and reaches only b. */
function expectNoSecondGroup(group: Group): void {
  for (const id of ['d', 'e']) group.join(id)
  const grown = group.changeMembership('b', { voters: ['b', 'd', 'e'] })
  live(group, 2_000)
  expect(group.calls.get(grown).state).toBe('done')
  put(group, 'b', 'y')
  group.partition(['a', 'b'], ['d', 'e'])
  forget(group, 'b')
  group.restart('a')
  live(group, 8_000)
  expect(group.replica('a').running.status().role).not.toBe('leader')
}

export const pairs: Readonly<Record<string, Scenario>> = {
  'a group of two voters can remove and re-add a voter that lost its disk'(context) {
    const group = groupOf(context, { voters: ['a', 'b'] })
    elect(group, 'a')
    put(group, 'a', 'x')
    forget(group, 'b')
    live(group, 5_000)
    expect(group.leader()).toBe('a')
    const removed = group.changeMembership('a', { voters: ['a'] })
    live(group, 300)
    expect(group.calls.get(removed).state).toBe('done')
    put(group, 'a', 'y')
    const added = group.changeMembership('a', { voters: ['a', 'b'] })
    live(group, 3_000)
    expect(group.calls.get(added).state).toBe('done')
    put(group, 'a', 'z')
    expect(group.replica('b').appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a group of two voters keeps working when both disks are replaced in turn'(context) {
    for (const hibernateAfterMs of [0, 500]) {
      const group = groupOf(context, { voters: ['a', 'b'] }, { hibernateAfterMs })
      elect(group, 'a')
      put(group, 'a', 'x')
      for (const [lost, other] of [
        ['b', 'a'],
        ['a', 'b'],
      ] as const) {
        // Nothing is acknowledged that only one disk has.
        group.cut(other, lost)
        forget(group, lost)
        const call = group.propose(other, encodeUtf8('y'))
        live(group, 500)
        expect(group.calls.get(call).state).toBe('open')
        group.heal()
        live(group, 3_000)
        expect(group.calls.get(call).state).toBe('done')
        // It has its vote again.
        const handed = group.transfer(other, lost)
        live(group, 500)
        expect(group.calls.get(handed).state).toBe('done')
        put(group, lost, 'z')
        if (lost === 'b') continue
        group.crash('b')
        group.restart('b')
        live(group, 5_000)
        put(group, group.leader() as NodeId, 'z')
      }
    }
  },

  'in a group of two, a restarted leader is re-elected even if its wiped follower has a longer log'(
    context,
  ) {
    for (const options of [{}, { preVote: false }]) {
      const group = groupOf(context, { voters: ['a', 'b'] }, options)
      elect(group, 'a')
      put(group, 'a', 'x')
      forget(group, 'b')
      // b gets the whole log, in which no entry names the members. The last entry is not durable at a.
      group.propose('a', encodeUtf8('y'))
      while (group.messages.length > 0) {
        for (const flight of group.matching()) group.deliver(flight)
        group.persist('b')
      }
      group.crash('a')
      group.restart('a')
      const { lastIndex } = group.replica('a').running.status()
      expect(group.replica('b').running.status()).toMatchObject({
        lastIndex: lastIndex + 1,
        membership: { voters: [] },
      })
      live(group, 8_000)
      expect(group.leader()).toBe('a')
      put(group, 'a', 'z')
    }
  },

  'in a group of two, a restarted leader does not vote for a removed voter with an equal log'(
    context,
  ) {
    for (let seed = 1; seed <= 8; seed++) {
      const group = groupOf(context, abc, { preVote: false }, { seed })
      elect(group, 'a')
      // c has its removal, and never learns that it is committed.
      group.changeMembership('a', { voters: ['a', 'b'] })
      live(group, 100)
      forget(group, 'b')
      group.crash('a')
      group.restart('a')
      live(group, 20_000)
      expect(group.leader(), `seed ${seed}`).toBe('a')
      put(group, 'a', 'x')
    }
  },

  'in a group of two, a leader that is removing itself commits only entries on its own disk'(
    context,
  ) {
    const group = groupOf(context, { voters: ['a', 'b'] })
    elect(group, 'a')
    const { commitIndex } = group.replica('a').running.status()
    group.propose('a', encodeUtf8('x'))
    group.changeMembership('a', { voters: ['b'] })
    while (group.messages.length > 0) {
      for (const flight of group.matching()) group.deliver(flight)
      group.persist('b')
    }
    expect(group.replica('a').running.status().commitIndex).toBe(commitIndex)
    forget(group, 'b')
    group.crash('a')
    group.restart('a')
    live(group, 8_000)
    put(group, 'a', 'y')
  },

  'in a group of two, a restarted leader is re-elected after the follower loses its disk'(context) {
    for (const options of [{}, { preVote: false }, { hibernateAfterMs: 500 }]) {
      const group = groupOf(context, { voters: ['a', 'b'] }, options)
      elect(group, 'a')
      put(group, 'a', 'x')
      group.crash('a')
      forget(group, 'b')
      group.restart('a')
      live(group, 8_000)
      expect(group.leader()).toBe('a')
      put(group, 'a', 'y')
      // b has its vote and the members again.
      const handed = group.transfer('a', 'b')
      live(group, 500)
      expect(group.calls.get(handed).state).toBe('done')
      put(group, 'b', 'z')
    }
  },

  'in a group just reduced to two, a restarted leader is re-elected after the follower loses its disk'(
    context,
  ) {
    const group = groupOf(context, abc)
    elect(group, 'a')
    put(group, 'a', 'x')
    const removed = group.changeMembership('a', { voters: ['a', 'b'] })
    live(group, 60_000)
    expect(group.calls.get(removed).state).toBe('done')
    for (const id of ['a', 'c']) group.crash(id)
    forget(group, 'b')
    group.restart('a')
    live(group, 8_000)
    expect(group.leader()).toBe('a')
    put(group, 'a', 'y')
  },

  'in a group of two, the follower cannot become leader after the leader loses its disk'(context) {
    const group = groupOf(context, { voters: ['a', 'b'] })
    elect(group, 'b')
    put(group, 'b', 'x')
    group.crash('a')
    const removed = group.changeMembership('b', { voters: ['b'] })
    live(group, 100)
    expect(group.calls.get(removed).state).toBe('done')
    put(group, 'b', 'y')
    forget(group, 'b')
    group.restart('a')
    live(group, 20_000)
    expect(group.leader()).toBeUndefined()
  },

  'a leader that crashed while adding a third voter cannot be re-elected by a wiped follower alone'(
    context,
  ) {
    const group = groupOf(context, { voters: ['a', 'b'] })
    group.join('c')
    elect(group, 'a')
    const learns = group.changeMembership('a', { voters: ['a', 'b'], learners: ['c'] })
    live(group, 500)
    expect(group.calls.get(learns).state).toBe('done')
    // What a writes from now on is on the disks of b and c only, which are enough.
    group.changeMembership('a', abc)
    group.propose('a', encodeUtf8('x'))
    for (let beat = 0; beat < 5; beat++) {
      for (const id of ['b', 'c']) group.persist(id)
      for (const flight of group.matching()) group.deliver(flight)
    }
    expect(group.replica('c').running.status().membership).toMatchObject(abc)
    expect(group.replica('a').running.status().commitIndex).toBe(5)
    group.crash('a')
    forget(group, 'b')
    group.restart('a')
    group.partition(['a', 'b'], ['c'])
    live(group, 10_000)
    expect(group.leader()).toBeUndefined()
    group.heal()
    live(group, 10_000)
    put(group, group.leader() as NodeId, 'y')
  },

  'a deposed leader cannot use a wiped follower to commit a change from three voters to two'(
    context,
  ) {
    const group = groupOf(context, abc, { preVote: false, checkQuorum: false })
    elect(group, 'a')
    put(group, 'a', 'x')
    group.partition(['a'], ['b', 'c'])
    const removed = group.changeMembership('a', { voters: ['a', 'b'] })
    group.stabilize(['a'])
    group.campaign('c')
    group.stabilize(['b', 'c'])
    const call = group.propose('c', encodeUtf8('y'))
    group.stabilize(['b', 'c'])
    expect(group.calls.get(call).state).toBe('done')
    // b forgets it, and that a leads no longer.
    forget(group, 'b')
    group.partition(['a', 'b'], ['c'])
    for (let beats = 0; beats < 5; beats++) {
      group.wake('a')
      group.stabilize(['a', 'b'])
    }
    expect(group.replica('a').running.status().role).toBe('leader')
    expect(group.calls.get(removed).state).toBe('open')
    group.heal()
    live(group, 5_000)
    put(group, group.leader() as NodeId, 'z')
  },

  'a group of two voters can change its membership after the follower loses its disk'(context) {
    for (const target of [
      { voters: ['a', 'b', 'c'] },
      { voters: ['a', 'c'] },
      { voters: ['a', 'b'], learners: ['c'] },
      { voters: ['a', 'b'] },
    ]) {
      const group = groupOf(context, { voters: ['a', 'b'] })
      group.join('c')
      elect(group, 'a')
      put(group, 'a', 'x')
      forget(group, 'b')
      // Whether or not the leader knows of it when it is asked.
      if (target.voters.includes('c')) live(group, 2_000)
      const call = group.changeMembership('a', target)
      live(group, 3_000)
      expect(group.calls.get(call).state).toBe('done')
      expect(group.replica('a').running.status().membership).toMatchObject(target)
      put(group, 'a', 'y')
      for (const id of [...target.voters, ...(target.learners ?? [])]) {
        live(group, 200)
        expect(group.replica(id).appliedIndex).toBe(group.replica('a').appliedIndex)
      }
    }
  },

  "a group of two voters elects a leader although one voter's uncommitted entry is damaged"(
    context,
  ) {
    const { group, rot } = damaged(context)
    group.propose('b', encodeUtf8('y'))
    group.persist('b')
    for (const flight of group.matching()) group.drop(flight)
    group.crash('b')
    rot({ first: 3, last: 3 })
    group.restart('a')
    group.restart('b')
    live(group, 10_000)
    expect(group.leader()).toBe('a')
    rot()
    put(group, 'a', 'z')
  },

  'a voter removed from a group of two is not elected when the removal entry is damaged'(context) {
    // Each candidacy of a is written down at b.
    const { group, rot } = damaged(context, { preVote: false })
    const removed = group.changeMembership('b', { voters: ['b'] })
    live(group, 100)
    expect(group.calls.get(removed).state).toBe('done')
    put(group, 'b', 'y')
    group.crash('b')
    rot({ first: 3, last: 4 })
    group.restart('b')
    group.restart('a')
    live(group, 10_000)
    expect(group.leader(), 'at the first start').toBeUndefined()
    group.crash('b')
    group.restart('b')
    live(group, 10_000)
    expect(group.leader(), 'at the second start').toBeUndefined()
  },

  'a voter removed from a group of two is not elected if it lacks a later acknowledged write'(
    context,
  ) {
    const { group, rot } = damaged(context)
    group.changeMembership('b', { voters: ['b'] })
    const call = group.propose('b', encodeUtf8('y'))
    // Nothing that b writes after these two entries is durable.
    group.persist('b', 2)
    expect(group.calls.get(call).state).toBe('done')
    group.crash('b')
    for (const flight of group.matching()) group.drop(flight)
    rot({ first: 3, last: 3 })
    group.restart('b')
    group.restart('a')
    live(group, 10_000)
    expect(group.leader()).toBeUndefined()
  },

  'with commitSlack, a group of two elects no leader if the only copy of a committed entry is damaged'(
    context,
  ) {
    const { group, rot } = damaged(context, { commitSlack: 1, checkQuorum: false })
    put(group, 'b', 'y')
    group.crash('b')
    rot({ first: 3, last: 3 })
    group.restart('a')
    group.restart('b')
    live(group, 10_000)
    expect(group.leader()).toBeUndefined()
  },

  'in a group of two, a former losing candidate is not elected after the leader loses its disk'(
    context,
  ) {
    const group = groupOf(context, abc, { preVote: false })
    group.campaign('b')
    group.persist('b')
    group.campaign('a')
    group.stabilize()
    expect(group.leader()).toBe('b')
    group.crash('c')
    group.changeMembership('b', { voters: ['a', 'b'] })
    live(group, 1_500)
    // With this entry a stores its commit index.
    put(group, 'b', 'x')
    group.crash('a')
    group.changeMembership('b', { voters: ['b'] })
    live(group, 100)
    expectNoSecondGroup(group)
  },

  'in a group of two, a leader stores its own removal before replicating that entry'(context) {
    for (const isStored of [false, true]) {
      const group = groupOf(context, { voters: ['a', 'b'] })
      elect(group, 'a')
      group.changeMembership('a', { voters: ['b'] })
      if (isStored) group.persist('a')
      group.crash('a')
      live(group, 3_000)
      if (group.leader() === 'b') expectNoSecondGroup(group)
      expect(group.ids.includes('d')).toBe(isStored)
    }
  },

  'a voter removed from a group of two does not depose the leader on reconnecting'(context) {
    const group = groupOf(context, { voters: ['a', 'b'] })
    elect(group, 'a')
    // It never learns that its removal is committed.
    group.cut('b', 'a')
    group.changeMembership('a', { voters: ['b'] })
    group.stabilize()
    group.partition(['a'], ['b'])
    live(group, 20_000)
    group.changeMembership('b', { voters: ['b'], learners: ['a'] })
    put(group, 'b', 'x')
    const { epoch } = group.replica('b').running.status()
    group.heal()
    live(group, 5_000)
    expect(group.replica('b').running.status()).toMatchObject({ role: 'leader', epoch })
    expect(group.replica('a').appliedIndex).toBe(group.replica('b').appliedIndex)
  },

  'a leader and a wiped follower cannot commit if a learner may have become a third voter'(
    context,
  ) {
    const members = { voters: ['a', 'b'], learners: ['c'] }
    const group = groupOf(context, members, { preVote: false, checkQuorum: false })
    elect(group, 'a')
    // Only c stores its promotion.
    group.cut('a', 'b')
    group.changeMembership('a', abc)
    group.crash('a')
    group.stabilize()
    group.restart('a')
    group.partition(['a', 'b'], ['c'])
    group.campaign('a')
    group.persist('a')
    group.cut('a', 'b')
    group.stabilize()
    expect(group.leader()).toBe('a')
    group.partition(['a'], ['b', 'c'])
    group.campaign('c')
    group.stabilize()
    elect(group, 'c')
    put(group, 'c', 'y')
    forget(group, 'b')
    group.partition(['a', 'b'], ['c'])
    const call = group.propose('a', encodeUtf8('z'))
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('open')
  },

  'two voters need the third member to elect a leader if the entry that added that member is damaged'(
    context,
  ) {
    const { group, rot } = damaged(context)
    group.restart('a')
    group.join('c')
    const b = group.replica('b')
    const { hardState } = b.durable
    group.changeMembership('b', { voters: ['a', 'b'], learners: ['c'] })
    live(group, 400)
    group.crash('a')
    group.changeMembership('b', abc)
    put(group, 'b', 'y')
    group.crash('b')
    // Earlier versions stored the commit index only after a while.
    Object.assign(b, { durable: { ...b.durable, hardState } })
    rot({ first: 3, last: 3 })
    group.partition(['a', 'b'], ['c'])
    group.restart('a')
    group.restart('b')
    live(group, 8_000)
    expect(group.leader()).toBeUndefined()
    group.heal()
    live(group, 8_000)
    put(group, 'c', 'z')
  },
}
