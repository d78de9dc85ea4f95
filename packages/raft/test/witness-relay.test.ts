// A witness passes on neither entries nor leadership, so a candidate gains nothing by the votes that it could relay.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { elect, groupOf, live, put } from './scenarios.ts'

test('a voter that reaches only a witness does not keep the others from electing a leader', () => {
  const members = { voters: ['a', 'b', 'c', 'd', 'e'], witnesses: ['e'] }
  const options = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 }
  const own = { a: { priority: 0 }, b: { priority: 0 } }
  const group = groupOf({ tracer: noTracer }, members, options, { own })
  elect(group, 'd')
  group.partition(['a', 'b', 'd', 'e'], ['c'])
  put(group, 'd', 'x')
  group.heal()
  // Of the voters that keep state only `c` reaches a quorum, and it needs the entry from `a` or `b`.
  for (const [one, two] of ['ab', 'ad', 'bd', 'cd']) {
    group.cut(one as string, two as string)
    group.cut(two as string, one as string)
  }
  live(group, 3_000)
  expect(group.leader()).toBe('c')
  put(group, 'c', 'y')
})
