// Keys as printable ASCII, in ascending or descending order. Database keys are strings, and `getSync` of
// classic-level 3.0 can truncate a key at a multi-byte character.
import type { KeyRange, RawKey } from './key-range.ts'

/** Encoded keys consist of the characters 0x22 to 0x7d. Subtraction from this sum reverses their order. */
const MIRROR_SUM = 0x22 + 0x7d
const UNSAFE = /[^#-|]/g
const IS_SAFE = /^[#-|]*$/
/** The arguments of a call must fit on the stack. */
const ARGUMENTS_MAX = 8_192

/** An order in which keys are stored. */
export interface KeyOrder {
  /** The database key of a key. */
  encode(key: RawKey): string
  /** The inverse of `encode`. */
  decode(encoded: string): RawKey
  /** The database keys of a range. */
  bounds(range: KeyRange): readonly [gte: string, lt: string]
}

/** Keys under a prefix, in ascending order. */
export function ascending(prefix: string): KeyOrder {
  const encode = (key: RawKey): string => prefix + escaped(key)
  return {
    encode,
    decode: (encoded) => unescaped(encoded.slice(prefix.length)),
    bounds: ({ start, end }) => [encode(start), end === undefined ? `${prefix}~` : encode(end)],
  }
}

/** Keys under a prefix, in descending order. */
export function descending(prefix: string): KeyOrder {
  // The terminator puts a key after all keys that begin with it.
  const encode = (key: RawKey): string => `${prefix}${mirrored(escaped(key))}~`
  return {
    encode,
    decode: (encoded) => unescaped(mirrored(encoded.slice(prefix.length, -1))),
    bounds: ({ start, end }) => [
      end === undefined ? prefix : `${encode(end)}~`,
      `${encode(start)}~`,
    ],
  }
}

/** Whether two database keys are the ascending and the descending form of one key, after prefixes of this length. */
export function areMirrors(name: string, mirror: string, prefixLength: number): boolean {
  if (mirror.length !== name.length + 1) return false
  for (let at = prefixLength; at < name.length; at++)
    if (name.charCodeAt(at) + mirror.charCodeAt(at) !== MIRROR_SUM) return false
  return true
}

/** A number as a short string that sorts like the number, and after every hexadecimal digit. */
export function sortable(number: number): string {
  const digits = number.toString(36)
  return (15 + digits.length).toString(36) + digits
}

function escaped(key: RawKey): string {
  return IS_SAFE.test(key) ? key : key.replace(UNSAFE, escapeByte)
}

function escapeByte(byte: string): string {
  return (byte < '#' ? '"' : '}') + byte.charCodeAt(0).toString(16).padStart(2, '0')
}

/** The result is a flat string, since engines compare slices of other strings slowly. */
function unescaped(text: string): RawKey {
  const codes: number[] = []
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    const isEscape = (code === 0x22 || code === 0x7d) && at + 2 < text.length
    codes.push(isEscape ? Number.parseInt(text.slice(at + 1, at + 3), 16) : code)
    if (isEscape) at += 2
  }
  return textOf(codes)
}

function mirrored(text: string): string {
  const codes: number[] = []
  for (let at = 0; at < text.length; at++) codes.push(MIRROR_SUM - text.charCodeAt(at))
  return textOf(codes)
}

function textOf(codes: number[]): string {
  if (codes.length <= ARGUMENTS_MAX) return String.fromCharCode.apply(null, codes)
  let text = ''
  for (let at = 0; at < codes.length; at += ARGUMENTS_MAX)
    text += textOf(codes.slice(at, at + ARGUMENTS_MAX))
  return text
}
