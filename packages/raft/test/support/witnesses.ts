// Adding, removing and converting witnesses: voters that store the log without its commands.
import type { CallId, Effects, NodeId } from '@quorate/core'
import { decodeUtf8, encode, encodeUtf8, membershipCodec, membershipOf } from '@quorate/core'
import type { FlightMessage } from '@quorate/sim'
import { expect, vi } from 'vitest'
import { hardStateCodec, noHardState } from '../../src/state/hard-state.ts'
import type { RaftMessage } from '../../src/wire/messages.ts'
import { liveWithout } from './refills.ts'
import type { Group, Scenario, ScenarioContext } from '../scenarios/scenarios.ts'
import { elect, forget, groupOf, live, put } from '../scenarios/scenarios.ts'

const withWitness = { voters: ['a', 'b', 'c', 'w'], witnesses: ['w'] }

function change(group: Group, members: Parameters<Group['changeMembership']>[1]): void {
  const call = group.changeMembership(group.leader() as NodeId, members)
  live(group, 2_000)
  expect(group.calls.get(call).state).toBe('done')
}

/** Lets single writes and messages pass until w has as many entries as b. */
function fill(group: Group): void {
  const lengthOf = (id: NodeId): number => group.replica(id).durable.entries.length
  for (let steps = 0; lengthOf('w') < lengthOf('b'); steps++) {
    expect(steps).toBeLessThan(1_000)
    group.advance(1)
    for (const id of group.ids) if (group.replica(id).up) group.persist(id)
    const [flight] = group.messages
    if (flight !== undefined) group.deliver(flight)
  }
}

/** w stores what the leader a has sent, and a starts again without its last write. */
function crashBeforeWrite(group: Group): void {
  for (const flight of group.matching({ to: 'w' })) group.deliver(flight)
  group.persist('w')
  group.crash('a')
  group.restart('a')
  live(group, 5_000)
}

/** An earlier version has let the witness w become a voter like any other, without the state that it lacked. */
function upgraded(context: ScenarioContext, voters: readonly NodeId[]): Group {
  const group = groupOf(context, { voters })
  const memberships = [membershipOf({ voters, witnesses: ['w'] }, 2), membershipOf({ voters }, 3)]
  for (const id of group.ids) {
    group.crash(id)
    const replica = group.replica(id)
    const entries = memberships.map((membership, at) => {
      const payload = encode(membershipCodec, membership)
      return { index: at + 1, epoch: 1, kind: 'membership' as const, payload }
    })
    const initial = membershipOf({ voters })
    const hardState = encode(hardStateCodec, { ...noHardState, term: 1, commit: 2, initial })
    Object.assign(replica, { durable: { ...replica.durable, hardState, entries } })
  }
  for (const id of group.ids) group.restart(id)
  return group
}

/** w gets the log on an empty disk, and is removed before any entry has named it as a witness. */
function removeBlankWitness(context: ScenarioContext): Group {
  const group = groupOf(context, withWitness)
  elect(group, 'a')
  put(group, 'a', 'x')
  forget(group, 'w')
  put(group, 'a', 'y')
  expect(group.replica('w').running.status().commitIndex).toBe(3)
  group.cut('a', 'w')
  change(group, { voters: ['a', 'b', 'c'] })
  group.heal()
  return group
}

