// How a listener tells a client that its credentials have expired: by a header on status 401, which clients before 0.4.0 ignore.
import type { IncomingMessage } from 'node:http'
import { QuorateError, isQuorateError } from '@quorate/core'
import { printable } from './wire.ts'

const HEADER = 'quorate-expired'
const REASON = 'credential-expired'

/** The header line for an error of `authenticate`; `undefined` unless it reports an expiry. Other errors stay private. */
export function expiryHeader(error: unknown): string | undefined {
  if (!isQuorateError(error, 'UNAUTHORIZED') || error.details['reason'] !== REASON) return undefined
  return `${HEADER}: ${printable(error.message)}\r\n`
}

/** The error for a response that refuses the upgrade. */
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
