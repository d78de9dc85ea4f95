// Tuple keys (ADR 90). A tuple is stored as text: its parts, joined by a separator that sorts before every character of a
// part. A tuple of one ordinary string is therefore that string, and a view of a tuple accepts plain strings as keys.
import type { Key } from './partitioner.ts'

/**
 * One part of a tuple key.
 *
 * Numbers sort by value, and before strings other than the empty string. Strings sort by code
 * point.
 */
export type KeyPart = string | number

// These characters are part of the stored format.
const SEPARATOR = '\u0001'
/** Precedes the 16 hexadecimal digits of a number. */
const NUMBER = '\u0002'
/** Precedes the digit of a character up to U+0003 in a string. */
const ESCAPE = '\u0003'
// oxlint-disable no-control-regex
const RESERVED = /[\u0000-\u0003]/g
const ESCAPED = /\u0003([0-3])/g
const NUMBER_PART = /^\u0002[0-9a-f]{16}$/
// oxlint-enable no-control-regex

const SIGN = 0x8000_0000_0000_0000n
const ALL_BITS = 0xffff_ffff_ffff_ffffn
const bits = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(8))

/**
 * Returns the string that a tuple key is stored as, and any other key unchanged.
 *
 * @throws `TypeError` if a part is neither a string nor a number.
 */
export function flatKey<K extends Key | readonly KeyPart[] | undefined>(
  key: K,
): Exclude<K, readonly KeyPart[]> | string {
  return Array.isArray(key)
    ? Array.from(key, encodePart).join(SEPARATOR)
    : (key as Exclude<K, readonly KeyPart[]>)
}

/** As {@link flatKey}, for a prefix. A tuple selects the longer tuples that begin with its whole parts. */
export function flatPrefix<K extends Key | readonly KeyPart[] | undefined>(
  prefix: K,
): Exclude<K, readonly KeyPart[]> | string {
  return Array.isArray(prefix)
    ? flatKey([...(prefix as KeyPart[]), ''])
    : (prefix as Exclude<K, readonly KeyPart[]>)
}

/** The inverse of {@link flatKey}; `undefined` if no tuple is stored as this string. */
export function parseFlatKey(text: string): KeyPart[] | undefined {
  const parts = text.split(SEPARATOR).map(decodePart)
  return !parts.includes(Number.NaN) && flatKey(parts) === text ? parts : undefined
}

function encodePart(part: unknown): string {
  if (typeof part === 'string') return part.replace(RESERVED, (one) => ESCAPE + one.charCodeAt(0))
  if (typeof part !== 'number' || Number.isNaN(part)) {
    const got = typeof part === 'number' || part === null ? String(part) : typeof part
    throw new TypeError(`a part of a tuple key must be a string or a number, got ${got}`)
  }
  // The sum turns -0 into 0. With the sign flipped, and all bits of a negative number, IEEE 754 sorts as unsigned integers.
  bits.setFloat64(0, part + 0)
  const ordered = bits.getBigUint64(0) ^ (part < 0 ? ALL_BITS : SIGN)
  return NUMBER + ordered.toString(16).padStart(16, '0')
}

function decodePart(text: string): KeyPart {
  if (!NUMBER_PART.test(text))
    return text.replace(ESCAPED, (_, digit: string) => String.fromCharCode(Number(digit)))
  const ordered = BigInt(`0x${text.slice(1)}`)
  bits.setBigUint64(0, ordered ^ (ordered < SIGN ? ALL_BITS : SIGN))
  return bits.getFloat64(0)
}