export const witnesses: Readonly<Record<string, Scenario>> = {
  'a former witness fetches the state again if the snapshot that restored its state is damaged'(
    context,
  ) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    group.snapshot('w')
    change(group, { voters: ['a', 'b', 'c'] })
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    group.stabilize()
    // Before the next heartbeat starts its restore, it takes a snapshot of a state without commands.
    const w = group.replica('w')
    expect(w.running.appliedPosition().membership.learners).toEqual(['w'])
    group.snapshot('w', 100)
    group.persist('w')
    let previous = w.durable
    group.watch = () => {
      if (w.durable.snapshot?.id === previous.snapshot?.id) previous = w.durable
    }
    live(group, 2_000)
    const read = group.read('w')
    group.stabilize()
    expect(group.calls.get(read).state).toBe('done')
    // The snapshot that restored it is damaged.
    group.crash('w')
    w.durable = { ...previous, hardState: w.durable.hardState }
    group.restart('w')
    expect(group.rejection(group.read('w'))).toBe('NOT_SUPPORTED')
    live(group, 2_000)
    const again = group.read('w')
    group.stabilize()
    expect(group.calls.get(again).state).toBe('done')
  },

  'a witness that is removed and added again does not become leader'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    live(group, 2_000)
    // x is acknowledged by a, b and w.
    group.partition(['a', 'b', 'w'], ['c'])
    put(group, 'a', 'x')
    change(group, { voters: ['a', 'b', 'c'] })
    group.crash('w')
    group.changeMembership('a', withWitness)
    live(group, 100)
    group.restart('w')
    fill(group)
    // w has stored that it is a voter again, but not that its removal was committed.
    for (const id of ['a', 'w']) group.crash(id)
    for (const flight of group.matching()) group.drop(flight)
    group.restart('w')
    group.heal()
    group.advance(1_000)
    if (Number.isFinite(group.replica('w').running.wakeAt)) group.campaign('w')
    group.stabilize()
    live(group, 5_000)
    expect(group.leader()).toBe('b')
    expect(decodeUtf8(group.history.entry(2)?.payload as Uint8Array)).toBe('x')
    expect(group.replica('c').appliedIndex).toBe(group.replica('b').appliedIndex)
  },

  'a witness that lost its disk can be re-added as a full voter and then lead'(context) {
    const group = removeBlankWitness(context)
    change(group, { voters: ['a', 'b', 'c', 'w'] })
    const handed = group.transfer('a', 'w')
    live(group, 500)
    expect(group.calls.get(handed).state).toBe('done')
    put(group, 'w', 'z')
  },

  'a former witness that lost its disk serves no read before installing a snapshot'(context) {
    const group = removeBlankWitness(context)
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    const liveWithoutEntries = (): void => {
      for (let steps = 0; steps < 500; steps++) {
        group.advance(1)
        for (const id of group.ids) group.persist(id)
        for (const flight of group.matching()) {
          if (flight.to === 'w' && flight.message.type === 'append') group.drop(flight)
          else group.deliver(flight)
        }
      }
    }
    liveWithoutEntries()
    const reads = [group.read('w'), group.read('w', { maxStalenessMs: 5_000 })]
    liveWithoutEntries()
    // Its log names no members yet, so it cannot tell which state would answer.
    expect(reads.map((read) => group.calls.get(read).state)).toEqual(['open', 'open'])
    live(group, 2_000)
    // Unless it is refused, a read waits for the snapshot.
    const restoredAt = group.replica('w').durable.snapshot?.index ?? Number.POSITIVE_INFINITY
    for (const read of reads) {
      const { state, index = 0 } = group.calls.get(read)
      if (state === 'done') expect(index).toBeGreaterThanOrEqual(restoredAt)
      else expect(group.rejection(read)).toBe('NOT_SUPPORTED')
    }
  },

  'a former witness with an empty disk serves reads from a snapshot, not from its log'(context) {
    const voters = ['a', 'b', 'c']
    const group = groupOf(context, { voters }, {}, { limits: { messageBytesMax: 1 } })
    elect(group, 'a')
    group.join('w')
    change(group, withWitness)
    put(group, 'a', 'x')
    change(group, { voters })
    group.crash('w')
    group.loseDisk('w')
    change(group, { voters, learners: ['w'] })
    group.restart('w')
    // It reads when it has the entry that made it a learner at first, and not the next, which made it a witness.
    const w = group.replica('w')
    const read = group.read('w')
    for (let steps = 0; steps < 1_000 && group.calls.get(read).state === 'open'; steps++) {
      group.advance(10)
      group.persist('w')
      for (const flight of group.matching()) {
        const isLater =
          flight.message.type === 'append' && w.running.status().membership.version > 0
        if (flight.to === 'w' && isLater) group.drop(flight)
        else group.deliver(flight)
      }
    }
    const { state, index = 0 } = group.calls.get(read)
    expect(state).toBe('done')
    let servedBy: string | undefined
    group.watch = (event) => {
      if (event.type === 'installed' && event.id === 'w') servedBy ??= 'snapshot'
      if (event.type === 'applied' && event.id === 'w' && event.entry.index >= index)
        servedBy ??= 'log'
    }
    // The rest arrives between two heartbeats.
    group.step('a', { type: 'peerReachable', peer: 'w' })
    group.stabilize()
    expect(w.running.status().commitIndex).toBeGreaterThanOrEqual(index)
    live(group, 2_000)
    expect(servedBy).toBe('snapshot')
    put(group, 'a', 'y')
    expect(w.appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a learner keeps applying entries if it becomes a witness while a read is pending'(context) {
    const voters = ['a', 'b', 'c']
    const group = groupOf(context, { voters }, {}, { limits: { messageBytesMax: 1 } })
    elect(group, 'a')
    group.join('w')
    change(group, withWitness)
    put(group, 'a', 'x')
    change(group, { voters })
    // The leader keeps its whole log when it takes the snapshot that restores w.
    const snapshot = group.snapshot.bind(group)
    group.snapshot = (id) => snapshot(id, 1_000)
    change(group, { voters, learners: ['w'] })
    put(group, 'a', 'y')
    group.loseDisk('w')
    group.restart('w')
    // Of all that w sends, only its read arrives before it is made a witness. The answer is slow.
    const w = group.replica('w')
    const read = group.read('w')
    const answers = (): FlightMessage<RaftMessage>[] =>
      group.matching({ where: ({ type }) => type === 'readReply' })
    const passUntil = (
      isDone: () => boolean,
      isLost: (m: FlightMessage<RaftMessage>) => boolean,
    ): void => {
      for (let steps = 0; !isDone(); steps++) {
        expect(steps).toBeLessThan(1_000)
        for (const id of group.ids) group.persist(id)
        const [flight] = group.matching({ where: ({ type }) => type !== 'readReply' })
        if (flight === undefined) group.advance(10)
        else if (isLost(flight)) group.drop(flight)
        else group.deliver(flight)
      }
    }
    passUntil(
      () => answers().length > 0,
      ({ from, message }) => from === 'w' && message.type !== 'read',
    )
    group.changeMembership('a', withWitness)
    passUntil(
      () => w.running.status().membership.version > 0,
      () => false,
    )
    for (const flight of answers()) group.deliver(flight)
    const { state, index = 0 } = group.calls.get(read)
    expect(state).toBe('done')
    let servedBy: string | undefined
    group.watch = (event) => {
      if (event.type === 'installed' && event.id === 'w') servedBy ??= 'snapshot'
      if (event.type === 'applied' && event.id === 'w' && event.entry.index >= index)
        servedBy ??= 'log'
    }
    live(group, 3_000)
    put(group, 'a', 'z')
    expect(w.running.status().membership.witnesses).toEqual(['w'])
    expect(w.appliedIndex).toBe(group.replica('a').appliedIndex)
    expect(servedBy).toBe('snapshot')
  },

  'adding a witness can be retried after the first attempt timed out'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'c'] })
    elect(group, 'a')
    const early = group.changeMembership('a', withWitness)
    live(group, 12_000)
    expect(group.rejection(early)).toBe('OUTCOME_UNKNOWN')
    group.join('w')
    live(group, 1_000)
    change(group, withWitness)
  },

  'a witness refuses reads, even after log compaction and a restart'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    const refuses = (): void => {
      for (const mode of ['quorum', 'lease', { maxStalenessMs: 10_000 }] as const)
        expect(group.rejection(group.read('w', mode))).toBe('NOT_SUPPORTED')
    }
    refuses()
    group.snapshot('w')
    change(group, { voters: ['a', 'b', 'c'] })
    // As a learner it would be restored, but before the next heartbeat it takes another snapshot.
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    group.stabilize()
    expect(group.replica('w').running.status().membership.learners).toEqual(['w'])
    group.snapshot('w')
    group.stabilize()
    group.crash('w')
    group.restart('w')
    expect(group.replica('w').durable.firstIndex).toBeGreaterThan(1)
    refuses()
  },

  "a former witness that still lacks the state machine's data refuses reads after a restart"(
    context,
  ) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    change(group, { voters: ['a', 'b', 'c'] })
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    group.stabilize()
    group.snapshot('w', 1_000)
    group.stabilize()
    group.crash('w')
    group.restart('w')
    expect(group.replica('w').durable.firstIndex).toBe(1)
    expect(group.rejection(group.read('w'))).toBe('NOT_SUPPORTED')
  },

  'a replica refuses its pending read on learning that it has become a witness'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'c'] })
    group.join('w')
    elect(group, 'a')
    const added = group.changeMembership('a', withWitness)
    group.cut('a', 'w')
    const read = group.read('w')
    group.heal()
    // Its requests are lost. The leader would answer them while w is still a learner.
    for (let steps = 0; group.calls.get(added).state !== 'done'; steps++) {
      expect(steps).toBeLessThan(1_000)
      for (const id of group.ids) group.persist(id)
      const [flight] = group.matching()
      if (flight === undefined) group.advance(10)
      else if (flight.message.type === 'read') group.drop(flight)
      else group.deliver(flight)
    }
    live(group, 2_000)
    expect(group.rejection(read)).toBe('NOT_SUPPORTED')
  },

  'a former witness installs a snapshot before it becomes a full voter'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    live(group, 500)
    change(group, { voters: ['a', 'b', 'c'] })
    const installed: NodeId[] = []
    group.watch = (event) => {
      if (event.type === 'installed') installed.push(event.id)
    }
    change(group, { voters: ['a', 'b', 'c', 'w'] })
    expect(installed).toEqual(['w'])
    put(group, 'a', 'y')
    const read = group.read('w')
    const handed = group.transfer('a', 'w')
    live(group, 1_000)
    expect(group.calls.get(read).state).toBe('done')
    expect(group.calls.get(handed).state).toBe('done')
    put(group, 'w', 'z')
  },

  'a former witness finishes its snapshot fetch even if the leader changes'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    change(group, { voters: ['a', 'b', 'c'] })
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    liveWithout(group, 1_500)
    const index = group.replica('w').wish?.snapshot.index
    expect(index).toBeDefined()
    group.transfer('a', 'b')
    liveWithout(group, 1_000)
    expect(group.leader()).toBe('b')
    expect(group.replica('w').wish?.snapshot.index).toBe(index)
    live(group, 500)
    expect(group.replica('w').durable.snapshot?.index).toBe(index)
    const read = group.read('w')
    group.stabilize()
    expect(group.calls.get(read).state).toBe('done')
  },

  'a former witness stops requesting a snapshot once it is removed from the group'(context) {
    const group = groupOf(context, withWitness, { hibernateAfterMs: 500 })
    elect(group, 'a')
    put(group, 'a', 'x')
    change(group, { voters: ['a', 'b', 'c'] })
    group.changeMembership('a', { voters: ['a', 'b', 'c'], learners: ['w'] })
    liveWithout(group, 1_500)
    expect(group.replica('w').wish).toBeDefined()
    group.failFetch('w')
    group.changeMembership('a', { voters: ['a', 'b', 'c'] })
    liveWithout(group, 3_000)
    expect(group.replica('w').running.wakeAt).toBe(Number.POSITIVE_INFINITY)
  },

  'a removed witness can be added again as a witness'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    change(group, { voters: ['a', 'b', 'c'] })
    change(group, withWitness)
    const call = group.propose('a', encodeUtf8('y'))
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('done')
    expect(group.replica('w').appliedIndex).toBe(group.replica('a').appliedIndex)
  },

  'a learner that becomes a witness still applies the commands from before the change'(context) {
    const limits = { messageBytesMax: 1 }
    const members = { voters: ['a', 'b', 'c'], learners: ['w'] }
    const group = groupOf(context, members, {}, { limits })
    elect(group, 'a')
    live(group, 500)
    group.cut('a', 'w')
    put(group, 'a', 'x')
    change(group, withWitness)
    put(group, 'a', 'y')
    // w hears a again, and then asks it for a read before it knows what it has become.
    const applied: string[] = []
    group.watch = (event) => {
      if (event.type !== 'applied' || event.id !== 'w') return
      applied.push(`${event.entry.kind} ${decodeUtf8(event.entry.payload).slice(0, 1)}`)
    }
    const reads: CallId[] = []
    /** Lets time pass while entries are held back from w, or come to it one by one. */
    const pass = (held: boolean): void => {
      group.advance(10)
      for (const id of group.ids) group.persist(id)
      for (const flight of group.matching()) {
        if (held && flight.to === 'w' && flight.message.type === 'append') continue
        group.deliver(flight)
        if (applied.length === 1) return
      }
    }
    group.heal()
    for (let steps = 0; steps < 50; steps++) pass(true)
    reads.push(group.read('w', { maxStalenessMs: 1_000 }), group.read('w'))
    for (let steps = 0; steps < 50; steps++) pass(true)
    for (let steps = 0; applied.length === 0; steps++) {
      expect(steps).toBeLessThan(1_000)
      pass(false)
    }
    expect(applied).toEqual(['command x'])
    live(group, 2_000)
    for (const read of reads) {
      // What passed is what w has seen with its commands.
      const { state, index } = group.calls.get(read)
      expect(state === 'rejected' || (index as number) <= 2).toBe(true)
    }
  },

  'in a group with a witness, a leader that is removing itself drops new proposals'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'w'], witnesses: ['w'] })
    elect(group, 'a')
    const removal = group.changeMembership('a', { voters: ['b', 'w'], witnesses: ['w'] })
    const sent = new Set(group.matching())
    const late = group.propose('a', encodeUtf8('x'))
    // If x was sent, only w gets it.
    for (const flight of group.matching({ to: 'b' })) if (!sent.has(flight)) group.drop(flight)
    live(group, 5_000)
    expect(group.calls.get(removal).state).toBe('done')
    expect(group.leader()).toBe('b')
    put(group, 'b', 'y')
    expect(group.rejection(late)).toBe('PROPOSAL_DROPPED')
  },

  'the removal of a leader is not committed by witnesses alone'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'v', 'w'], witnesses: ['v', 'w'] })
    elect(group, 'a')
    const removal = group.changeMembership('a', { voters: ['b', 'v', 'w'], witnesses: ['v', 'w'] })
    for (const flight of group.matching({ to: 'b' })) group.drop(flight)
    live(group, 5_000)
    expect(group.calls.get(removal).state).toBe('done')
    expect(group.leader()).toBe('b')
    put(group, 'b', 'x')
  },

  'the removal of a leader waits while only witnesses respond'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'v', 'w'], witnesses: ['v', 'w'] })
    elect(group, 'a')
    group.crash('b')
    live(group, 1_500)
    const removal = group.changeMembership('a', { voters: ['b', 'v', 'w'], witnesses: ['v', 'w'] })
    put(group, 'a', 'x')
    group.restart('b')
    live(group, 3_000)
    expect(group.calls.get(removal).state).toBe('done')
    put(group, 'b', 'y')
  },

  'a leader writes an entry to its own disk before sending the entry to a witness'(context) {
    const group = groupOf(context, { voters: ['a', 'w'], witnesses: ['w'] })
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    crashBeforeWrite(group)
    put(group, 'a', 'y')
    group.changeMembership('a', { voters: ['a'] })
    crashBeforeWrite(group)
    // Its removal does not overtake the entry before it.
    change(group, { voters: ['a'] })
    expect(group.replica('w').running.status().membership.voters).toEqual(['a'])
  },

  'a leader is replaced if a disk stall prevents replication to a witness'(context) {
    const group = groupOf(context, { voters: ['a', 'b', 'w'], witnesses: ['w'] })
    elect(group, 'a')
    group.propose('a', encodeUtf8('x'))
    for (let passed = 0; passed < 7_000; passed += 50) {
      group.advance(50)
      for (const id of ['b', 'w']) group.persist(id)
      for (const flight of group.matching()) group.deliver(flight)
    }
    expect(group.leader()).toBe('b')
  },

  'a group recovers if a newly promoted leader restarts during its own removal'(context) {
    const group = groupOf(context, { voters: ['a', 'w'], learners: ['b'], witnesses: ['w'] })
    elect(group, 'a')
    live(group, 500)
    // b is elected before it knows that it is a voter for good, and stores no later commit index.
    group.changeMembership('a', { voters: ['a', 'b', 'w'], witnesses: ['w'] })
    for (const flight of group.matching()) group.deliver(flight)
    group.persist('b')
    group.crash('a')
    group.restart('a')
    group.advance(1_000)
    elect(group, 'b')
    group.cut('b', 'a')
    group.changeMembership('b', { voters: ['a', 'w'], witnesses: ['w'] })
    group.stabilize()
    group.crash('b')
    group.restart('b')
    group.heal()
    live(group, 10_000)
    put(group, 'a', 'x')
  },

  'a witness promoted to full voter by an older release counts towards commits immediately'(
    context,
  ) {
    const group = upgraded(context, ['a', 'b', 'w'])
    group.crash('b')
    live(group, 5_000)
    put(group, 'a', 'x')
  },

  'a witness never applies a command, even if its log contains commands'(context) {
    const group = groupOf(context, withWitness)
    elect(group, 'a')
    put(group, 'a', 'x')
    const step = vi.spyOn(group.replica('w').running, 'step')
    // Until a change is committed, its leader sends commands to all.
    group.changeMembership('a', { ...withWitness, voters: ['a', 'b', 'w'] })
    group.propose('a', encodeUtf8('y'))
    live(group, 1_000)
    const { durable, appliedIndex } = group.replica('w')
    const commands = durable.entries.filter(({ kind }) => kind === 'command')
    expect(commands.map(({ payload }) => decodeUtf8(payload))).toEqual(['y'])
    expect(appliedIndex).toBe(group.replica('a').appliedIndex)
    const applied = step.mock.results.flatMap(({ value }) => (value as Effects).apply)
    expect(applied.filter(({ kind }) => kind === 'command')).toEqual([])
  },

  'a group of two voters commits writes after an older release promoted its witness to full voter'(
    context,
  ) {
    const group = upgraded(context, ['a', 'w'])
    live(group, 5_000)
    expect(group.leader()).toBe('a')
    put(group, 'a', 'x')
    live(group, 5_000)
    // By then w has the state that it lacked, and can lead.
    const handed = group.transfer('a', 'w')
    live(group, 1_000)
    expect(group.calls.get(handed).state).toBe('done')
    put(group, 'w', 'y')
  },
}
