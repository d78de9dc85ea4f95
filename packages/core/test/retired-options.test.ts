// A retired option accepts only the value that describes the one remaining behaviour.
import { expect, test } from 'vitest'
import { rejectUnknownOptions } from '../src/options.ts'

const KNOWN = ['strictHelpers', 'bootstrapQuorum']

test('a retired option is still accepted if its value matches the current behaviour', () => {
  rejectUnknownOptions({ strictHelpers: true, bootstrapQuorum: 'all' }, KNOWN, 'open')
  rejectUnknownOptions({ strictHelpers: undefined }, KNOWN, 'open')
  expect(() => rejectUnknownOptions({ strictErrors: true }, KNOWN, 'open')).toThrow(
    'unknown option "strictErrors"',
  )
})

test.each([
  [
    'strictHelpers is false',
    { strictHelpers: false },
    'got false; remove it, and await every helper',
  ],
  ['strictHelpers is a string', { strictHelpers: 'true' }, 'got "true"; remove it'],
  ['bootstrapQuorum is "majority"', { bootstrapQuorum: 'majority' }, 'start all initial members'],
  ['bootstrapDelayMs is set', { bootstrapDelayMs: 0 }, 'start all initial members'],
])('options are refused with upgrade instructions if the retired option %s', (_, options, step) => {
  expect(() => rejectUnknownOptions(options, KNOWN, 'open')).toThrow(
    expect.objectContaining({ code: 'INVALID_OPTIONS', message: expect.stringContaining(step) }),
  )
})
