// A stored session is its JSON plus its expiry time. The key's TTL alone is not enough, because etcd restarts
// every TTL at an election.
import type { KvEntry } from '@quorate/kv'

/** Session fields common to `express-session` and `@fastify/session`. */
export interface AnySession {
  /** Cookie properties, including the expiry time. */
  readonly cookie: { expires?: Date | string | null | undefined }
}

/** A session that has neither expired nor been destroyed. */
export interface LiveSession<S> {
  readonly session: S
  readonly version: number
  /** In milliseconds since the epoch. */
  readonly expiresAt: number
}

/** The expiry has its own field, because `expires` may be absent, or older than the TTL of a stored session. */
interface SessionRecord {
  readonly cookie: AnySession['cookie'] & { storeExpiresAt?: number }
}

/** The value for a session that expires at `expiresAt`. */
export function encodeSession(session: AnySession, expiresAt: number): string {
  return withCookieFields(session, { storeExpiresAt: expiresAt })
}

/** The JSON of a session without the fields that a renewal changes. */
export function contentOf(session: AnySession): string {
  return withCookieFields(session, { expires: undefined, originalExpires: undefined })
}

/** The session in an entry, with its current expiry time in the cookie. */
export function decodeSession<S extends AnySession>(
  entry: KvEntry | undefined,
): LiveSession<S> | undefined {
  if (entry === undefined || entry.value.length === 0) return undefined
  const session = JSON.parse(entry.text()) as S & SessionRecord
  const { cookie }: SessionRecord = session
  const { storeExpiresAt = Infinity } = cookie
  const now = Date.now()
  if (storeExpiresAt <= now) return undefined
  const expiresAt = Math.min(storeExpiresAt, now + (entry.ttlMs ?? Infinity))
  delete cookie.storeExpiresAt
  if (cookie.expires && expiresAt < Infinity) cookie.expires = new Date(expiresAt)
  return { session, version: entry.version, expiresAt }
}

function withCookieFields(session: AnySession, fields: object): string {
  // The cookies of both libraries have `toJSON`.
  const plain = JSON.parse(JSON.stringify(session)) as AnySession
  return JSON.stringify({ ...plain, cookie: { ...plain.cookie, ...fields } })
}
