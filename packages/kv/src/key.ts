// Validates and converts keys, which are ordered as unsigned bytes. Inside a shard, a key is a
// string with one character per byte, which JavaScript compares natively in the same order.
import { QuorateError, decodeUtf8, encodeUtf8, flatPrefix } from '@quorate/core'
import { isBytes } from '@quorate/core/internal'
import type { ByteWriter, Key } from '@quorate/core'
import { kvLimits } from './limits.ts'
import { transientBytes } from './transient-bytes.ts'
import { tupleOf } from './tuple.ts'
import type { RawKey } from '@quorate/runtime/internal'
import type { KvKey } from './tuple.ts'

export type { RawKey }

/** The bytes of a key that a caller gave, checked. */
export function keyBytes(key: Key): Uint8Array {
  if (typeof key !== 'string' && !isBytes(key)) {
    throw new TypeError(`a key must be a string, a Uint8Array or a tuple, got ${typeof key}`)
  }
  // The caller may reuse its buffer as soon as the call has returned.
  const bytes = typeof key === 'string' ? textBytes(key, 'a key') : new Uint8Array(key)
  checkKeyLength(bytes.length)
  return bytes
}

/**
 * The bytes of a prefix or range bound, which may be empty. They are copied, because a scan or
 * watch keeps using them while the caller may reuse its buffer.
 *
 * A long bound is truncated to one byte more than the longest key, which changes no comparison with
 * a key. Without that extra byte, the bound could become equal to a key that sorts before it.
 */
export function boundBytes(key: Key, what: string): Uint8Array {
  if (typeof key !== 'string' && !isBytes(key)) {
    throw new TypeError(`${what} must be a string, a Uint8Array or a tuple, got ${typeof key}`)
  }
  const bytes = typeof key === 'string' ? textBytes(key, what) : key
  // A view of a short array moves it out of the heap, which costs more than the copy.
  return new Uint8Array(
    bytes.length > kvLimits.keyBytesMax ? bytes.subarray(0, kvLimits.keyBytesMax + 1) : bytes,
  )
}

/** The bytes of a key of any length, without a copy. */
export function bytesOfKey(key: Key): Uint8Array {
  return typeof key === 'string' ? textBytes(key, 'a key') : key
}

function textBytes(text: string, what: string): Uint8Array {
  if (text.isWellFormed()) return encodeUtf8(text)
  throw new QuorateError('INVALID_ARGUMENT', `${what} must not hold a lone surrogate`)
}

/** Throws unless a key of that many bytes is allowed. */
export function checkKeyLength(length: number): void {
  if (length === 0) throw new QuorateError('INVALID_ARGUMENT', 'a key must not be empty')
  if (length > kvLimits.keyBytesMax) {
    throw new QuorateError(
      'LIMIT_EXCEEDED',
      `a key must have at most ${kvLimits.keyBytesMax} bytes, got ${length}`,
      { details: { limit: kvLimits.keyBytesMax, size: length } },
    )
  }
}

/**
 * The bytes of a value that a caller gave, checked: a copy, since a call may be encoded again after its
 * keys have moved, when the caller may have reused its buffer.
 */
export function valueBytes(value: Uint8Array | string, limit?: number): Uint8Array {
  if (typeof value === 'string') return checkedValue(textBytes(value, 'a value'), limit)
  if (isBytes(value)) return transientBytes.copy(checkedValue(value, limit))
  throw new TypeError(
    `a value must be a string or a Uint8Array, got ${typeof value}; to store JSON, use a view: kv.at('prefix/', schema) or kv.at('prefix/', jsonCodec())`,
  )
}

/** Returns `bytes`; throws unless a value may have as many. */
export function checkedValue(
  bytes: Uint8Array,
  limit: number = kvLimits.valueBytesMax,
): Uint8Array {
  if (bytes.length <= limit) return bytes
  throw new QuorateError(
    'LIMIT_EXCEEDED',
    `a value must have at most ${limit} bytes, got ${bytes.length}`,
    { details: { limit, size: bytes.length } },
  )
}

/** An argument list for each length of a short key: engines spread an array much faster than bytes. */
const argumentLists = Array.from({ length: 65 }, (_, length) => [...new Uint8Array(length)])

/** One character for each byte. */
export function rawKey(bytes: Uint8Array): RawKey {
  return rawKeyAt(bytes, 0, bytes.length)
}

/** The raw key of a part of a buffer. */
export function rawKeyAt(bytes: Uint8Array, start: number, end: number): RawKey {
  const codes = end - start < argumentLists.length ? argumentLists[end - start] : undefined
  // A key has at most 4,096 bytes, well below what engines allow as arguments.
  if (codes === undefined)
    return String.fromCharCode.apply(null, bytes.subarray(start, end) as unknown as number[])
  for (let at = 0; at < codes.length; at++) codes[at] = bytes[start + at] as number
  return String.fromCharCode.apply(null, codes)
}

/** A prefix or range bound as a raw key, truncated as in {@link boundBytes}. */
export function rawBound(bytes: Uint8Array): RawKey {
  if (bytes.length <= kvLimits.keyBytesMax) return rawKey(bytes)
  return rawKey(bytes.subarray(0, kvLimits.keyBytesMax + 1))
}

export function rawKeyBytes(key: RawKey): Uint8Array {
  const bytes = new Uint8Array(key.length)
  for (let at = 0; at < key.length; at++) bytes[at] = key.charCodeAt(at)
  return bytes
}

/** Appends the length and the bytes of a key. */
export function writeRawKey(writer: ByteWriter, key: RawKey): void {
  writer.varint(key.length)
  for (let at = 0; at < key.length; at++) writer.uint8(key.charCodeAt(at))
}

/**
 * Returns the exclusive upper bound of the keys with a prefix, for the `end` of a scan.
 *
 * @example
 * ```ts
 * import { prefixEnd } from '@quorate/kv'
 *
 * const end = prefixEnd(new TextEncoder().encode('users/'))
 * console.log(new TextDecoder().decode(end)) // users0
 * ```
 *
 * @returns The bound. It is empty, meaning unbounded, if the prefix is empty or has only `0xff`
 * bytes.
 */
export function prefixEnd(prefix: KvKey): Uint8Array {
  const bytes = bytesOfKey(flatPrefix(prefix))
  let length = bytes.length
  while (length > 0 && bytes[length - 1] === 0xff) length--
  // `slice` would not copy a Node `Buffer`, and the next line would change the caller's bytes.
  const end = new Uint8Array(length < bytes.length ? bytes.subarray(0, length) : bytes)
  if (length > 0) end[length - 1] = (end[length - 1] as number) + 1
  return end
}

function isPlainText(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number
    if (byte < 0x20 || byte > 0x7e || byte === 0x22 || byte === 0x5c) return false
  }
  return true
}

/** The text of a key for messages: its UTF-8, its tuple, or its bytes in hexadecimal. */
export function shownKey(bytes: Uint8Array): string {
  // Every write names its key in advance, and most keys need no decoding or escaping.
  if (bytes.length <= 64 && isPlainText(bytes)) return `"${rawKey(bytes)}"`
  const parts = bytes.length <= 128 ? tupleOf(bytes) : undefined
  if (parts !== undefined) return JSON.stringify(parts)
  const head = bytes.length > 64 ? bytes.subarray(0, 64) : bytes
  try {
    return JSON.stringify(decodeUtf8(head))
  } catch {
    return `0x${Array.from(head, (byte) => byte.toString(16).padStart(2, '0')).join('')}`
  }
}
