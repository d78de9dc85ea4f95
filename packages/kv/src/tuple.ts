// Tuple keys in a store: their type, their checks and their decoding. `core` has the stored format.
import { QuorateError, decodeUtf8, flatKey } from '@quorate/core'
import { isBytes, parseFlatKey } from '@quorate/core/internal'
import type { Key, KeyPart } from '@quorate/core'

/** A key: a string, bytes, or a tuple such as `['orders', 2025, 'tea']`. */
export type KvKey = Key | readonly KeyPart[]

/**
 * Decodes a tuple key into its parts.
 *
 * A plain string is a tuple of one part.
 *
 * @example
 * ```ts
 * import { keyParts, type KvView } from '@quorate/kv'
 *
 * declare const kv: KvView
 *
 * await kv.put(['scores', 42, 'ada'], 'gold')
 * for await (const entry of kv.scan({ prefix: ['scores'] })) {
 *   console.log(keyParts(entry.key)) // ['scores', 42, 'ada']
 * }
 * ```
 *
 * @param key The `key` of an entry or event.
 * @throws `MALFORMED` if the key is neither a tuple nor a string.
 */
export function keyParts(key: Key): KeyPart[] {
  const parts = parseFlatKey(isBytes(key) ? decodeUtf8(key) : key)
  if (parts !== undefined) return parts
  throw new QuorateError('MALFORMED', 'the key is not a tuple; read it as text or bytes')
}

/** The parts of a key, unless it is plain text or other bytes. */
export function tupleOf(key: Uint8Array): KeyPart[] | undefined {
  if (!key.some((byte) => byte <= 3)) return undefined
  try {
    return keyParts(key)
  } catch {
    return undefined
  }
}

/** Throws for a string that would reach another tuple than that of the string. */
export function checkSinglePart(key: KvKey): void {
  if (typeof key !== 'string' || flatKey([key]) === key) return
  const message =
    'in a view of a tuple, a string key must not contain U+0000 to U+0003; pass [key], or the key of an entry'
  throw new QuorateError('INVALID_ARGUMENT', message)
}

export function isTuple(key: KvKey): key is readonly KeyPart[] {
  return Array.isArray(key)
}
