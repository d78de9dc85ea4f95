// An empty replica must not base its decision on a report that it does not understand.
import { encodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import { decodeReports } from '../../src/bootstrap/reports.ts'

const from = { host: 'a', disk: 'disk', run: 'run' }
const valid = { from, reports: [{ state: 'begun', counted: [from], laterField: 1 }] }
const decode = (response: object) => decodeReports(encodeUtf8(JSON.stringify(response)), 1)

test('a report may have fields of a later release', () => {
  expect(decode(valid)).toEqual(valid)
})

test.each([
  { reports: [{}] },
  { reports: [{ state: 'other' }] },
  { reports: [{ state: 'begun', counted: [{ host: 'a' }] }] },
  { from: null },
  { from: { ...from, host: '' } },
  { from: { ...from, run: 1 } },
])('a response with %j is malformed', (change) => {
  expect(() => decode({ ...valid, ...change })).toThrow('one valid report')
})
