// Reading and writing of bytes: little-endian fixed fields and LEB128 varints of up to 53 bits,
// with every length checked against what is there before anything is allocated.
import { assert } from './assert.ts'
import { QuorateError } from './errors.ts'

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const SPLIT = 0x100000000
/** Varints of up to four bytes need only integer arithmetic. */
const SMALL_MAX = 0xfffffff
/** Up to this length, a loop copies faster than a call into the engine. */
const LOOP_BYTES_MAX = 24

/**
 * Writes binary values to a growing buffer.
 *
 * Call {@link ByteWriter.reset} to reuse the writer.
 *
 * @example
 * ```ts
 * import { ByteWriter } from '@quorate/core'
 *
 * const writer = new ByteWriter()
 * writer.text('tea')
 * writer.varint(300)
 * const bytes = writer.finish()
 * ```
 */
export class ByteWriter {
  #bytes: Uint8Array
  #length = 0

  /**
   * Creates an empty writer.
   *
   * @param capacity Initial buffer size in bytes.
   */
  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity)
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length
  }

  /** Discards the written bytes and keeps the buffer. */
  reset(): void {
    this.#length = 0
  }

  /** Makes room for `count` more bytes and returns where they start. */
  #grow(count: number): number {
    const start = this.#length
    const needed = start + count
    if (needed > this.#bytes.length) this.#enlarge(needed)
    this.#length = needed
    return start
  }

  #enlarge(needed: number): void {
    const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2))
    larger.set(this.view())
    this.#bytes = larger
  }

  /** Writes an integer from 0 to 255 as one byte. */
  uint8(value: number): void {
    const at = this.#grow(1)
    this.#bytes[at] = value
  }

  /** Writes an integer from 0 to 2^32 − 1 as four bytes, little-endian. */
  uint32(value: number): void {
    this.setUint32(this.#grow(4), value)
  }

  /** Overwrites four previously written bytes at offset `at`, little-endian. */
  setUint32(at: number, value: number): void {
    assert(at + 4 <= this.#length, 'overwrites only what was written')
    this.#bytes[at] = value
    this.#bytes[at + 1] = value >>> 8
    this.#bytes[at + 2] = value >>> 16
    this.#bytes[at + 3] = value >>> 24
  }

  /** Writes an integer from 0 to 2^53 − 1 as eight bytes, little-endian. */
  uint53(value: number): void {
    checkUint53(value)
    this.uint32(value % SPLIT)
    this.uint32(Math.floor(value / SPLIT))
  }

  /** Writes an integer from 0 to 2^53 − 1 as a LEB128 varint of one to eight bytes. */
  varint(value: number): void {
    if (value !== (value & SMALL_MAX)) return this.#largeVarint(value)
    let at = this.#grow(value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : 4)
    const bytes = this.#bytes
    let rest = value
    for (; rest >= 0x80; rest >>= 7) bytes[at++] = rest | 0x80
    bytes[at] = rest
  }

  #largeVarint(value: number): void {
    checkUint53(value)
    let rest = value
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.uint8((rest & 0x7f) | 0x80)
    this.uint8(rest)
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    const at = this.#grow(bytes.length)
    const target = this.#bytes
    if (bytes.length > LOOP_BYTES_MAX) target.set(bytes, at)
    else for (let from = 0; from < bytes.length; from++) target[at + from] = bytes[from] as number
  }

  /** Writes bytes with a varint length prefix. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length)
    this.raw(bytes)
  }

  /** Writes a well-formed string as UTF-8, prefixed with its byte length as a varint. */
  text(text: string): void {
    // Ids and most keys are short ASCII: written without the encoder.
    if (text.length < 64 && isAscii(text)) {
      const at = this.#grow(1 + text.length)
      this.#bytes[at] = text.length
      for (let i = 0; i < text.length; i++) this.#bytes[at + 1 + i] = text.charCodeAt(i)
      return
    }
    this.bytes(encoder.encode(text))
  }

  /** Returns a copy of the written bytes. */
  finish(): Uint8Array {
    if (this.#length > LOOP_BYTES_MAX) return this.#bytes.slice(0, this.#length)
    const copy = new Uint8Array(this.#length)
    for (let at = 0; at < copy.length; at++) copy[at] = this.#bytes[at] as number
    return copy
  }

  /** Returns a view of the written bytes, valid until the next write or reset. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length)
  }
}

/**
 * Reads binary values from a buffer in order.
 *
 * Every method throws `MALFORMED` if the input is truncated or invalid.
 *
 * @example
 * ```ts
 * import { ByteReader } from '@quorate/core'
 *
 * declare const bytes: Uint8Array
 * const reader = new ByteReader(bytes)
 * const order = { item: reader.text(), count: reader.varint() }
 * reader.end()
 * ```
 */
export class ByteReader {
  readonly #bytes: Uint8Array
  #at = 0

  /** Creates a reader at the start of `bytes`. */
  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** Bytes read so far. */
  get offset(): number {
    return this.#at
  }

  /** Bytes not read yet. */
  get remaining(): number {
    return this.#bytes.length - this.#at
  }

  #take(count: number): number {
    const start = this.#at
    if (count > this.#bytes.length - start) throw tooShort(count, this.remaining)
    this.#at = start + count
    return start
  }

  /** Reads one byte. */
  uint8(): number {
    return this.#bytes[this.#take(1)] as number
  }

  /** Reads a four-byte unsigned integer, little-endian. */
  uint32(): number {
    const at = this.#take(4)
    const bytes = this.#bytes
    return (
      ((bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24)) >>>
      0
    )
  }

  /** Reads an eight-byte unsigned integer of at most 2^53 − 1, little-endian. */
  uint53(): number {
    const low = this.uint32()
    const high = this.uint32()
    if (high > 0x1fffff) throw malformed('an integer over 2^53 - 1')
    return high * SPLIT + low
  }

  /** Reads a LEB128 varint of at most 2^53 − 1, which must be in its shortest form. */
  varint(): number {
    const bytes = this.#bytes
    let value = 0
    for (let at = this.#at, shift = 0; at < bytes.length && shift < 28; shift += 7) {
      const byte = bytes[at++] as number
      value |= (byte & 0x7f) << shift
      if (byte >= 0x80) continue
      if (byte === 0 && shift > 0) break
      this.#at = at
      return value
    }
    return this.#largeVarint()
  }

  /** Reads a varint of any size, and reports what is wrong with one. */
  #largeVarint(): number {
    let value = 0
    let scale = 1
    for (let count = 0; count < 8; count++) {
      const byte = this.uint8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (byte === 0 && count > 0) throw malformed('a varint that is not in its shortest form')
        if (value > Number.MAX_SAFE_INTEGER) break
        return value
      }
      scale *= 0x80
    }
    throw malformed('a varint over 2^53 - 1')
  }

  /**
   * Reads an item count as a varint and validates it, so that a hostile count causes no allocation.
   *
   * @throws `MALFORMED` if the remaining bytes cannot hold that many items of `itemBytesMin` bytes.
   */
  count(itemBytesMin: number): number {
    const count = this.varint()
    if (count * itemBytesMin > this.remaining) throw malformed(`${count} items cannot follow`)
    return count
  }

  /** Reads `count` bytes as a view of the buffer, without copying. */
  raw(count: number): Uint8Array {
    const at = this.#take(count)
    return this.#bytes.subarray(at, at + count)
  }

  /** Reads bytes with a varint length prefix as a view of the buffer, without copying. */
  bytes(): Uint8Array {
    return this.raw(this.varint())
  }

  /** Reads a well-formed UTF-8 string with a varint length prefix. */
  text(): string {
    const length = this.varint()
    const at = this.#take(length)
    return shortAscii(this.#bytes, at, length) ?? decodeUtf8(this.#bytes.subarray(at, at + length))
  }

  /** Throws `MALFORMED` if unread bytes remain. */
  end(): void {
    if (this.remaining > 0) throw malformed(`${this.remaining} bytes too many`)
  }
}

/**
 * Returns whether a value is a `Uint8Array`.
 *
 * Unlike `instanceof`, this function accepts arrays from other realms, such as test environments
 * and `vm` contexts.
 */
export function isBytes(value: unknown): value is Uint8Array {
  if (value instanceof Uint8Array) return true
  return (
    ArrayBuffer.isView(value) && Object.prototype.toString.call(value) === '[object Uint8Array]'
  )
}

/**
 * Encodes a string as UTF-8.
 *
 * Lone surrogates become U+FFFD, so check keys with `isWellFormed` first.
 *
 * @example
 * ```ts
 * import { encodeUtf8 } from '@quorate/core'
 *
 * const command = encodeUtf8(JSON.stringify({ add: 1 }))
 * ```
 */
export function encodeUtf8(text: string): Uint8Array {
  // The encoder allocates outside the heap, which costs more than copying a short key.
  if (text.length > 64 || !isAscii(text)) return encoder.encode(text)
  const bytes = new Uint8Array(text.length)
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at)
  return bytes
}

/**
 * Decodes UTF-8 bytes to a string.
 *
 * @throws `MALFORMED` if the bytes are not well-formed UTF-8.
 * @example
 * ```ts
 * import { decodeUtf8 } from '@quorate/core'
 *
 * console.log(decodeUtf8(Uint8Array.of(104, 105))) // → hi
 * ```
 */
export function decodeUtf8(bytes: Uint8Array): string {
  try {
    return shortAscii(bytes, 0, bytes.length) ?? decoder.decode(bytes)
  } catch (cause) {
    throw new QuorateError('MALFORMED', 'text that is not well-formed UTF-8', { cause })
  }
}

/** TextDecoder costs about a microsecond a call; ids are short and ASCII. */
function shortAscii(bytes: Uint8Array, start: number, length: number): string | undefined {
  if (length >= 32) return undefined
  let text = ''
  for (let at = start; at < start + length; at++) {
    const byte = bytes[at] as number
    if (byte >= 0x80) return undefined
    text += String.fromCharCode(byte)
  }
  return text
}

/** Compares byte arrays lexicographically; a prefix sorts before a longer array. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shorter = Math.min(a.length, b.length)
  for (let at = 0; at < shorter; at++) {
    const difference = (a[at] as number) - (b[at] as number)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}

/** Returns whether two byte strings are equal. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0
}

function checkUint53(value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) assert(false, `not a 53-bit integer: ${value}`)
}

function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 0x7f) return false
  return true
}

function tooShort(count: number, left: number): QuorateError {
  return malformed(`${count} bytes expected, ${left} left`)
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed bytes: ${what}`)
}
