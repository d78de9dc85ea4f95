// Validation of the options of raft().
import { encodeUtf8, isQuorateError } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftOptions } from '../src/index.ts'
import { raft } from '../src/index.ts'
import { elect } from './scenarios/scenarios.ts'

test.each<[string, RaftOptions]>([
  ['an unknown key', { electionTimeout: 5 } as RaftOptions],
  ['a fractional election timeout', { electionTimeoutMs: 1.5 }],
  [
    'a heartbeat interval above a third of the election timeout',
    { electionTimeoutMs: 300, heartbeatIntervalMs: 101 },
  ],
  ['a clockDriftMax above 0.5', { clockDriftMax: 0.6 }],
  ['a clockDriftMax of NaN', { clockDriftMax: Number.NaN }],
  ['a priority over 100', { priority: 101 }],
  ['a preVote that is not a boolean', { preVote: 1 as unknown as boolean }],
  ['zones that are not an object', { zones: 'x' as unknown as Record<string, string> }],
  ['zones in a Map', { zones: new Map([['a', 'x']]) as unknown as Record<string, string> }],
  ['an invalid member id in zones', { zones: { 'a b': 'x' } }],
  ['a commitZones of 0', { commitZones: 0 }],
  ['a negative commitSlack', { commitSlack: -1 }],
])('raft() refuses options with %s', (_what, options) => {
  expect(codeOf(() => raft(options))).toBe('INVALID_OPTIONS')
})

function codeOf(run: () => unknown): string | undefined {
  try {
    run()
  } catch (error) {
    if (isQuorateError(error)) return error.code
    throw error
  }
  return undefined
}

test('raft() accepts undefined as the value of an option', () => {
  expect(raft({ priority: undefined }).name).toBe('raft')
})

test.each<[keyof RaftOptions, number, number]>([
  ['electionTimeoutMs', 3, 86_400_000],
  ['heartbeatIntervalMs', 1, 28_800_000],
  ['clockDriftMax', 0, 0.5],
  ['priority', 0, 100],
  ['hibernateAfterMs', 0, 86_400_000],
  ['promoteLagEntries', 0, Number.MAX_SAFE_INTEGER],
  ['commitSlack', 0, 15],
  ['commitZones', 1, 31],
  ['readTimeoutMs', 1, 86_400_000],
])('raft() accepts %s only from %d to %d', (name, least, most) => {
  const timing = { electionTimeoutMs: 86_400_000, heartbeatIntervalMs: 1 }
  const codeWith = (value: unknown): string | undefined =>
    codeOf(() => raft({ ...timing, [name]: value }))
  expect([least, most].map(codeWith)).toEqual([undefined, undefined])
  const step = name === 'clockDriftMax' ? 0.001 : 1
  for (const value of [least - step, most + step, least + 0.75, String(least), null]) {
    expect(codeWith(value)).toBe('INVALID_OPTIONS')
  }
})

test.each<[string, unknown]>([
  [
    'an election timeout shorter than three default heartbeat intervals',
    { electionTimeoutMs: 299 },
  ],
  [
    'a heartbeat interval above a third of the default election timeout',
    { heartbeatIntervalMs: 334 },
  ],
  ['a checkQuorum that is not a boolean', { checkQuorum: 'false' }],
  ['a misspelled option name', { prevote: false }],
  ['null as the value of zones', { zones: null }],
  ['a zone name that is not a string', { zones: { a: 'x', b: 1 } }],
])('raft() refuses %s', (_name, options) => {
  expect(codeOf(() => raft(options as RaftOptions))).toBe('INVALID_OPTIONS')
})

test('a group keeps its zones when the caller later modifies the zones object', () => {
  const zones = { a: 'x', b: 'x', c: 'y' }
  const consensus = raft({ zones, commitZones: 2 })
  const group = new CoreCluster({ consensus, members: { voters: ['a', 'b', 'c'] } })
  elect(group, 'a')
  zones.b = 'y'
  const call = group.propose('a', encodeUtf8('x'))
  group.stabilize(['a', 'b'])
  expect(group.calls.get(call).state).toBe('open')
  group.stabilize()
  expect(group.calls.get(call).state).toBe('done')
})
