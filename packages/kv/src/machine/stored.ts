// What is stored under a key, as the keyspace holds it and snapshots and range transfers carry it.
import { rawKey, rawKeyBytes } from '../key.ts'

/** Up to this size V8 allocates a `Uint8Array` on its heap, which is cheap enough to do for each read. */
export const SHORT_BYTES_MAX = 64

/** What a shard stores under a key; immutable. `value` may be a getter, which a spread does not copy. */
export interface Stored {
  readonly value: Uint8Array
  /** The log index of the write that made it. */
  readonly version: number
  /** Log time at which it goes, in milliseconds; 0: never. */
  readonly expiresMs: number
}

/** A short value as a string with one character for each byte: a `Uint8Array` takes some 180 bytes more. */
class ShortStored implements Stored {
  readonly characters: string
  readonly version: number
  readonly expiresMs: number

  constructor(value: Uint8Array, version: number, expiresMs: number) {
    this.characters = rawKey(value)
    this.version = version
    this.expiresMs = expiresMs
  }

  get value(): Uint8Array {
    return rawKeyBytes(this.characters)
  }
}

/** Where long values are that are not in memory. */
export interface ValueRecords {
  /** Reads a record; the result belongs to the caller. */
  read(id: number): Uint8Array
}

/** An entry whose value is read each time that it is used. */
export class StoredOnDisk implements Stored {
  readonly records: ValueRecords
  /** The record with the value. */
  readonly id: number
  /** The bytes of the value. */
  readonly length: number
  readonly version: number
  readonly expiresMs: number

  constructor(
    records: ValueRecords,
    id: number,
    length: number,
    version: number,
    expiresMs: number,
  ) {
    this.records = records
    this.id = id
    this.length = length
    this.version = version
    this.expiresMs = expiresMs
  }

  get value(): Uint8Array {
    return this.records.read(this.id)
  }
}

/** An entry with a copy of the value: a view would keep a whole frame from being freed. */
export function storedOf(value: Uint8Array, version: number, expiresMs: number): Stored {
  if (value.length <= SHORT_BYTES_MAX) return new ShortStored(value, version, expiresMs)
  // Not `slice`, which returns a view of a Buffer.
  return { value: new Uint8Array(value), version, expiresMs }
}

/** The same value with another version and expiry; a long one is not copied. */
export function touched(stored: Stored, version: number, expiresMs: number): Stored {
  if (stored instanceof StoredOnDisk) {
    return new StoredOnDisk(stored.records, stored.id, stored.length, version, expiresMs)
  }
  const { value } = stored
  return value.length > SHORT_BYTES_MAX
    ? { value, version, expiresMs }
    : storedOf(value, version, expiresMs)
}

/** The bytes of a value, without allocating; 0 for none. */
export function valueLength(stored: Pick<Stored, 'value'> | undefined): number {
  if (stored instanceof ShortStored) return stored.characters.length
  return stored instanceof StoredOnDisk ? stored.length : (stored?.value.length ?? 0)
}
