// What a store needs of a database on disk, and checksummed values in it: LevelDB does not verify what it reads.
import { ByteReader, ByteWriter, QuorateError, crc32c, encodeUtf8 } from '@quorate/core'

/** The keys from `gte` on and before `lt`. */
export interface KvDatabaseRange {
  /** The first key. */
  readonly gte: string
  /** The key after the last. */
  readonly lt: string
  /** How keys are given. */
  readonly keyEncoding: 'utf8'
  /** Most keys to list. Default: all. */
  readonly limit?: number | undefined
}

/** How keys and values are given. */
export interface KvDatabaseEncodings {
  /** Keys are text. */
  readonly keyEncoding: 'utf8'
  /** Values are bytes. */
  readonly valueEncoding: 'view'
}

/** One change of a database. */
export type KvDatabaseWrite =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

/** The part of `abstract-level` 3.1 that a store uses; `new ClassicLevel(directory)` of `classic-level` 3 has it. */
export interface KvDatabase {
  /** Resolves once the database is open. */
  open(): Promise<void>
  /** Reads a value, which belongs to the caller; `undefined`: there is none. */
  getSync(key: string, options: KvDatabaseEncodings): Uint8Array | undefined
  /** Makes all changes or none, and resolves once they are durable. */
  batch(
    writes: KvDatabaseWrite[],
    options: KvDatabaseEncodings & { readonly sync: true },
  ): Promise<void>
  /** Deletes a range of keys. */
  clear(range: KvDatabaseRange): Promise<void>
  /** Lists a range of keys. */
  keys(range: KvDatabaseRange): {
    /** Reads all of them. */
    all(): Promise<string[]>
  }
}

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'view' } as const
const CHECKSUM_BYTES = 4

/** A database that tells when it is opened again, as those of `abstract-level` do. */
interface Reopening extends KvDatabase {
  once?(event: 'open', listener: () => void): unknown
}

/**
 * The first change of a database that has failed since it was opened. It can leave a part of a record in the log of
 * LevelDB, which goes on to confirm later batches of all shards and stores, and drops them when it is opened again.
 */
const failures = new WeakMap<KvDatabase, QuorateError>()

/** A database whose values have checksums, whose errors have codes, and which takes no change after a failed one. */
export class CheckedDatabase {
  readonly #database: Reopening

  constructor(database: KvDatabase) {
    this.#database = database
  }

  async open(): Promise<void> {
    try {
      await this.#database.open()
    } catch (error) {
      const { cause } = error as { readonly cause?: { readonly code?: unknown } }
      if (cause?.code !== 'LEVEL_LOCKED') throw failed('open', error)
      const message = 'the database is in use: stop the other process, or choose another directory'
      throw new QuorateError('STORAGE_LOCKED', message, { cause: error })
    }
    if (this.#database.once === undefined) failures.delete(this.#database)
    this.#checkSound()
  }

  /** @throws QuorateError `STORAGE_CORRUPT`, `STORAGE_FAILED` */
  get(key: string): Uint8Array | undefined {
    let sealed: Uint8Array | undefined
    try {
      sealed = this.#database.getSync(key, ENCODINGS)
    } catch (error) {
      throw failed('read', error)
    }
    return sealed && unsealed(key, sealed)
  }

  /** Every batch is synced: after a loss of power LevelDB can have a synced one and lack an earlier one that was not. */
  async write(writes: KvDatabaseWrite[]): Promise<void> {
    this.#checkSound()
    try {
      await this.#database.batch(writes, { ...ENCODINGS, sync: true })
    } catch (error) {
      this.#fail('write', error)
    }
    // Also if another change has failed meanwhile.
    this.#checkSound()
  }

  /** Only frees space, and ends at a damaged block: that may belong to another shard, or to none. */
  async clear(gte: string, lt: string): Promise<void> {
    this.#checkSound()
    try {
      await this.#database.clear({ gte, lt, keyEncoding: 'utf8' })
    } catch (error) {
      const { code } = error as { readonly code?: unknown }
      if (code !== 'LEVEL_CORRUPTION') this.#fail('delete', error)
    }
    this.#checkSound()
  }

  async keys(gte: string, lt: string, limit?: number): Promise<readonly string[]> {
    try {
      return await this.#database.keys({ gte, lt, keyEncoding: 'utf8', limit }).all()
    } catch (error) {
      throw failed('read', error)
    }
  }

  #checkSound(): void {
    const failure = failures.get(this.#database)
    if (failure !== undefined) throw failure
  }

  #fail(verb: string, error: unknown): void {
    const database = this.#database
    if (failures.has(database)) return
    failures.set(database, failed(verb, error))
    database.once?.('open', () => failures.delete(database))
  }
}

/** The write of a value with its checksum, which covers the key too. */
export function sealedPut(key: string, value: Uint8Array): KvDatabaseWrite & { type: 'put' } {
  const writer = new ByteWriter(CHECKSUM_BYTES + value.length)
  writer.uint32(checksumOf(key, value))
  writer.raw(value)
  return { type: 'put', key, value: writer.view() }
}

/** The value in what {@link sealedPut} has made. */
export function unsealed(key: string, sealed: Uint8Array): Uint8Array {
  if (sealed.length < CHECKSUM_BYTES) throw damaged(key, 'is too short')
  const { buffer, byteOffset, length } = sealed
  // Not a Buffer, whose `slice` makes no copy.
  const value = new Uint8Array(buffer, byteOffset + CHECKSUM_BYTES, length - CHECKSUM_BYTES)
  if (new ByteReader(sealed).uint32() === checksumOf(key, value)) return value
  throw damaged(key, 'has a wrong checksum')
}

/** The error for a record that is not as it was written. */
export function damaged(key: string, what: string): QuorateError {
  const remedy = 'delete the database and the log of this host, and let it rejoin'
  return new QuorateError('STORAGE_CORRUPT', `record ${key} of the database ${what}: ${remedy}`)
}

function checksumOf(key: string, value: Uint8Array): number {
  return crc32c(value, crc32c(encodeUtf8(key)))
}

function failed(verb: string, error: unknown): QuorateError {
  // `abstract-level` has the reason why it did not open in the cause.
  const { cause = error } = error as Error
  const message = `the database failed to ${verb} (${String(cause)}): close it, and restart the host once its disk works`
  return new QuorateError('STORAGE_FAILED', message, { cause: error })
}
