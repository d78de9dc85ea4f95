// Without pre-vote, a removed replica raises the term of a voter that has missed the removal too.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { elect, groupOf, live } from './scenarios.ts'

test.each([1, 2, 3])('a draining voter outruns a removed candidate, seed %i', (seed) => {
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
  group.replica('d').running.avoidLeading?.(true)
  live(group, 120_000)
  expect(group.leader()).toBe('d')
})
