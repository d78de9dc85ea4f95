// Lets a listener tell a client that the client's credentials have expired. The listener adds a
// header to its 401 response. Clients before release 0.4.0 ignore the header.
import type { IncomingMessage } from 'node:http'
import { QuorateError, isQuorateError } from '@quorate/core'
import { printable } from './wire.ts'

const HEADER = 'quorate-expired'
const REASON = 'credential-expired'

/**
 * Takes an error that the listener's `authenticate` function has thrown. If the error says that the
 * credentials have expired, returns the HTTP header line to send. Returns `undefined` for any other
 * error, because the messages of other errors must not be revealed to the client.
 */
export function expiryHeader(error: unknown): string | undefined {
  if (!isQuorateError(error, 'UNAUTHORIZED') || error.details['reason'] !== REASON) return undefined
  return `${HEADER}: ${printable(error.message)}\r\n`
}

/** Builds the client's error from an HTTP response that refused the WebSocket upgrade. */
export function refusalOf(
  address: string,
  { statusCode: status, headers }: IncomingMessage,
): QuorateError {
  const code = status === 401 || status === 403 ? 'UNAUTHORIZED' : 'UNAVAILABLE'
  const message = `${address} answered with status ${status}`
  const expiry = headers[HEADER]
  return typeof expiry === 'string'
    ? new QuorateError(code, `${message}: ${printable(expiry)}`, {
        details: { status, reason: REASON },
      })
    : new QuorateError(code, message, { details: { status } })
}
