// Damaged disks, lost promises and membership changes with unlucky timing, in a whole group. The simulated cluster
// checks applied entries and reads, and throws if replicas differ.
import type { ConsensusFactory, LogIndex, NodeId } from '@quorate/core'
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { explorablePaxos } from '@quorate/test-support/paxos/explorable'
import { expect } from 'vitest'
import type { PaxosMessage } from '../../src/index.ts'
import { paxos } from '../../src/index.ts'
import { mixed } from '../simulation/chaos.ts'
import type { Group, Scenario, ScenarioContext } from '../support/group.ts'
import { live, loseAll, pass, statusOf } from '../support/group.ts'
import { loseDisk } from '../support/lost-disk.ts'

const awake = { hibernateAfterMs: 0 }

function groupOf(
  { tracer }: ScenarioContext,
  voters: readonly NodeId[],
  consensus: ConsensusFactory<PaxosMessage> = paxos(awake),
): Group {
  return new CoreCluster<PaxosMessage>({ consensus, members: { voters }, tracer: () => tracer })
}

function elect(group: Group, id: NodeId): void {
  group.campaign(id)
  group.stabilize()
  expect(group.leader()).toBe(id)
}

/** Tells replicas at their next start that their log cannot be read from some entry on. */
function withUnreadable(
  consensus: ConsensusFactory<PaxosMessage>,
  from: Map<NodeId, LogIndex>,
): ConsensusFactory<PaxosMessage> {
  return {
    ...consensus,
    create: (init) => {
      const first = from.get(init.id)
      from.delete(init.id)
      if (first === undefined) return consensus.create(init)
      const faulty = [{ first, last: init.recovered.lastIndex }]
      return consensus.create({ ...init, recovered: { ...init.recovered, tail: [], faulty } })
    },
  }
}

/** Tells a replica at its next start what its state machine has kept. */
function withKeptState(
  consensus: ConsensusFactory<PaxosMessage>,
  kept: ReadonlyMap<NodeId, LogIndex>,
): ConsensusFactory<PaxosMessage> {
  return {
    ...consensus,
    create: (init) =>
      consensus.create({ ...init, appliedIndex: kept.get(init.id) ?? init.appliedIndex }),
  }
}

