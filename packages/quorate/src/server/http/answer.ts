// Answers of the HTTP side: errors with the codes of the store, and headers under which a browser takes
// nothing that was stored for a page of this host.
import type { ServerResponse } from 'node:http'
import { isQuorateError } from '@quorate/core'
import { isQuotaExceeded } from '@quorate/kv'
import { CommandEnd } from '../../process/exit-codes.ts'
import { isExpiry } from '../permissions/expired.ts'
import { isCrossOrigin } from '../auth/page-credentials.ts'

/** The headers of every answer. */
export const HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; style-src 'self' 'unsafe-inline'; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cache-control': 'no-store',
}

/** A map, because the function of a custom store can throw any code, such as `constructor`. */
const STATUSES: ReadonlyMap<string, number> = new Map(
  Object.entries({
    INVALID_ARGUMENT: 400,
    CROSS_SHARD: 400,
    UNAUTHORIZED: 403,
    NOT_FOUND: 404,
    CONFLICT: 409,
    INVALID_OPTIONS: 409,
    COMPACTED: 410,
    PRECONDITION_FAILED: 412,
    LIMIT_EXCEEDED: 413,
    OUTCOME_UNKNOWN: 504,
    SESSION_EXPIRED: 504,
    FAILED: 500,
  }),
)

/** Sends a JSON document. */
export function sendJson(
  response: ServerResponse,
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): void {
  send(response, status, 'application/json', Buffer.from(JSON.stringify(value)), headers)
}

/** Sends a body with its length, so that clients know where it ends. */
export function send(
  response: ServerResponse,
  status: number,
  type: string,
  body: Uint8Array,
  headers: Readonly<Record<string, string>> = {},
): void {
  const own = { 'content-type': type, 'content-length': body.length }
  response.writeHead(status, { ...HEADERS, ...headers, ...own }).end(body)
}

/** Sends an error by its code, or ends the connection if that is impossible. As the last handler of a request, it never throws. */
export function sendError(response: ServerResponse, error: unknown): void {
  try {
    if (response.headersSent || response.destroyed) response.destroy()
    else sendByCode(response, error)
  } catch {
    response.destroy()
  }
}

function sendByCode(response: ServerResponse, error: unknown): void {
  const { code, message } = describe(error)
  if (isExpiry(error) && error.details['credential'] === 'token')
    return sendSignIn(response, message)
  if (isQuorateError(error, 'INVALID_ARGUMENT') && 'encoding' in error.details)
    return sendJson(
      response,
      415,
      { error: { code, message } },
      { 'accept-encoding': 'gzip, identity' },
    )
  sendJson(response, statusOf(error), { error: { code, message } })
}

/** The HTTP status for the code of an error. */
export function statusOf(error: unknown): number {
  const { code, retryable } = describe(error)
  if (isQuotaExceeded(error)) return 507
  return retryable && code === 'LIMIT_EXCEEDED' ? 503 : (STATUSES.get(code) ?? 503)
}

/** Browsers ask for a name and password then, and send them from there on. */
export function sendSignIn(
  response: ServerResponse,
  message = 'this cluster has users: sign in with a name and password, or a token',
): void {
  // After a Basic challenge, a browser holds the console's request for a password prompt until it times out.
  const isConsole = response.req.headers['quorate-console'] !== undefined
  const mayPrompt = !isConsole && !isCrossOrigin(response.req)
  const challenge = mayPrompt ? 'Basic realm="quorate", charset="UTF-8"' : 'Bearer realm="quorate"'
  const headers = { 'www-authenticate': challenge }
  sendJson(response, 401, { error: { code: 'UNAUTHORIZED', message } }, headers)
}

/** An error as clients see it. */
export function describe(error: unknown): { code: string; message: string; retryable: boolean } {
  const { message = 'an unexpected error occurred' } = Object(error) as Partial<Error>
  if (isQuorateError(error)) return { code: error.code, message, retryable: error.retryable }
  // The words of a malformed transaction are those of the command.
  if (error instanceof CommandEnd) return { code: 'INVALID_ARGUMENT', message, retryable: false }
  return { code: 'FAILED', message, retryable: false }
}
