// Options are refused when the factory is made, with a code and in words.
import { encodeUtf8, isQuorateError } from '@quorate/core'
import { CoreCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import type { RaftOptions } from '../src/index.ts'
import { raft } from '../src/index.ts'
import { elect } from './scenarios/scenarios.ts'

test.each<[string, RaftOptions]>([
  ['an unknown one', { electionTimeout: 5 } as RaftOptions],
  ['a timeout that is no integer', { electionTimeoutMs: 1.5 }],
  [
    'heartbeats slower than a third of the timeout',
    { electionTimeoutMs: 300, heartbeatIntervalMs: 101 },
  ],
  ['a drift over a half', { clockDriftMax: 0.6 }],
  ['a drift that is no number', { clockDriftMax: Number.NaN }],
  ['a priority over 100', { priority: 101 }],
  ['a flag that is none', { preVote: 1 as unknown as boolean }],
  ['zones that are none', { zones: 'x' as unknown as Record<string, string> }],
  ['zones in a Map', { zones: new Map([['a', 'x']]) as unknown as Record<string, string> }],
  ['a zone of something that is no member', { zones: { 'a b': 'x' } }],
  ['no commit zone', { commitZones: 0 }],
  ['a negative slack', { commitSlack: -1 }],
])('refuses %s', (_what, options) => {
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

test('takes undefined for the default', () => {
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
])('takes %s from %d to %d', (name, least, most) => {
  const timing = { electionTimeoutMs: 86_400_000, heartbeatIntervalMs: 1 }
  const codeWith = (value: unknown): string | undefined =>
    codeOf(() => raft({ ...timing, [name]: value }))
  expect([least, most].map(codeWith)).toEqual([undefined, undefined])
  const step = name === 'clockDriftMax' ? 0.001 : 1
  for (const value of [least - step, most + step, least + 0.75, String(least), null]) {
    expect(codeWith(value)).toBe('INVALID_OPTIONS')
  }
})

test.each([
  { electionTimeoutMs: 299 },
  { heartbeatIntervalMs: 334 },
  { checkQuorum: 'false' },
  { prevote: false },
  { zones: null },
  { zones: { a: 'x', b: 1 } },
])('refuses %j beside the defaults', (options) => {
  expect(codeOf(() => raft(options as RaftOptions))).toBe('INVALID_OPTIONS')
})

test('a group keeps its zones when the caller changes the object', () => {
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
