// Requests to the host that served the page, and the encoding of keys in them.
import type { Bytes } from '../../src/server/console/view.ts'

/** Without a limit, the page of a frozen host would show its last state as current. */
const READ_MS = 8_000
const WRITE_MS = 600_000
const PROBE_MS = 2_000
const CONNECTIONS_PER_ORIGIN = 6

/** What responses have revealed about the server. */
export const server = { isDemo: false }

/** An error that the server has reported. */
export class ApiError extends Error {
  readonly code: string

  constructor({ code, message }: { code: string; message: string }) {
    super(message.replace(/^./, (first) => first.toUpperCase()))
    this.code = code
  }
}

/** The cluster has users, and the browser has no valid password. */
export class SignInRequired extends ApiError {
  constructor() {
    super({ code: 'UNAUTHORIZED', message: 'Sign in required' })
  }
}

/** The URL of a host's path, below the path at which a proxy serves the page. It omits credentials in the address bar. */
export function urlOf(path: string): string {
  return location.origin + location.pathname.replace(/\/[^/]*$/, '') + path
}

/**
 * After a silent drop, each of the browser's idle connections would cost a later request its whole timeout. Concurrent
 * probes occupy them all, and the browser closes a connection whose probe is aborted.
 */
export function discardDeadConnections(): void {
  const options = { cache: 'no-store', signal: AbortSignal.timeout(PROBE_MS) } as const
  for (let count = 0; count < CONNECTIONS_PER_ORIGIN; count++)
    fetch(urlOf('/livez'), options).catch(() => {})
}

/** A GET, or with a body a POST. */
export async function request<T>(path: string, body?: object): Promise<T> {
  const headers = { 'quorate-console': 'true' }
  const post = body && {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  const signal = AbortSignal.timeout(body ? WRITE_MS : READ_MS)
  const response = await fetch(urlOf(path), { headers, ...post, signal }).catch(
    (cause: unknown) => {
      if (signal.aborted) discardDeadConnections()
      throw new Error(
        `The host did not respond${body ? '; the change may have been applied' : ''}`,
        { cause },
      )
    },
  )
  server.isDemo = response.headers.has('quorate-demo')
  // The sign-in has ended: the browser asks for the password when it loads the page.
  if (response.status === 401 && !response.headers.has('www-authenticate')) location.reload()
  if (response.status === 401) throw new SignInRequired()
  if (response.ok) return (await response.json()) as T
  const { error } = (await response.json().catch(() => ({}))) as { error?: ApiError }
  throw new ApiError(error ?? { code: 'UNAVAILABLE', message: `HTTP status ${response.status}` })
}

/** The bytes themselves. */
export function rawBytes(bytes: Bytes): Uint8Array {
  if (typeof bytes === 'string') return new TextEncoder().encode(bytes)
  return Uint8Array.from(atob(bytes.base64), (character) => character.charCodeAt(0))
}

/** Percent-encodes any bytes for a URL. */
export function inUrl(bytes: Bytes): string {
  return Array.from(rawBytes(bytes), (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('')
}
