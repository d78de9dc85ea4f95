// Replicas whose state machine keeps its state on disk, and so starts ahead of the hard state or of a damaged log.
import type {
  ConsensusFactory,
  ConsensusStatus,
  LogIndex,
  MembershipTarget,
  NodeId,
} from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { Group } from '../simulation/cores/compound-faults.ts'
import { expectService, live, liveUntil, put } from '../simulation/cores/compound-faults.ts'

const awake = { hibernateAfterMs: 0 }

interface KeptGroup {
  readonly group: Group
  /** Restarts a replica with all that it has applied; `damaged` is an entry that it cannot read then. */
  readonly restart: (id: NodeId, damaged?: LogIndex) => void
}

/** A group that `a` leads, with one command in each message. */
function keptGroup(consensus: ConsensusFactory, members: MembershipTarget): KeptGroup {
  const limits = { messageBytesMax: 1 }
  const group: Group = new CoreCluster({ consensus, members, limits, stateOnDisk: true })
  live(group, 3_000)
  group.transfer(group.leader() as NodeId, 'a')
  live(group, 500)
  expect(group.leader()).toBe('a')
  const restart = (id: NodeId, damaged?: LogIndex): void => {
    const { kept, appliedIndex } = group.replica(id)
    if (kept !== undefined) kept.flushedIndex = appliedIndex
    if (damaged === undefined) group.crash(id)
    else group.damage(id, damaged)
    for (const flight of group.matching({ to: id })) group.drop(flight)
    group.restart(id)
  }
  return { group, restart }
}

function dropAll(group: Group): void {
  for (const flight of group.matching()) group.drop(flight)
}

test('paxos forgets the accepted ballot of a configuration whose end only its state machine has kept', () => {
  const { group, restart } = keptGroup(paxos(awake), { voters: ['a', 'b', 'c', 'd', 'e'] })
  const versionAt = (id: NodeId): number => group.replica(id).running.status().membership.version
  group.changeMembership('a', { voters: ['a', 'b', 'e'] })
  liveUntil(group, () => versionAt('a') === 2)
  dropAll(group)
  // a and b begin the next configuration. The others decide the stop-sign again, in a larger ballot than theirs.
  group.partition(['a', 'b'], ['c', 'd', 'e'])
  liveUntil(group, () => versionAt('e') === 2)
  expect(group.replica('e').pending).toHaveLength(1)
  restart('e')
  for (const id of ['c', 'd']) group.crash(id)
  group.snapshot('e')
  group.persist('e')
  restart('e')

  live(group, 3_000)
  const leader = group.leader() as NodeId
  const call = group.propose(leader, encodeUtf8('x'))
  liveUntil(group, () => group.calls.get(call).state === 'done')
  group.crash(leader)
  dropAll(group)
  group.heal()
  live(group, 5_000)
  put(group, 'y')
  const committed = group.replica('e').durable.entries.map(({ payload }) => payload)
  expect(committed).toEqual([encodeUtf8('x'), encodeUtf8('y')])
})

test('paxos starts again when it is in step with a leader, and its log is still behind its state', () => {
  const { group, restart } = keptGroup(paxos(awake), { voters: ['a', 'b', 'c'] })
  const lengthAtC = (): number => group.replica('c').durable.entries.length
  // c stays out of step with b, and fetches from a what that one decides.
  group.partition(['a', 'b'])
  group.transfer('a', 'b')
  live(group, 500)
  for (const text of '123456') put(group, text)
  group.replica('a').running.avoidLeading?.(true)
  live(group, 200)
  group.partition(['a', 'b'], ['a', 'c'])
  liveUntil(group, () => group.replica('c').appliedIndex === 6)
  restart('c', 3)
  group.partition(['a', 'b'], ['b', 'c'])
  liveUntil(group, () => lengthAtC() === 4)
  // The second damage must not shorten the record of the first.
  restart('c', 4)
  liveUntil(group, () => lengthAtC() === 5)
  restart('c')
  expectService(group)
})

test('raft starts again when its state is ahead of a log that was damaged twice', () => {
  const { group, restart } = keptGroup(raft(awake), { voters: ['a', 'b', 'c'] })
  const lengthAtC = (): number => group.replica('c').durable.entries.length
  const first = lengthAtC()
  group.partition(['a', 'b'])
  for (const text of '123456') put(group, text)
  group.transfer('a', 'b')
  live(group, 500)
  // c learns the next term first, so that no entry of the earlier one ends its record of lost entries.
  group.heal()
  const { hardState } = group.replica('c').durable
  liveUntil(group, () => group.replica('c').durable.hardState !== hardState)
  restart('c', first)
  liveUntil(group, () => group.replica('c').appliedIndex === first + 5)
  restart('c', first + 2)
  liveUntil(group, () => lengthAtC() === first + 2)
  restart('c')
  expectService(group)
})

