// Without pre-vote, a candidate that cannot win gets every vote of the voters that could, and resets their timers.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { follower, vote } from '../support/driven.ts'
import type { Group } from '../scenarios/scenarios.ts'
import { elect, groupOf, live } from '../scenarios/scenarios.ts'

/** Only `a` has a change to voters that have died since, so only `b` or `c` can win. No link works yet. */
function afterLostChange(seed: number, priority: number): Group {
  const members = { voters: ['a', 'b', 'c'], learners: ['d', 'e'] }
  const own = { a: { preVote: false, priority: 1 } }
  const group = groupOf({ tracer: noTracer }, members, { preVote: false, priority }, { seed, own })
  elect(group, 'a')
  live(group, 500)
  group.partition(['a'], ['b'], ['c'], ['d', 'e'])
  group.changeMembership('a', { voters: ['a', 'd', 'e'] })
  group.stabilize()
  expect(group.replica('a').running.status().membership.outgoing).toEqual(['a', 'b', 'c'])
  for (const id of ['d', 'e']) group.crash(id)
  return group
}

function expectLeader(group: Group): void {
  live(group, 5_000)
  group.heal()
  live(group, 40_000)
  expect(group.leader()).toBeDefined()
}

test.each([1, 2, 3])(
  'a voter of priority 0 is elected although a candidate that cannot win keeps campaigning (seed %i)',
  (seed) => {
    expectLeader(afterLostChange(seed, 0))
  },
)

test.each([1, 2, 3])(
  'a voter that is told to avoid leading is elected although a candidate that cannot win keeps campaigning (seed %i)',
  (seed) => {
    const group = afterLostChange(seed, 1)
    for (const id of ['b', 'c']) group.replica(id).running.avoidLeading?.(true)
    expectLeader(group)
  },
)

test.each([
  ['still delays its campaign if it granted six votes before being told', 'before', 3_500],
  ['stops delaying its campaign after granting six votes', 'while', 1_500],
])('a voter that is told to avoid leading %s', (_name, when, waitMs) => {
  const a = follower({ options: { preVote: false, checkQuorum: false } })
  a.core.avoidLeading?.(when === 'while')
  for (let term = 2; term <= 7; term++) a.from('c', vote({ term }))
  a.core.avoidLeading?.(true)
  // The next vote restarts its timer.
  a.from('c', vote({ term: 8 }))
  expect(a.core.wakeAt).toBe(waitMs)
})
