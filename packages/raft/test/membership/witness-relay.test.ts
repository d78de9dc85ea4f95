// A witness passes on neither entries nor leadership, so the votes that it could relay are of use only in a large group.
import { noTracer } from '@quorate/core'
import { expect, test } from 'vitest'
import { elect, groupOf, live, put } from '../scenarios/scenarios.ts'

test('a voter connected only to a witness does not prevent the others from electing a leader', () => {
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

test('among nine partly connected voters, a witness relays votes so that a leader can be elected', () => {
  const members = { voters: 'abcdefghi'.split(''), witnesses: ['i'] }
  const options = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 }
  const group = groupOf({ tracer: noTracer }, members, options)
  elect(group, 'f')
  group.partition('afghi'.split(''), 'bcde'.split(''))
  put(group, 'f', 'x')
  for (const id of 'fgh') group.crash(id)
  group.heal()
  // `c` reaches a quorum with the witness, whose vote takes the entry that comes from `a` over `b`.
  for (const [one, two] of ['ac', 'ad', 'ae', 'bd', 'be', 'bi', 'de']) {
    group.cut(one as string, two as string)
    group.cut(two as string, one as string)
  }
  while (group.leader() !== 'c' && group.now < 10_000) live(group, 100)
  expect(group.leader()).toBe('c')
  put(group, 'c', 'y')
})
