// The keys of table rows: strings in their own order, and times followed by a string.
import { sortable } from '../../disk/key-encoding.ts'
import type { RawKey } from '../../disk/key-range.ts'

const NOT_ASCII = /[\u0080-\uffff]/g
const ENCODED_UNIT = /[\x80-\xff]{3}/g

/** Encodes a string as bytes that sort in the same order. Unlike UTF-8, the encoding preserves lone surrogates. */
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

/** The key of a row under a one-letter prefix, in the order of time. The time is rounded up to a millisecond. */
export function timedKey(letter: string, atMs: number, id: string): RawKey {
  const whole = Math.min(Math.max(0, Math.ceil(atMs)), Number.MAX_SAFE_INTEGER)
  return `${letter}${sortable(whole)}/${rawOf(id)}`
}

/** The time of a {@link timedKey}; 0 for its bare prefix, and `Infinity` for `undefined`, which follows all keys. */
export function timeOf(key: RawKey | undefined): number {
  return key === undefined ? Infinity : Number.parseInt(key.slice(2, key.indexOf('/')), 36) || 0
}

/** The string after the first slash of a row's key. */
export function idOf(key: RawKey): string {
  return textOf(key.slice(key.indexOf('/') + 1))
}

/** The earlier of two keys, where `undefined` follows all keys. */
export function earlier(a: RawKey | undefined, b: RawKey | undefined): RawKey | undefined {
  return a === undefined || (b !== undefined && b < a) ? b : a
}
