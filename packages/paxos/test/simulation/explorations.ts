// What is explored in full: every order of deliveries, losses, writes, crashes and timeouts within
// bounds, from several starting points. A message that is never delivered is one that was lost.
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
    name: 'a first ballot and a proposal',
    options: { ...base, timeouts: 1, proposals: 1 },
  },
  {
    name: 'two proposers',
    options: { ...base, timeouts: 2, proposals: 1 },
  },
  {
    name: 'three ballots, with disks that answer at once',
    options: { ...base, timeouts: 3, proposals: 2, persistAtOnce: true },
  },
  {
    name: 'two proposers and a crash at any moment',
    options: { ...base, timeouts: 2, proposals: 1, crashes: 1 },
  },
  {
    name: 'ballots over logs that differ',
    options: { ...base, prepare: diverged, timeouts: 3 },
  },
  {
    name: 'ballots over logs that differ, with a crash and disks that answer at once',
    options: { ...base, prepare: diverged, timeouts: 3, crashes: 1, persistAtOnce: true },
  },
  {
    name: 'an election that asks first',
    options: { ...base, consensus: explorablePaxos(awake), timeouts: 2, proposals: 1 },
  },
]

export const changes: readonly Exploration<PaxosMessage>[] = [
  {
    name: 'a voter that lost its disk, and is told of its group by one that lags behind',
    options: { ...base, prepare: lost, timeouts: 4, persistAtOnce: true },
  },
  {
    name: 'a voter that has lost the beginning of the configuration in which it had voted',
    options: {
      ...base,
      consensus: withDamage(base.consensus, ofB),
      prepare: damaged,
      timeouts: 4,
      persistAtOnce: true,
    },
  },
  {
    name: 'a change of leader while an entry is on its way',
    options: { ...base, prepare: led, timeouts: 1, proposals: 1 },
  },
  {
    name: 'a change of leader with a message that comes twice and a crash',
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
    name: 'a read while the leader changes',
    options: { ...base, prepare: led, timeouts: 2, proposals: 1, reads: 1, persistAtOnce: true },
  },
  {
    name: 'a stop-sign while the leader changes',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      proposals: 1,
      targets: [{ voters: ['a', 'b'] }],
    },
  },
  {
    name: 'a stop-sign that removes the leader, with a crash',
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
    name: 'a stop-sign that makes a learner a voter',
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
    name: 'a snapshot fetched while the leader changes',
    options: { ...base, prepare: behind, timeouts: 2, proposals: 1, persistAtOnce: true },
  },
]
