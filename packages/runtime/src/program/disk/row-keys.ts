// Encodes the keys of database rows, so that the encoded keys sort in the same order as the values
// that they encode. A key encodes either a string, or a time followed by a string.
import { sortable } from '../../disk/key-encoding.ts'
import type { RawKey } from '../../disk/key-range.ts'

const NOT_ASCII = /[\u0080-\uffff]/g
const ENCODED_UNIT = /[\x80-\xff]{3}/g

/**
 * Encodes a string as bytes, so that encoded strings sort in the same order as the original
 * strings. Unlike UTF-8, the encoding preserves lone surrogates.
 */
export function rawOf(text: string): RawKey {
  return text.replace(NOT_ASCII, (unit) => {
    const code = unit.charCodeAt(0)
    return String.fromCharCode(0x80 | (code >> 12), 0x80 | ((code >> 6) & 63), 0x80 | (code & 63))
  })
}

/** The inverse of {@link rawOf}. */
export function textOf(raw: RawKey): string {
  return raw.replace(ENCODED_UNIT, (bytes) => {
    const at = (index: number): number => bytes.charCodeAt(index) & 63
    return String.fromCharCode((at(0) << 12) | (at(1) << 6) | at(2))
  })
}

/**
 * Returns a key that sorts by time: a one-letter prefix, the time, a slash and `id`. The time is
 * rounded up to a whole millisecond.
 */
export function timedKey(letter: string, atMs: number, id: string): RawKey {
  const whole = Math.min(Math.max(0, Math.ceil(atMs)), Number.MAX_SAFE_INTEGER)
  return `${letter}${sortable(whole)}/${rawOf(id)}`
}

/**
 * Returns the time in a {@link timedKey}. Returns 0 for a key that is only the prefix, and
 * `Infinity` for `undefined`, which stands for the end of all keys.
 */
export function timeOf(key: RawKey | undefined): number {
  return key === undefined ? Infinity : Number.parseInt(key.slice(2, key.indexOf('/')), 36) || 0
}

/** Returns the `id` in a {@link timedKey}. */
export function idOf(key: RawKey): string {
  return textOf(key.slice(key.indexOf('/') + 1))
}

/** Returns the key that sorts first. `undefined` sorts after all keys. */
export function earlier(a: RawKey | undefined, b: RawKey | undefined): RawKey | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a
}
