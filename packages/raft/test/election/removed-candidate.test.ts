// Without pre-vote, a removed replica raises the term of a voter that has missed the removal too.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, groupOf, live } from '../scenarios/scenarios.ts'

function afterMissedRemoval(seed: number): Group {
  const members = { voters: ['a', 'b', 'c', 'd', 'e'], witnesses: ['a'] }
  const group = groupOf({ tracer: noTracer }, members, { preVote: false }, { seed })
  elect(group, 'b')
  for (const id of ['a', 'e']) group.crash(id)
  const call = group.changeMembership('b', { voters: ['a', 'b', 'd'], witnesses: ['a'] })
  live(group, 500)
  expect(group.calls.get(call).state).toBe('done')
  // Only d can win from now on, with the vote of a, which grants every request of e.
  for (const id of ['b', 'c']) group.crash(id)
  for (const id of ['a', 'e']) group.restart(id)
  return group
}

test.each([1, 2, 3])(
  'a voter that is told to avoid leading is elected although a removed voter keeps campaigning (seed %i)',
  (seed) => {
    const group = afterMissedRemoval(seed)
    group.replica('d').running.avoidLeading?.(true)
    live(group, 120_000)
    expect(group.leader()).toBe('d')
  },
)

test.each([1, 2, 3])(
  'a removed voter that is told to avoid leading campaigns rarely enough for another voter to win (seed %i)',
  (seed) => {
    const group = afterMissedRemoval(seed)
    group.crash('d')
    group.replica('e').running.avoidLeading?.(true)
    live(group, 30_000)
    const term = (): number => group.replica('e').running.status().epoch
    const before = term()
    live(group, 30_000)
    // At the rate of the others it would often raise the term between two campaigns of d.
    expect(term() - before).toBeLessThanOrEqual(10)
    group.restart('d')
    live(group, 10_000)
    expect(group.leader()).toBe('d')
  },
)
