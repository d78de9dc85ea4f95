// What a host prints if it was given no logger.
import { format } from 'node:util'
import { QuorateError } from '@quorate/core'
import { beforeEach, expect, test, vi } from 'vitest'
import { defaultLogger } from '../../src/health/default-logger.ts'

let printed: string[] = []
beforeEach(() => {
  printed = []
  const spy = vi
    .spyOn(console, 'error')
    .mockImplementation((...all) => printed.push(format(...all)))
  return () => spy.mockRestore()
})

test('the default logger prints errors and alarms, but no other warnings', () => {
  const logger = defaultLogger('a', { now: () => 0, wallNow: () => 0 })
  logger.info({}, 'started')
  logger.warn({}, 'slow request')
  logger.warn({ alarm: 'disk' }, 'nearly full')
  logger.error({ group: 'g' }, 'stopped')
  expect(printed).toEqual([
    'quorate: host a: nearly full {"alarm":"disk","time":"1970-01-01T00:00:00.000Z"}',
    'quorate: host a: stopped {"group":"g"}',
  ])
})

test('the default logger limits repeats of a message, and counts the suppressed lines', () => {
  let now = 0
  const logger = defaultLogger('a', { now: () => now, wallNow: () => 0 })
  for (let group = 0; group < 1_000; group++) logger.error({ group }, 'stopped')
  expect(printed).toHaveLength(5)
  logger.error({}, 'another error')
  expect(printed.at(-1)).toContain('another error {"suppressed":995}')
  now = 10_000
  logger.error({}, 'stopped')
  expect(printed).toHaveLength(7)
})

test('the default logger escapes control characters in messages, errors and causes, and keeps stacks', () => {
  const text = 'key \u001b[2J\nforged %s'
  const error = new QuorateError('STATE_MACHINE_FAILED', 'failed', { cause: new Error(text) })
  defaultLogger('a', { now: () => 0, wallNow: () => 0 }).error({ error, key: text }, text)
  expect(printed[0]).not.toContain('\u001b')
  expect(printed[0]).not.toMatch(/^\s*forged/m)
  expect(printed[0]).toMatch(/QuorateError.*STATE_MACHINE_FAILED.*default-logger\.test.*cause/)
})

test('an entry is one line with valid JSON, whatever its fields hold', () => {
  const circular: Record<string, unknown> = {}
  circular['self'] = circular
  const error = new AggregateError([new TypeError('first')], 'two\nlines')
  const fields = { error, circular, index: 7n, ms: Infinity, peers: new Set(['b']) }
  defaultLogger('a', { now: () => 0, wallNow: () => 0 }).error(fields, 'failed')
  const [, json = ''] = /^quorate: host a: failed (.*)$/.exec(printed[0] ?? '') ?? []
  expect(JSON.parse(json)).toMatchObject({
    error: { message: 'two\nlines', errors: [{ name: 'TypeError', message: 'first' }] },
    index: '7',
    ms: 'Infinity',
    peers: ['b'],
  })
})

test('the default logger escapes direction overrides in fields, also in nested ones', () => {
  const text = 'a\u202eb'
  defaultLogger('a', { now: () => 0, wallNow: () => 0 }).error(
    { key: text, peers: [{ id: text }] },
    'failed',
  )
  expect(printed[0]).not.toContain('\u202e')
  expect(printed[0]?.match(/a\\+u202eb/g)).toHaveLength(2)
})
