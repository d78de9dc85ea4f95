// A retired option accepts only the value that describes the one remaining behaviour.
import { expect, test } from 'vitest'
import { rejectUnknownOptions } from '../src/options.ts'

const KNOWN = ['strictHelpers', 'bootstrapQuorum']

test('a retired option accepts its safe value only in a call that lists the option', () => {
  rejectUnknownOptions({ strictHelpers: true, bootstrapQuorum: 'all' }, KNOWN, 'open')
  rejectUnknownOptions({ strictHelpers: undefined }, KNOWN, 'open')
  expect(() => rejectUnknownOptions({ strictErrors: true }, KNOWN, 'open')).toThrow(
    'unknown option "strictErrors"',
  )
})

test.each([
  [{ strictHelpers: false }, 'got false; remove it, and await every helper'],
  [{ strictHelpers: 'true' }, 'got "true"; remove it'],
  [{ bootstrapQuorum: 'majority' }, 'start all initial members'],
  [{ bootstrapDelayMs: 0 }, 'start all initial members'],
])('%o is refused with the upgrade step', (options, step) => {
  expect(() => rejectUnknownOptions(options, KNOWN, 'open')).toThrow(
    expect.objectContaining({ code: 'INVALID_OPTIONS', message: expect.stringContaining(step) }),
  )
})
