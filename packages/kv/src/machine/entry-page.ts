// A sorted run of entries in one fixed-size buffer. As objects, a small entry takes several times its bytes,
// and the garbage collector has to visit each one.
import { rawKeyAt } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { Stored } from './stored.ts'

/** The size of a page. Two of the largest records must fit, so that splitting always makes room. */
export const PAGE_BYTES = 12_288

/** How many slots from that of the last write a search tries first. */
const GUESSES = 2
const KEY_AT = 2
const SLOT_BYTES = 2
const FIRST_SLOT = PAGE_BYTES / SLOT_BYTES - 1

/** The bytes that an entry takes in a page. */
function recordBytes(key: RawKey, { value, version, expiresMs }: Stored): number {
  return KEY_AT + key.length + varintBytes(version) + varintBytes(expiresMs) + value.length
}

/** Records in key order, without gaps: key length (2 bytes), key, version and expiry (varints), value. */
export class EntryPage {
  /** The generation of the map that may change the page. Captures share pages of earlier generations. */
  readonly generation: number
  /** The greatest key that belongs in this page. */
  bound: RawKey
  readonly #bytes = new Uint8Array(PAGE_BYTES)
  /** From the end of the buffer downward: where each record starts, then where the last record ends. */
  readonly #offsets = new Uint16Array(this.#bytes.buffer)
  #count = 0
  /** The slot of the last write. Keys often ascend, and each step of a search is a cache miss, so searches start here. */
  #hint = 0

  constructor(generation: number, bound: RawKey) {
    this.generation = generation
    this.bound = bound
  }

  /** The number of records. */
  get count(): number {
    return this.#count
  }

  get usedBytes(): number {
    return this.bytesBefore(this.#count) + SLOT_BYTES
  }

  /** The bytes that the records before a slot take, with their offsets. */
  bytesBefore(slot: number): number {
    return this.#offset(slot) + slot * SLOT_BYTES
  }

  copy(generation: number): EntryPage {
    const copy = new EntryPage(generation, this.bound)
    copy.#bytes.set(this.#bytes)
    copy.#count = this.#count
    return copy
  }

  /** The slot of a key. If the key is absent, the complement (`~`) of the slot where it belongs. */
  find(key: RawKey, guesses: number = GUESSES): number {
    let low = 0
    let high = this.#count
    const bytes = this.#bytes
    // All keys between two probes start with the prefix that both share with `key`.
    let lowShared = 0
    let highShared = 0
    let guess = this.#hint
    const guessEnd = guess + guesses
    while (low < high) {
      const slot = guess < guessEnd && guess < high ? guess++ : (low + high) >>> 1
      const start = this.#offset(slot) + KEY_AT
      const length = this.#keyEnd(slot) - start
      const end = Math.min(length, key.length)
      let at = Math.min(lowShared, highShared)
      while (at < end && bytes[start + at] === key.charCodeAt(at)) at++
      const order =
        at < end ? (bytes[start + at] as number) - key.charCodeAt(at) : length - key.length
      if (order === 0) return slot
      if (order < 0) {
        low = slot + 1
        lowShared = at
      } else {
        high = slot
        highShared = at
      }
    }
    return ~low
  }

  /** The first slot whose key is not below `key`. */
  lowerBound(key: RawKey): number {
    // The bounds of a scan are unrelated to the last write.
    const slot = this.find(key, 0)
    return slot < 0 ? ~slot : slot
  }

  key(slot: number): RawKey {
    return rawKeyAt(this.#bytes, this.#offset(slot) + KEY_AT, this.#keyEnd(slot))
  }

  /** The entry in a slot. Its value is a view, valid until the page changes. */
  read(slot: number): Stored {
    let at = this.#keyEnd(slot)
    const version = readVarint(this.#bytes, at)
    at += varintBytes(version)
    const expiresMs = readVarint(this.#bytes, at)
    at += varintBytes(expiresMs)
    return { value: this.#bytes.subarray(at, this.#offset(slot + 1)), version, expiresMs }
  }

  /** Inserts or replaces a record at a result of {@link find}. Returns `false`, and changes nothing, if it does not fit. */
  write(found: number, key: RawKey, stored: Stored): boolean {
    const slot = found < 0 ? ~found : found
    let at = this.#offset(slot)
    const growth = recordBytes(key, stored) - (found < 0 ? 0 : this.#offset(slot + 1) - at)
    if (this.usedBytes + growth + SLOT_BYTES > PAGE_BYTES) return false
    this.#hint = slot
    if (found < 0) this.#shift(slot, 1, growth)
    else if (growth !== 0) this.#shift(slot + 1, 0, growth)
    const bytes = this.#bytes
    bytes[at++] = key.length
    bytes[at++] = key.length >>> 8
    for (let index = 0; index < key.length; index++) bytes[at++] = key.charCodeAt(index)
    at = writeVarint(bytes, at, stored.version)
    at = writeVarint(bytes, at, stored.expiresMs)
    bytes.set(stored.value, at)
    return true
  }

  /** Removes the records from `start` up to, but excluding, `end`. */
  remove(start: number, end: number): void {
    this.#shift(end, start - end, this.#offset(start) - this.#offset(end))
  }

  /** Moves the records from `start` up to `end` to a slot of another page, which must have room for them. */
  moveTo(target: EntryPage, slot: number, start: number, end: number): void {
    const [from, to] = [this.#offset(start), target.#offset(slot)]
    const records = this.#bytes.subarray(from, this.#offset(end))
    target.#shift(slot, end - start, records.length)
    target.#bytes.set(records, to)
    for (let at = 0; at < end - start; at++) {
      target.#offsets[FIRST_SLOT - slot - at] = this.#offset(start + at) - from + to
    }
    this.remove(start, end)
  }

  /** Moves all records from a slot onward by a number of slots and of bytes. */
  #shift(slot: number, slots: number, bytes: number): void {
    const offsets = this.#offsets
    const low = FIRST_SLOT - this.#count
    const high = FIRST_SLOT - slot
    this.#bytes.copyWithin(
      this.#offset(slot) + bytes,
      this.#offset(slot),
      this.#offset(this.#count),
    )
    offsets.copyWithin(low - slots, low, high + 1)
    for (let at = low - slots; at <= high - slots; at++)
      offsets[at] = (offsets[at] as number) + bytes
    this.#count += slots
  }

  #offset(slot: number): number {
    return this.#offsets[FIRST_SLOT - slot] as number
  }

  #keyEnd(slot: number): number {
    const at = this.#offset(slot)
    return at + KEY_AT + ((this.#bytes[at] as number) | ((this.#bytes[at + 1] as number) << 8))
  }
}

function varintBytes(value: number): number {
  let bytes = 1
  for (let limit = 0x80; value >= limit; limit *= 0x80) bytes++
  return bytes
}

/** Returns the offset after the number. */
function writeVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80
  bytes[at] = rest
  return at + 1
}

function readVarint(bytes: Uint8Array, start: number): number {
  let value = 0
  for (let at = start, scale = 1; ; at++, scale *= 0x80) {
    const byte = bytes[at] as number
    value += (byte & 0x7f) * scale
    if (byte < 0x80) return value
  }
}
