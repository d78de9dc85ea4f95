// Starting states for bounded model checking, which tries every order of deliveries, losses, writes, crashes and
// timeouts. A message that is never delivered counts as lost.
import type { CoreCluster } from '@quorate/sim'
import type { Exploration } from '@quorate/test-support/sim/exploration'
import { compactWithoutC, quietGroup } from '@quorate/test-support/sim/exploration'
import { explorablePaxos } from '@quorate/test-support/paxos/explorable'
import { ballotOf } from '../../src/wire/ballot.ts'
import type { PaxosMessage } from '../../src/index.ts'
import { damage, withDamage } from '../support/damaged.ts'
import { beginWithoutC, lateNews, loseDisk } from '../support/lost-disk.ts'

/** No group hibernates in so short a time, so no replica has to seek a hibernating leader. */
const awake = { hibernateAfterMs: 0 }

const base = {
  ...quietGroup,
  // Asking first only keeps proposers from duelling; here all that can happen shall.
  consensus: explorablePaxos(awake, false),
  epochMax: ballotOf({ round: 4, priority: 0, rank: 0 }),
  statesMax: Number(process.env['PAXOS_STATES'] ?? 76_500),
} as const

type Group = CoreCluster<PaxosMessage>

/** a leads, and all hold its first entry. */
function led(group: Group): void {
  group.campaign('a')
  group.stabilize()
  group.propose('a', new Uint8Array([0]))
  group.stabilize()
}

/** a accepted an entry that no other replica has, and c leads a larger ballot with one that only it has. */
function diverged(group: Group): void {
  led(group)
  group.propose('a', new Uint8Array([1]))
  group.persist('a')
  for (const flight of group.matching()) group.drop(flight)
  group.advance(2_000)
  for (const flight of group.matching()) group.drop(flight)
  group.crash('a')
  group.restart('a')
  group.campaign('c')
  group.stabilize(['b', 'c'])
  group.propose('c', new Uint8Array([2]))
  group.persist('c')
  for (const flight of group.matching()) group.drop(flight)
}

/** c lacks what a has compacted. */
function behind(group: Group): void {
  led(group)
  compactWithoutC(group)
}

/** b has lost its disk, and a, with which it had begun the second configuration, is down; c is about to hear of it. */
function lost(group: Group): void {
  led(group)
  beginWithoutC(group)
  loseDisk(group, 'b')
  const news = lateNews(group)
  group.crash('a')
  group.send('a', 'c', news)
}

const ofB = { id: 'b', first: 2, last: 3 } as const

/** As {@link lost}, with a disk of b that only cannot read what the second configuration began with, and what followed. */
function damaged(group: Group): void {
  led(group)
  beginWithoutC(group)
  damage(group, ofB)
  const news = lateNews(group)
  group.crash('a')
  group.send('a', 'c', news)
}

export const duels: readonly Exploration<PaxosMessage>[] = [
  {
    name: 'the first election and one proposal are safe in every order of events',
    options: { ...base, timeouts: 1, proposals: 1 },
  },
  {
    name: 'two competing proposers are safe in every order of events',
    options: { ...base, timeouts: 2, proposals: 1 },
  },
  {
    name: 'three competing ballots with instant disk writes are safe in every order of events',
    options: { ...base, timeouts: 3, proposals: 2, persistAtOnce: true },
  },
  {
    name: 'a crash during two competing campaigns is safe in every order of events',
    options: { ...base, timeouts: 2, proposals: 1, crashes: 1 },
  },
  {
    name: 'elections among voters with diverged logs are safe in every order of events',
    options: { ...base, prepare: diverged, timeouts: 3 },
  },
  {
    name: 'a crash during elections among voters with diverged logs is safe in every order of events',
    options: { ...base, prepare: diverged, timeouts: 3, crashes: 1, persistAtOnce: true },
  },
  {
    name: 'an election with a pre-election poll is safe in every order of events',
    options: { ...base, consensus: explorablePaxos(awake), timeouts: 2, proposals: 1 },
  },
]

export const changes: readonly Exploration<PaxosMessage>[] = [
  {
    name: 'a voter that lost its disk breaks no safety guarantee when it learns the membership from a lagging peer',
    options: { ...base, prepare: lost, timeouts: 4, persistAtOnce: true },
  },
  {
    name: 'a voter that has lost the stop-sign of its current configuration breaks no safety guarantee',
    options: {
      ...base,
      consensus: withDamage(base.consensus, ofB),
      prepare: damaged,
      timeouts: 4,
      persistAtOnce: true,
    },
  },
  {
    name: 'a leader change while an entry is in flight is safe in every order of events',
    options: { ...base, prepare: led, timeouts: 1, proposals: 1 },
  },
  {
    name: 'a leader change with a duplicated message and a crash is safe in every order of events',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      proposals: 2,
      duplicates: 1,
      crashes: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a read during a leader change is safe in every order of events',
    options: { ...base, prepare: led, timeouts: 2, proposals: 1, reads: 1, persistAtOnce: true },
  },
  {
    name: 'a membership change during a leader change is safe in every order of events',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      proposals: 1,
      targets: [{ voters: ['a', 'b'] }],
    },
  },
  {
    name: 'the removal of the leader, combined with a crash, is safe in every order of events',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      crashes: 1,
      targets: [{ voters: ['b', 'c'] }],
      persistAtOnce: true,
    },
  },
  {
    name: 'the promotion of a learner to a voter is safe in every order of events',
    options: {
      ...base,
      members: { voters: ['a', 'b'], learners: ['c'] },
      prepare: led,
      timeouts: 1,
      proposals: 1,
      targets: [{ voters: ['a', 'c'] }],
      persistAtOnce: true,
    },
  },
  {
    name: 'a snapshot fetch during a leader change is safe in every order of events',
    options: { ...base, prepare: behind, timeouts: 2, proposals: 1, persistAtOnce: true },
  },
]
