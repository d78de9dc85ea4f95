// What is stored under a key, as the keyspace holds it and snapshots and range transfers carry it.
import type { BytePool } from '@quorate/core/internal'

/** In memory, a value up to this size is stored in a page, and reading it gives a view of that page. */
export const INLINE_BYTES_MAX = 1_024

/** What a shard stores under a key; immutable. `value` may be a getter, which a spread does not copy. */
export interface Stored {
  readonly value: Uint8Array
  /** The revision of the write that made it. */
  readonly version: number
  /** Log time at which it goes, in milliseconds; 0: never. */
  readonly expiresMs: number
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
export function storedOf(
  value: Uint8Array,
  version: number,
  expiresMs: number,
  pool?: BytePool,
): Stored {
  // A short value moves on into a page, so this copy lasts only as long as the recent history.
  if (pool !== undefined && value.length <= INLINE_BYTES_MAX)
    return { value: pool.copy(value), version, expiresMs }
  // Not `slice`, which returns a view of a Buffer.
  return { value: new Uint8Array(value), version, expiresMs }
}

/** The same value with another version and expiry; a long one is not copied. */
export function touched(stored: Stored, version: number, expiresMs: number): Stored {
  if (stored instanceof StoredOnDisk) {
    return new StoredOnDisk(stored.records, stored.id, stored.length, version, expiresMs)
  }
  return { value: retainedValue(stored), version, expiresMs }
}

/** The value of an entry, safe to keep while the keyspace changes. */
export function retainedValue({ value }: Stored): Uint8Array {
  return value.length > INLINE_BYTES_MAX ? value : new Uint8Array(value)
}

/** The bytes of a value, without allocating; 0 for none. */
export function valueLength(stored: Pick<Stored, 'value'> | undefined): number {
  return stored instanceof StoredOnDisk ? stored.length : (stored?.value.length ?? 0)
}
