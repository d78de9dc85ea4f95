// Lets a listener tell a client why it was refused: its credentials have expired, or the port has none
// to check. The listener adds a header to its response.
import type { IncomingMessage } from 'node:http'
import { QuorateError, isQuorateError } from '@quorate/core'
import { NO_CREDENTIALS } from './credentials.ts'
import { printable } from './wire.ts'

/** The header for each `details.reason` whose message a client may see. */
const HEADERS: ReadonlyMap<unknown, string> = new Map([
  ['credential-expired', 'quorate-expired'],
  [NO_CREDENTIALS, 'quorate-no-credentials'],
])

/**
 * Returns the HTTP header line that gives a client the message of an error. Returns `undefined` for
 * an error with any other reason, because its message must not be revealed to the client.
 */
export function refusalHeader(error: unknown): string | undefined {
  if (!isQuorateError(error)) return undefined
  const header = HEADERS.get(error.details['reason'])
  return header && `${header}: ${printable(error.message)}\r\n`
}

/** Builds the client's error from an HTTP response that refused the WebSocket upgrade. */
export function refusalOf(
  address: string,
  { statusCode: status, headers }: IncomingMessage,
): QuorateError {
  const code = status === 401 || status === 403 ? 'UNAUTHORIZED' : 'UNAVAILABLE'
  const message = `${address} answered with status ${status}`
  for (const [reason, header] of HEADERS) {
    const cause = headers[header]
    if (typeof cause !== 'string') continue
    const details = { status, reason }
    return new QuorateError(code, `${message}: ${printable(cause)}`, { details })
  }
  return new QuorateError(code, message, { details: { status } })
}
