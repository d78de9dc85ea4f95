// The keys of requests and queries are found without parsing, and never among their arguments.
import { expect, test } from 'vitest'
import { callKeysOf } from '../../src/program/calls/call-keys.ts'
import { invocationOf } from '../../src/program/calls/session-client.ts'

test.each(['plain', '', 'é"\\\n😀', '\ud800'])(
  'the key %j is found in each kind of call',
  (key) => {
    const members = invocationOf('add', [{ key: 'other' }], key)
    const head = { type: 'call', idempotencyKey: '","key":"other', seq: 7, skips: [5, 6] }
    const calls = [`{"call":"1-2",${members}}`, `${JSON.stringify(head).slice(0, -1)},${members}}`]
    expect(callKeysOf(calls)).toEqual([key, key])
  },
)

test('a call without a key, an import and malformed text have no key', () => {
  const calls = [
    `{${invocationOf('add', [{ key: 'other' }])}}`,
    JSON.stringify({ type: 'write', documents: [{ key: 'other' }] }),
    '{"key":"\\x"}',
    '{"key":"open',
  ]
  expect(callKeysOf(calls)).toEqual([])
})
