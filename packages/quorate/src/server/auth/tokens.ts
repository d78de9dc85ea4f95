// Tokens: random secrets for machines. They are too long to be guessed, so a plain hash is enough, and comparing one
// costs next to nothing.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { KvToken } from '@quorate/kv'

const PREFIX = 'qt'
const ID_BYTES = 9
const SECRET_BYTES = 32
const FORM = /^qt\.([A-Za-z0-9_-]{12})\.([A-Za-z0-9_-]{43})$/

/** A new token: its text, which is shown once, and what is stored. */
export function newToken(lifetimeMs: number): { readonly text: string; readonly token: KvToken } {
  // `token revoke` would take an id that begins with a hyphen for an option.
  const id = randomBytes(ID_BYTES).toString('base64url').replace(/^-/, '_')
  const secret = randomBytes(SECRET_BYTES).toString('base64url')
  const createdMs = Date.now()
  const token = { id, hash: digest(secret), createdMs, expiresMs: createdMs + lifetimeMs }
  return { text: [PREFIX, id, secret].join('.'), token }
}

/** The parts of the text of a token; `undefined`: it is none. */
export function tokenParts(
  text: string,
): { readonly id: string; readonly secret: string } | undefined {
  const [, id, secret] = FORM.exec(text) ?? []
  return id === undefined || secret === undefined ? undefined : { id, secret }
}

/** Whether a secret is the one of a token. */
export function isTokenSecret(secret: string, { hash }: Pick<KvToken, 'hash'>): boolean {
  return isSame(digest(secret), hash)
}

/** Compares two texts in a time that does not show how they differ. */
export function isSame(a: string, b: string): boolean {
  const [first, second] = [a, b].map((text) => createHash('sha256').update(text).digest())
  return timingSafeEqual(first as Buffer, second as Buffer)
}

function digest(secret: string): string {
  return createHash('sha256').update(secret).digest('base64url')
}
