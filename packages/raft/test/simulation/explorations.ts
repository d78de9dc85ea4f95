// What is explored in full: every order of deliveries, losses, writes, crashes and timeouts within
// bounds, from several starting points. A message that is never delivered is one that was lost.
import { explore, type ExploreOptions } from '@quorate/sim'
import { expect } from 'vitest'
import type { RaftMessage } from '../../src/index.ts'
import { explorableRaft } from '../../src/explorable.ts'
import { forget } from '../scenarios/scenarios.ts'

/** A starting point, and the bounds within which it is explored. */
export interface Exploration {
  readonly name: string
  readonly options: ExploreOptions<RaftMessage>
  /** Whether all of its states fit into the default `statesMax`. */
  readonly isExhaustive?: boolean
}

/** Expects that no state breaks a guarantee, and that two runs visit the same states. */
export function expectSafe({ options, isExhaustive = false }: Exploration): void {
  const { counterexample, states, complete } = explore(options)
  if (counterexample !== undefined) {
    throw new Error(`${String(counterexample.error)}\n${counterexample.trace.join('\n')}`)
  }
  expect(states).toBeGreaterThan(1_000)
  if (process.env['RAFT_STATES'] === undefined) expect(complete).toBe(isExhaustive)
  const brief = { ...options, statesMax: 500 }
  expect(explore(brief)).toEqual(explore(brief))
}

const base = {
  // Pre-vote and check-quorum only keep elections from happening; here all that can happen shall.
  consensus: explorableRaft({ preVote: false, checkQuorum: false }),
  members: { voters: ['a', 'b', 'c'] },
  epochMax: 3,
  messagesMax: 20,
  statesMax: statesMax(100_000),
} as const

function statesMax(fallback: number): number {
  return Number(process.env['RAFT_STATES'] ?? fallback)
}

const nothing = { timeouts: 0, proposals: 0, crashes: 0, duplicates: 0 } as const

type Group = Parameters<NonNullable<ExploreOptions<RaftMessage>['prepare']>>[0]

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
  group.cut('a', 'c')
  group.propose('a', new Uint8Array([1]))
  group.stabilize()
  group.snapshot('a')
  group.stabilize()
  group.heal()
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

export const elections: readonly Exploration[] = [
  {
    name: 'a first election and a proposal',
    options: { ...base, ...nothing, timeouts: 1, proposals: 1 },
    isExhaustive: true,
  },
  {
    name: 'two candidates',
    options: { ...base, ...nothing, timeouts: 2 },
  },
  {
    name: 'a first election with a crash at any moment',
    options: { ...base, ...nothing, timeouts: 1, crashes: 1 },
    isExhaustive: true,
  },
  {
    name: 'elections from logs that differ',
    options: { ...base, ...nothing, prepare: diverged, timeouts: 2 },
  },
  {
    name: 'elections from logs that differ, with a crash and a disk that answers at once',
    options: {
      ...base,
      ...nothing,
      prepare: diverged,
      timeouts: 2,
      crashes: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a change of leader while an entry is on its way, with a message that comes twice',
    options: {
      ...base,
      ...nothing,
      prepare: led,
      timeouts: 1,
      proposals: 1,
      duplicates: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a member that comes back without its data, while what it said before is under way',
    options: {
      ...base,
      ...nothing,
      prepare: returned,
      timeouts: 2,
      proposals: 1,
      persistAtOnce: true,
      statesMax: statesMax(50_000),
    },
  },
]

export const changes: readonly Exploration[] = [
  {
    name: 'a change of leader while an entry is on its way',
    options: { ...base, ...nothing, prepare: led, timeouts: 1, proposals: 1 },
    isExhaustive: true,
  },
  {
    name: 'two entries, a timeout and a crash',
    options: {
      ...base,
      ...nothing,
      prepare: led,
      timeouts: 1,
      proposals: 2,
      crashes: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a read while the leader changes',
    options: {
      ...base,
      ...nothing,
      prepare: led,
      timeouts: 1,
      proposals: 1,
      reads: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a voter removed while the leader changes',
    options: {
      ...base,
      ...nothing,
      prepare: led,
      timeouts: 1,
      targets: [{ voters: ['a', 'b'] }],
      statesMax: statesMax(200_000),
    },
    isExhaustive: true,
  },
  {
    name: 'joint consensus while the leader changes',
    options: {
      ...base,
      ...nothing,
      members: { voters: ['a', 'b'], learners: ['c'] },
      prepare: led,
      timeouts: 1,
      targets: [{ voters: ['a', 'c'] }],
      persistAtOnce: true,
    },
    isExhaustive: true,
  },
  {
    name: 'a snapshot fetched while the leader changes',
    options: {
      ...base,
      ...nothing,
      prepare: behind,
      timeouts: 2,
      proposals: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'leadership transferred, with a crash',
    options: {
      ...base,
      ...nothing,
      prepare: led,
      transfers: 1,
      proposals: 1,
      crashes: 1,
      persistAtOnce: true,
    },
  },
  {
    name: 'a refill while the leader changes',
    options: {
      ...base,
      ...nothing,
      prepare: waiting,
      timeouts: 2,
      proposals: 1,
      snapshots: 2,
      persistAtOnce: true,
      statesMax: statesMax(50_000),
    },
  },
]