test('raft restores a former witness whose log has lost the entries that named it as one', () => {
  const { group, restart } = keptGroup(raft(awake), { voters: ['a', 'b', 'c'] })
  const voters = ['a', 'b', 'c']
  const change = (target: MembershipTarget): void => {
    const call = group.changeMembership('a', target)
    live(group, 1_000)
    expect(group.calls.get(call).state).toBe('done')
  }
  group.join('w')
  change({ voters: [...voters, 'w'], witnesses: ['w'] })
  put(group, 'x')
  change({ voters })
  // It returns with its data, and has applied a no-op in the place of x.
  group.changeMembership('a', { voters, learners: ['w'] })
  const { lastIndex } = group.replica('a').running.status()
  group.stabilize()
  expect(group.replica('w').appliedIndex).toBe(lastIndex)
  group.snapshot('a')
  restart('w', 1)

  let isRestored = false
  group.watch = (event) => {
    if (event.type === 'installed' && event.id === 'w') isRestored = true
  }
  live(group, 3_000)
  change({ voters: [...voters, 'w'] })
  expect(isRestored).toBe(true)
  expectService(group)
})

test('raft applies no entry before the term in which it learned of the commit is durable', () => {
  const voters = ['a', 'b', 'c', 'd', 'e']
  const { group, restart } = keptGroup(raft({ ...awake, checkQuorum: false }), { voters })
  const statusAt = (id: NodeId): ConsensusStatus => group.replica(id).running.status()
  const first = statusAt('a').lastIndex + 1
  // Figure 8 of the paper: b leads a term without x and y, and a commits them in the next.
  for (const id of ['c', 'd', 'e']) group.replica(id).running.avoidLeading?.(true)
  live(group, 200)
  group.partition(['a', 'e'], ['b', 'c', 'd'])
  for (const text of 'xy') group.propose('a', encodeUtf8(text))
  liveUntil(group, () => statusAt('b').role === 'leader')
  dropAll(group)
  group.partition(['a', 'c', 'd'])
  group.propose('b', encodeUtf8('z'))
  liveUntil(group, () => statusAt('a').commitIndex > first)
  group.partition(['a', 'c', 'd', 'e'])
  // The disk of e is slow.
  group.advance(100)
  for (let [flight] = group.messages; flight !== undefined; [flight] = group.messages) {
    group.deliver(flight)
  }
  expect(statusAt('e').commitIndex).toBeGreaterThan(first)
  restart('e', first)
  // e has forgotten the term of a, and repairs its log from b.
  group.partition(['a', 'c', 'd'], ['b', 'e'])
  live(group, 500)
  expect(statusAt('e').leader).toBe('b')
  restart('e')

  group.heal()
  expectService(group)
  expect(group.replica('e').durable.entries).toEqual(group.replica('a').durable.entries)
})

test.each([
  ['raft', raft(awake)],
  ['paxos', paxos(awake)],
])(
  '%s takes a snapshot of repaired entries before a leader has said again that they are committed',
  (_, factory) => {
    const { group, restart } = keptGroup(factory as ConsensusFactory, { voters: ['a', 'b', 'c'] })
    const index = group.replica('a').appliedIndex + 1
    group.partition(['a', 'b'])
    group.propose('a', encodeUtf8('x'))
    liveUntil(group, () => group.replica('a').appliedIndex === index)
    dropAll(group)
    group.partition(['a', 'c'])
    liveUntil(group, () => group.replica('c').appliedIndex === index)
    group.crash('a')
    restart('c', index)
    // b has the entry, and does not know that it is committed.
    group.heal()
    liveUntil(group, () => group.replica('c').running.status().lastIndex >= index)
    expect(group.replica('c').running.status().commitIndex).toBeLessThan(index)
    group.snapshot('c')
    group.restart('a')
    expectService(group)
  },
)

test.each([
  ['raft', raft(awake)],
  ['paxos', paxos(awake)],
])(
  '%s leads with a repaired log, and gives a peer the snapshot that a commit needs',
  (_, factory) => {
    const { group, restart } = keptGroup(factory as ConsensusFactory, { voters: ['a', 'b', 'c'] })
    const c = group.replica('c')
    group.partition(['a', 'c'])
    for (const text of '123') put(group, text)
    // Like every checkpoint, it cannot be fetched.
    const checkpoint = group.snapshot('c')
    put(group, 'x')
    const index = c.appliedIndex
    // a forgets that x is committed, repairs the log of c, and fails before it commits again.
    group.rewind('a')
    group.restart('a')
    restart('c', index)
    liveUntil(group, () => c.running.status().lastIndex >= index && c.pending.length === 0)
    group.crash('a')
    dropAll(group)
    expect(c.running.status().commitIndex).toBeLessThan(index)

    group.heal()
    const b = group.replica('b')
    liveUntil(group, () => {
      if (b.wish?.snapshot.id === checkpoint.id) group.failFetch('b')
      if (c.asked) group.snapshot('c')
      return b.appliedIndex >= index
    })
    live(group, 3_000)
    put(group, 'y')
  },
)

test('raft gives no command to a founding witness that has lost its disk and does not know its role', () => {
  const members = { voters: ['a', 'b', 'c'], witnesses: ['c'] }
  const { group } = keptGroup(raft(awake), members)
  const c = group.replica('c')
  for (const text of '123') put(group, text)
  group.loseDisk('c')
  group.restart('c')
  liveUntil(group, () => c.written.entries.length > 0)
  // While a change is not committed, a leader sends commands to witnesses too.
  group.partition(['a', 'c'])
  group.join('d')
  group.changeMembership('a', { ...members, learners: ['d'] })
  live(group, 300)
  const kinds = c.durable.entries.slice(-4).map(({ kind }) => kind)
  expect(kinds).toEqual(['noop', 'command', 'command', 'membership'])
  group.recover()
  expect(c.kept?.commandsUpTo()).toBe(0)
})
