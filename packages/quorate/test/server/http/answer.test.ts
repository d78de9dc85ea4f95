// The status of an error says whether a write may have been applied: clients repeat those with 503.
import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import { sendError } from '../../../src/server/http/answer.ts'

test.each([
  ['OUTCOME_UNKNOWN', 504],
  ['SESSION_EXPIRED', 504],
  ['TIMEOUT', 503],
  ['constructor' as never, 503],
] as const)('%s has the status %i', (code, status) => {
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  sendError(response, new QuorateError(code, 'in a test'))
  expect(response.statusCode).toBe(status)
})

test('an error that cannot be sent ends only its connection', () => {
  const response = new ServerResponse(new IncomingMessage(new Socket()))
  sendError(response, { message: 1n })
  expect(response.destroyed).toBe(true)
})
