// What is explored in full: every order of deliveries, losses, writes, crashes and timeouts within
// bounds, from several starting points. A message that is never delivered is one that was lost.
import { explore, type CoreCluster } from '@quorate/sim'
import type { Exploration } from '@quorate/test-support/sim/exploration'
import { compactWithoutC, exploreSafely, quietGroup } from '@quorate/test-support/sim/exploration'
import { explorableRaft } from '@quorate/test-support/raft/explorable'
import { expect } from 'vitest'
import type { RaftMessage } from '../../src/index.ts'
import { forget } from '../scenarios/scenarios.ts'

/** Expects that no state breaks a guarantee, and that two runs visit the same states. */
export function expectSafe({ options, isExhaustive = false }: Exploration<RaftMessage>): void {
  const { states, complete } = exploreSafely(options)
  expect(states).toBeGreaterThan(1_000)
  if (process.env['RAFT_STATES'] === undefined) expect(complete).toBe(isExhaustive)
  const brief = { ...options, statesMax: 500 }
  expect(explore(brief)).toEqual(explore(brief))
}

const base = {
  ...quietGroup,
  // Pre-vote and check-quorum only keep elections from happening; here all that can happen shall.
  consensus: explorableRaft({ preVote: false, checkQuorum: false }),
  epochMax: 3,
  statesMax: statesMax(100_000),
} as const

function statesMax(fallback: number): number {
  return Number(process.env['RAFT_STATES'] ?? fallback)
}

type Group = CoreCluster<RaftMessage>

/** a leads term 1, and all hold its first entry. */
function led(group: Group): void {
  group.campaign('a')
  group.stabilize()
}

/** a has an entry of term 1 that no other replica has, and c leads term 2 with one that only it has: figure 8, in small. */
function diverged(group: Group): void {
  led(group)
  group.propose('a', new Uint8Array([1]))
  group.persist('a')
  for (const flight of group.matching()) group.drop(flight)
  group.campaign('c')
  group.persist('c')
  for (const flight of group.matching({ to: 'b' })) group.deliver(flight)
  group.persist('b')
  for (const flight of group.matching({ to: 'c' })) group.deliver(flight)
  group.persist('c')
  for (const flight of group.matching()) group.drop(flight)
}

/** c lacks what a has compacted. */
function behind(group: Group): void {
  led(group)
  compactWithoutC(group)
}

/** c is removed while its answers are under way, loses its disk, and is being added again. */
function returned(group: Group): void {
  led(group)
  group.propose('a', new Uint8Array([1]))
  group.persist('a')
  for (const flight of group.matching({ from: 'a' })) group.deliver(flight)
  for (const id of ['b', 'c']) group.persist(id)
  group.changeMembership('a', { voters: ['a', 'b'] })
  group.stabilize(['a', 'b'])
  forget(group, 'c')
  group.changeMembership('a', { voters: ['a', 'b', 'c'] })
  group.stabilize(['a', 'b'])
}

/** c has applied all that there is, and waits for a snapshot of more. */
function waiting(group: Group): void {
  led(group)
  group.propose('a', new Uint8Array([1]))
  group.stabilize()
  group.refill('c')
}

export const elections: readonly Exploration<RaftMessage>[] = [
  {
    name: 'a first election and a proposal',
    options: { ...base, timeouts: 1, proposals: 1 },
    isExhaustive: true,
  },
  {
    name: 'two competing candidates',
    options: { ...base, timeouts: 2 },
  },
  {
    name: 'a first election with a crash at any moment',
    options: { ...base, timeouts: 1, crashes: 1 },
    isExhaustive: true,
  },
  {
    name: 'elections among diverged logs',
    options: { ...base, prepare: diverged, timeouts: 2 },
  },
  {
    name: 'elections among diverged logs, with a crash and instant disk writes',
    options: { ...base, prepare: diverged, timeouts: 2, crashes: 1, persistAtOnce: true },
  },
  {
    name: 'a leader change while an entry is in flight, with a duplicated message',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      proposals: 1,
      duplicates: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'the return of a wiped member whose old messages are still in flight',
    options: {
      ...base,
      prepare: returned,
      timeouts: 2,
      proposals: 1,
      persistAtOnce: true,
      statesMax: statesMax(50_000),
    },
  },
]

export const changes: readonly Exploration<RaftMessage>[] = [
  {
    name: 'a leader change while an entry is in flight',
    options: { ...base, prepare: led, timeouts: 1, proposals: 1 },
    isExhaustive: true,
  },
  {
    name: 'two proposals, an election timeout and a crash',
    options: { ...base, prepare: led, timeouts: 1, proposals: 2, crashes: 1, persistAtOnce: true },
  },
  {
    name: 'a read during a leader change',
    options: { ...base, prepare: led, timeouts: 1, proposals: 1, reads: 1, persistAtOnce: true },
  },
  {
    name: 'the removal of a voter during a leader change',
    options: {
      ...base,
      prepare: led,
      timeouts: 1,
      targets: [{ voters: ['a', 'b'] }],
      statesMax: statesMax(200_000),
    },
    isExhaustive: true,
  },
  {
    name: 'joint consensus during a leader change',
    options: {
      ...base,
      members: { voters: ['a', 'b'], learners: ['c'] },
      prepare: led,
      timeouts: 1,
      targets: [{ voters: ['a', 'c'] }],
      persistAtOnce: true,
    },
    isExhaustive: true,
  },
  {
    name: 'a snapshot fetch during a leader change',
    options: { ...base, prepare: behind, timeouts: 2, proposals: 1, persistAtOnce: true },
  },
  {
    name: 'a leadership transfer with a crash',
    options: { ...base, prepare: led, transfers: 1, proposals: 1, crashes: 1, persistAtOnce: true },
  },
  {
    name: 'a state transfer during a leader change',
    options: {
      ...base,
      prepare: waiting,
      timeouts: 2,
      proposals: 1,
      snapshots: 2,
      persistAtOnce: true,
      statesMax: statesMax(50_000),
    },
  },
]