export const faultScenarios: Readonly<Record<string, Scenario>> = {
  'two voters go on deciding after the only copy of an undecided entry is lost'(context) {
    const unreadable = new Map<NodeId, LogIndex>()
    const group = groupOf(context, ['a', 'b'], withUnreadable(paxos(awake), unreadable))
    elect(group, 'b')
    group.propose('b', encodeUtf8('x'))
    group.stabilize()
    group.crash('a')
    group.propose('b', encodeUtf8('y'))
    group.stabilize()
    group.crash('b')
    unreadable.set('b', 2)
    for (const id of group.ids) group.restart(id)
    live(group, 5_000)
    const call = group.propose('a', encodeUtf8('z'))
    live(group, 500)
    expect(group.calls.get(call).state).toBe('done')
    expect(group.replica('b').appliedIndex).toBe(2)
  },

  'decided entries survive damage in the logs of two voters out of five'(context) {
    const unreadable = new Map<NodeId, LogIndex>()
    const voters = ['a', 'b', 'c', 'd', 'e']
    const group = groupOf(context, voters, withUnreadable(paxos(awake), unreadable))
    elect(group, 'a')
    // Three entries are decided by a, b and c; a fourth reaches b only.
    group.partition(['a', 'b', 'c'], ['d', 'e'])
    for (const text of ['1', '2', '3']) {
      group.propose('a', encodeUtf8(text))
      group.stabilize()
    }
    expect(group.replica('a').appliedIndex).toBe(3)
    group.partition(['a', 'b'], ['d', 'e'])
    group.propose('a', encodeUtf8('4'))
    group.stabilize()
    // b cannot read the fourth any more, c the second and third. a is cut off for a while.
    unreadable.set('b', 4)
    unreadable.set('c', 2)
    for (const id of ['b', 'c']) {
      group.crash(id)
      group.restart(id)
    }
    group.partition(['b', 'c', 'd', 'e'], ['a'])
    live(group, 10_000)
    group.heal()
    live(group, 10_000)
    const leader = group.leader() as NodeId
    const call = group.propose(leader, encodeUtf8('5'))
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('done')
    expect(group.replica(leader).appliedIndex).toBeGreaterThan(3)
  },

  'a decided entry is never replaced by a damaged entry that a new leader had discarded'(context) {
    for (const readable of [true, false]) {
      const unreadable = new Map<NodeId, LogIndex>()
      const voters = ['a', 'b', 'c', 'd', 'e']
      const group = groupOf(context, voters, withUnreadable(paxos(awake), unreadable))
      elect(group, 'a')
      group.propose('a', encodeUtf8('1'))
      live(group, 300)
      // Two more reach b only, which cannot read them at its next start.
      group.partition(['a', 'b'])
      for (const text of ['2', '3']) group.propose('a', encodeUtf8(text))
      group.stabilize()
      unreadable.set('b', 2)
      group.crash('b')
      group.restart('b')
      // The next leader adopts a log without them, and b comes into step by a message without entries.
      group.partition(['b', 'c', 'd', 'e'])
      live(group, 5_000)
      const leader = group.leader() as NodeId
      const others = ['c', 'd', 'e'].filter((id) => id !== leader)
      expect(others).toHaveLength(2)
      expect(statusOf(group, 'b')).toMatchObject({ leader, lastIndex: 1 })
      // It decides another entry there without b, tells no one, and is gone.
      group.partition(['c', 'd', 'e'])
      const call = group.propose(leader, encodeUtf8('x'))
      pass(group, ['c', 'd', 'e'], { held: ['decide'] })
      expect(group.calls.get(call).state).toBe('done')
      loseAll(group)
      if (!readable) unreadable.set('b', 2)
      group.crash('b')
      group.restart('b')
      group.partition(['b', ...others])
      live(group, 10_000)
      const after = group.propose(group.leader() as NodeId, encodeUtf8('y'))
      live(group, 500)
      expect(group.calls.get(after).state).toBe('done')
      expect(decodeUtf8(group.history.entry(2)?.payload ?? new Uint8Array(0))).toBe('x')
    }
  },

  'a replica that applied a decided entry promises no smaller ballot after a crash'(context) {
    // All but b prepare without asking first, which only keeps proposers from duelling.
    const hasty = explorablePaxos(awake, false)
    const mixed: ConsensusFactory<PaxosMessage> = {
      ...hasty,
      create: (init) => (init.id === 'b' ? paxos(awake) : hasty).create(init),
    }
    const kept = new Map<NodeId, LogIndex>()
    const group = groupOf(context, ['a', 'b', 'c', 'd', 'e'], withKeptState(mixed, kept))
    const quiet = { held: ['accept', 'heartbeat'] } as const
    // a leads with b and c, and its entry x reaches b only.
    group.campaign('a')
    pass(group, ['a', 'b', 'c'], quiet)
    pass(group, ['a', 'b'])
    loseAll(group)
    group.propose('a', encodeUtf8('x'))
    pass(group, ['a', 'b'])
    loseAll(group)
    expect(statusOf(group, 'b')).toMatchObject({ lastIndex: 1, commitIndex: 0 })
    // e leads a larger ballot with c and d, and its entry y reaches no other replica.
    group.campaign('e')
    pass(group, ['c', 'd', 'e'], quiet)
    expect(statusOf(group, 'e').role).toBe('leader')
    loseAll(group)
    group.propose('e', encodeUtf8('y'))
    group.persist('e')
    loseAll(group)
    // e starts anew and prepares once more. d promises; what it asks b is long on its way.
    group.crash('e')
    group.restart('e')
    group.campaign('e')
    pass(group, ['d', 'e'])
    const late = group.matching({ from: 'e', to: 'b', where: ({ type }) => type === 'prepare' })[0]
    expect(late).toBeDefined()
    loseAll(group)
    // c leads a ballot larger still, with a and d, and decides x.
    for (let tries = 0; tries < 3 && statusOf(group, 'c').role !== 'leader'; tries++) {
      group.campaign('c')
      pass(group, ['a', 'c', 'd'])
    }
    expect(statusOf(group, 'c').commitIndex).toBe(1)
    loseAll(group)
    // b misses its leader, asks c, and learns that x is decided, while its disk stands still.
    while (group.matching({ from: 'b', to: 'c' }).length === 0) group.wake('b')
    pass(group, ['b', 'c'], { disks: ['c'] })
    expect(statusOf(group, 'b').commitIndex).toBe(1)
    const { appliedIndex } = group.replica('b')
    group.crash('b')
    kept.set('b', appliedIndex)
    group.restart('b')
    Object.assign(group.replica('b'), { appliedIndex, handedIndex: appliedIndex })
    // Longer than a lease lasts by the clock of b, what e had asked arrives.
    group.replica('b').now += 1_100
    loseAll(group)
    expect(statusOf(group, 'e').role).toBe('candidate')
    if (late !== undefined) group.step('b', { type: 'receive', from: 'e', message: late.message })
    // Whatever e makes of the answer: nothing may be applied where x was. That would throw.
    pass(group, ['b', 'e'])
    expect(decodeUtf8(group.history.entry(1)?.payload ?? new Uint8Array(0))).toBe('x')
  },

  'a learner that had promised a larger ballot as a voter still receives the log'(context) {
    const group = groupOf(context, ['a', 'b', 'c', 'd', 'e'])
    elect(group, 'a')
    // a transfers leadership to e, which gets no further than to be promised its ballot by b, and dies.
    group.transfer('a', 'e')
    for (const flight of group.matching({ from: 'a', to: 'e' })) group.deliver(flight)
    group.persist('e')
    for (const flight of group.matching({ from: 'e', to: 'b' })) group.deliver(flight)
    group.persist('b')
    loseAll(group)
    expect(statusOf(group, 'b').epoch).toBeGreaterThan(statusOf(group, 'c').epoch)
    group.crash('e')
    // b is away while a, which leads on, makes it a learner.
    group.partition(['a', 'c', 'd'])
    live(group, 1_500)
    const target = { voters: ['a', 'c', 'd'], learners: ['b'] }
    const call = group.changeMembership(group.leader() as NodeId, target)
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('done')
    group.heal()
    live(group, 3_000)
    group.propose(group.leader() as NodeId, encodeUtf8('x'))
    live(group, 10_000)
    expect(group.replica('b').appliedIndex).toBe(group.history.length)
  },

  'a leader that removed itself learns that the removal succeeded, even after a later membership change'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    const removal = group.changeMembership('a', { voters: ['b', 'c'] })
    while (statusOf(group, 'a').membership.version === 1) {
      const flight = group.matching()[0]
      if (flight === undefined) group.persist('a')
      else group.deliver(flight)
      for (const id of ['b', 'c']) group.persist(id)
    }
    // a knows that the change is decided, and is cut off before the next configuration begins.
    for (const flight of group.matching({ to: 'a' })) group.drop(flight)
    group.partition(['b', 'c'], ['a'])
    live(group, 3_000, ['b', 'c'])
    const leader = group.leader() as NodeId
    const next = group.changeMembership(leader, { voters: ['b', 'c'], learners: ['l'] })
    live(group, 3_000, ['b', 'c'])
    expect(group.calls.get(next).state).toBe('done')
    group.heal()
    live(group, 5_000, ['a', 'b', 'c'])
    expect(group.calls.get(removal).state).toBe('done')
  },

  'a membership change that requests the current members fails if the leader was deposed without noticing'(
    context,
  ) {
    const all = { voters: ['a', 'b', 'c', 'd'] }
    const group = groupOf(context, all.voters, paxos({ hibernateAfterMs: 500 }))
    elect(group, 'a')
    const done = group.changeMembership('a', all)
    live(group, 5_000)
    expect(group.calls.get(done).state).toBe('done')
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    // a is cut off while it sleeps. The others elect another leader, and remove one of them.
    group.partition(['a'], ['b', 'c', 'd'])
    for (const id of ['b', 'c', 'd']) group.step(id, { type: 'peerUnreachable', peer: 'a' })
    live(group, 5_000)
    const leader = group.leader() as NodeId
    const voters = all.voters.filter((id) => id !== (leader === 'd' ? 'c' : 'd'))
    const removal = group.changeMembership(leader, { voters })
    live(group, 500)
    expect(group.calls.get(removal).state).toBe('done')
    // a cannot know whether the members are still those.
    const call = group.changeMembership('a', all)
    expect(group.calls.get(call).state).toBe('open')
    live(group, 3_000)
    expect(group.rejection(call)).toBe('UNAVAILABLE')
  },

  'the leader of a hibernating group can transfer leadership'(context) {
    for (const to of ['b', undefined]) {
      const group = groupOf(context, ['a', 'b', 'c'], paxos({ hibernateAfterMs: 500 }))
      elect(group, 'a')
      live(group, 5_000)
      expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
      const call = group.transfer('a', to)
      live(group, 2_000)
      expect(group.calls.get(call).state).toBe('done')
      expect(group.leader()).not.toBe('a')
    }
  },

  'a member that needs a snapshot gets a newer one if the leader has lost its snapshot file'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'])
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    group.stabilize()
    group.snapshot('a')
    live(group, 500)
    group.replica('a').finished = []
    loseDisk(group, 'c')
    for (let second = 0; second < 30; second++) {
      group.propose(group.leader() as NodeId, encodeUtf8(`${second}`))
      live(group, 1_000)
    }
    expect(group.replica('c').appliedIndex).toBe(group.history.length)
  },

  'a quorum read does not wait for undecided entries that only a deposed leader has'(context) {
    const group = groupOf(context, ['a', 'b', 'c'], paxos({ ...awake, quorumReads: true }))
    elect(group, 'a')
    // a keeps five entries for itself, and is replaced.
    group.partition(['a'], ['b', 'c'])
    for (let n = 0; n < 5; n++) group.propose('a', encodeUtf8(`${n}`))
    live(group, 3_000)
    const leader = group.leader() as NodeId
    const follower = leader === 'b' ? 'c' : 'b'
    expect(['b', 'c']).toContain(leader)
    group.propose(leader, encodeUtf8('x'))
    live(group, 200)
    // The follower hears both, and a first. The two do not hear each other yet.
    group.heal()
    group.cut(leader, 'a')
    group.cut('a', leader)
    const read = group.read(follower)
    live(group, 100)
    // The follower and its leader are a quorum, and agree.
    expect(group.calls.get(read).state).toBe('done')
  },

  'entries that a disk has lost are sent again even if no client writes'(context) {
    for (const hibernateAfterMs of [0, 500]) {
      const unreadable = new Map<NodeId, LogIndex>()
      const consensus = withUnreadable(paxos({ hibernateAfterMs }), unreadable)
      const group = groupOf(context, ['a', 'b', 'c'], consensus)
      elect(group, 'a')
      for (const text of ['1', '2', '3']) group.propose('a', encodeUtf8(text))
      live(group, 5_000)
      unreadable.set('b', 2)
      group.crash('b')
      group.restart('b')
      live(group, 5_000)
      expect(group.leader()).toBe('a')
      expect(group.replica('b').appliedIndex).toBe(3)
    }
  },

  'the leader of a hibernating group chooses a running voter for a leadership transfer'(context) {
    const group = groupOf(context, ['a', 'b', 'c'], paxos({ hibernateAfterMs: 500 }))
    elect(group, 'a')
    live(group, 5_000)
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    // Nothing tells of its end.
    group.crash('b')
    const call = group.transfer('a')
    live(group, 900)
    expect(group.calls.get(call).state).toBe('done')
    expect(group.leader()).toBe('c')
  },

  'no read is answered from a state that a pending state transfer will replace'(context) {
    for (const quorumReads of [false, true]) {
      const group = groupOf(context, ['a', 'b', 'c'], paxos({ ...awake, quorumReads }))
      elect(group, 'a')
      group.propose('a', encodeUtf8('x'))
      live(group, 2_000)
      const { appliedIndex } = group.replica('b')
      const before = group.read('b')
      const refill = group.refill('b')
      const reads = [before, group.read('b'), group.read('b', { maxStalenessMs: 5_000 })]
      pass(group, ['a', 'b', 'c'])
      for (const read of reads) {
        const { state, index } = group.calls.get(read)
        expect(state === 'open' || (index as number) > appliedIndex).toBe(true)
      }
      live(group, 2_000)
      expect(group.calls.get(refill).state).toBe('done')
      for (const read of reads) expect(group.calls.get(read).state).toBe('done')
    }
  },

  'a replica on a draining host yields leadership to other voters despite its higher priority'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c'], mixed(awake, { a: { priority: 5 } }))
    elect(group, 'a')
    group.replica('a').running.avoidLeading?.(true)
    live(group, 3_000)
    const leader = group.leader() as NodeId
    expect(leader).not.toBe('a')
    // After a failover the other one leads.
    group.crash(leader)
    live(group, 4_000)
    const next = group.leader() as NodeId
    expect([leader, next].toSorted()).toEqual(['b', 'c'])
    // While no other can lead, it does, and no longer than that.
    group.restart(leader)
    live(group, 1_000)
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    group.crash(next)
    live(group, 6_000)
    const call = group.propose(group.leader() as NodeId, encodeUtf8('x'))
    live(group, 100)
    expect(group.calls.get(call).state).toBe('done')
    group.replica('a').running.avoidLeading?.(false)
    live(group, 15_000)
    expect(group.leader()).toBe('a')
  },

  'a group of two goes on deciding when its disks are replaced one after the other'(context) {
    for (const down of [0, 5_000]) {
      const group = groupOf(context, ['a', 'b'])
      elect(group, 'a')
      for (const [id, other] of [
        ['b', 'a'],
        ['a', 'b'],
        ['b', 'a'],
      ] as const) {
        const before = group.propose(group.leader() as NodeId, encodeUtf8('x'))
        live(group, 500)
        expect(group.calls.get(before).state).toBe('done')
        group.crash(id)
        live(group, down)
        group.restart(id)
        loseDisk(group, id)
        live(group, 5_000)
        expect(group.leader()).toBe(other)
        const after = group.propose(other, encodeUtf8('y'))
        live(group, 15_000)
        expect(group.calls.get(after).state).toBe('done')
        expect(group.replica(id).appliedIndex).toBe(group.history.length)
        const handed = group.transfer(group.leader() as NodeId)
        live(group, 1_000)
        expect(group.calls.get(handed).state).toBe('done')
      }
    }
  },

  'an idle group keeps its entries when all its disks are replaced one after the other'(context) {
    for (const hibernateAfterMs of [0, 500]) {
      const group = groupOf(context, ['a', 'b', 'c'], paxos({ hibernateAfterMs }))
      elect(group, 'a')
      group.propose('a', encodeUtf8('x'))
      live(group, 3_000)
      for (const id of ['c', 'b', 'a']) {
        const others = group.ids.filter((other) => other !== id)
        group.crash(id)
        for (const other of others) group.step(other, { type: 'peerUnreachable', peer: id })
        live(group, 500)
        loseDisk(group, id)
        for (const other of others) group.step(other, { type: 'peerReachable', peer: id })
        live(group, 10_000)
        expect(group.replica(id).appliedIndex).toBe(group.history.length)
      }
      const leader = group.leader() as NodeId
      const call = group.propose(leader, encodeUtf8('y'))
      live(group, 500)
      expect(group.calls.get(call).state).toBe('done')
    }
  },

  'a replica that has lost its disk wakes its hibernating group even if no connection was lost'(
    context,
  ) {
    for (const asked of ['a', 'b']) {
      const group = groupOf(context, ['a', 'b', 'c'], paxos({ hibernateAfterMs: 500 }))
      elect(group, 'a')
      group.propose('a', encodeUtf8('x'))
      live(group, 3_000)
      expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
      loseDisk(group, 'c')
      // Its own host tells it whom it can reach.
      group.step('c', { type: 'peerReachable', peer: asked })
      live(group, 10_000)
      expect(group.replica('c').appliedIndex).toBe(group.history.length)
      expect(statusOf(group, 'c').membership.version).toBeGreaterThan(1)
    }
  },

  'a voter regains its vote after a disk loss even if another recovering voter has crashed'(
    context,
  ) {
    const group = groupOf(context, ['a', 'b', 'c', 'd', 'e'])
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    live(group, 300)
    // e tells that it has lost its disk, and fails for good before it knows where it may have voted.
    loseDisk(group, 'e')
    group.step('e', { type: 'peerReachable', peer: 'a' })
    for (let n = 0; n < 30; n++) {
      group.advance(10)
      pass(group, group.ids, { held: ['readReply'] })
    }
    expect(statusOf(group, 'e').membership.voters).toContain('e')
    loseAll(group)
    group.crash('e')
    loseDisk(group, 'd')
    group.step('d', { type: 'peerReachable', peer: 'a' })
    live(group, 3_000)
    group.crash('c')
    live(group, 3_000)
    // a, b and d are a quorum, and can remove the others.
    const call = group.propose(group.leader() as NodeId, encodeUtf8('y'))
    live(group, 500)
    expect(group.calls.get(call).state).toBe('done')
    const removal = group.changeMembership(group.leader() as NodeId, { voters: ['a', 'b', 'd'] })
    live(group, 1_000)
    expect(group.calls.get(removal).state).toBe('done')
  },

  'a member that lost its disk asks again for entries until it learns of its own membership'({
    tracer,
  }) {
    const group: Group = new CoreCluster<PaxosMessage>({
      consensus: paxos({ hibernateAfterMs: 500 }),
      members: { voters: ['a', 'b', 'c'] },
      limits: { messageBytesMax: 4_096 },
      tracer: () => tracer,
    })
    group.join('d')
    elect(group, 'a')
    // Those who were members before d come in one message, d itself in a later one.
    for (let at = 0; at < 4; at++) group.propose('a', new Uint8Array(3_000))
    const added = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
    live(group, 4_000)
    expect(group.calls.get(added).state).toBe('done')
    expect(group.replica('a').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
    loseDisk(group, 'd')
    group.step('d', { type: 'peerReachable', peer: 'b' })
    const told = ({ type }: PaxosMessage): boolean => type === 'pulled'
    for (const isLost of [false, true]) {
      pass(group, group.ids, { held: ['pulled'] })
      for (const answer of group.matching({ where: told })) {
        if (isLost) group.drop(answer)
        else group.deliver(answer)
      }
    }
    expect(statusOf(group, 'd').membership.voters).toEqual(['a', 'b', 'c'])
    // Sooner than the election timeout after which it would repeat its `wake`.
    live(group, 800)
    expect(group.replica('d').appliedIndex).toBe(group.history.length)
  },

  'a replica that is not a member does not keep the group from hibernating'(context) {
    const group = groupOf(context, ['a', 'b', 'c'], paxos({ hibernateAfterMs: 500 }))
    group.join('d')
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    group.step('d', { type: 'peerReachable', peer: 'a' })
    live(group, 5_000)
    // It cannot know that it is no member, and repeats its `wake`: the members ignore that.
    for (let passed = 0; passed < 2_000; passed += 100) {
      live(group, 100)
      for (const id of ['a', 'b', 'c']) {
        expect(group.replica(id).running.wakeAt).toBe(Number.POSITIVE_INFINITY)
      }
    }
    const call = group.changeMembership('a', { voters: ['a', 'b', 'c', 'd'] })
    live(group, 2_000)
    expect(group.calls.get(call).state).toBe('done')
  },

  'a group of two can change its membership while one voter has lost its disk'(context) {
    for (const target of [
      { voters: ['a', 'b', 'c'] },
      { voters: ['a', 'c'] },
      { voters: ['a'] },
      { voters: ['a', 'b'], learners: ['c'] },
      { voters: ['a', 'b'] },
    ]) {
      for (const ms of [0, 5_000]) {
        const group = groupOf(context, ['a', 'b'])
        group.join('c')
        elect(group, 'a')
        group.propose('a', encodeUtf8('x'))
        live(group, 100)
        loseDisk(group, 'b')
        live(group, ms)
        const call = group.changeMembership('a', target)
        live(group, 10_000)
        expect(group.calls.get(call).state).toBe('done')
        const after = group.propose(group.leader() as NodeId, encodeUtf8('y'))
        live(group, 1_000)
        expect(group.calls.get(after).state).toBe('done')
      }
    }
  },
}
