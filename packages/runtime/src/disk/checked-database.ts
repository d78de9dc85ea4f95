// Adds checksums and error codes to a database: LevelDB does not verify what it reads.
import { ByteReader, QuorateError, crc32c, encodeUtf8, isQuorateError } from '@quorate/core'
import { BytePool } from '@quorate/core/internal'
import { ENCODINGS } from './database.ts'
import type { KvDatabase, KvDatabaseWrite } from './database.ts'
import { checkDatabaseFiles } from './database-files.ts'
import { DatabaseScheduler } from './database-scheduler.ts'
import { freeBytesOf, isVolumeFull } from './free-space.ts'
import { LevelCompactions, NO_KEYS } from './level-compactions.ts'
import { PreloadedRows } from './preloaded-rows.ts'
import type { FoundRows } from './preloaded-rows.ts'

/** The length of the checksum that precedes each value. */
export const CHECKSUM_BYTES = 4
/** A range is deleted in steps of this many keys, between which other writes run. */
export const DELETED_KEYS_MAX = 4_096
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0)
const REBUILD =
  'delete the database and the log of this host, and restart it to recover from its peers'
const pool = /* @__PURE__ */ new BytePool()
const keyBytes = /* @__PURE__ */ new Uint8Array(256)

/** A key with its value. */
export type Row = readonly [key: string, value: Uint8Array]

/** Resolves with the first record at or after a key, unverified. The previous call must have ended. */
export type Seek = (key: string) => Promise<Row | undefined>

/** The optional parts of `abstract-level`. */
interface Level extends KvDatabase {
  readonly supports?: object
  iterator?(options: object): RowIterator
  getMany?(keys: string[], options: object): Promise<(Uint8Array | undefined)[]>
  once?(event: 'open', listener: () => void): unknown
  close?(): Promise<void>
  /** Not part of `abstract-level`: lets a database have its write buffer flushed before that is full. */
  isFlushDue?(): boolean
}

interface RowIterator {
  all(): Promise<Row[]>
  nextv?(size: number): Promise<Row[]>
  close?(): Promise<void>
}

/** An iterator of `classic-level`. */
interface SeekingIterator extends Required<RowIterator> {
  seek(key: string): void
  next(): Promise<Row | undefined>
}

/**
 * The first change of a database that has failed since it was opened. It can leave a part of a record in the log of
 * LevelDB, which goes on to confirm later batches of all shards and stores, and drops them when it is opened again.
 */
const failures = new WeakMap<KvDatabase, QuorateError>()
/** Stores that share a database share its scheduler. */
const schedulers = new WeakMap<KvDatabase, DatabaseScheduler>()

/** A database whose values have checksums, whose errors have codes, and which takes no change after a failed one. */
export class CheckedDatabase {
  /** Single reads take their records from here if they can. */
  readonly preloaded: PreloadedRows = new PreloadedRows()
  readonly #database: Level
  readonly #scheduler: DatabaseScheduler
  readonly #level: LevelCompactions | undefined
  readonly #reopen: (() => Promise<void>) | undefined
  /** The compactions that have not started, by range. */
  readonly #queued = new Map<string, Promise<void>>()
  #compacting = Promise.resolve()
  #isFlushing = false

  /** Resolves at the end of the running compactions of a database. A restart would not resume that of a deleted shard. */
  static async compacted(database: KvDatabase): Promise<void> {
    await schedulers.get(database)?.compacted()
  }

  /** @param options - with `mayClose`, a database without `reopen` is closed and opened instead */
  constructor(given: KvDatabase, { mayClose = false }: { readonly mayClose?: boolean } = {}) {
    const database: Level = given
    const close = mayClose ? database.close?.bind(database) : undefined
    this.#reopen =
      database.reopen?.bind(database) ?? (close && (() => close().then(() => database.open())))
    this.#level = LevelCompactions.of(database)
    this.#database = database
    this.#scheduler = schedulers.get(database) ?? new DatabaseScheduler()
    schedulers.set(database, this.#scheduler)
  }

  async open(): Promise<void> {
    this.preloaded.clear()
    try {
      await this.#database.open()
    } catch (error) {
      if (isQuorateError(error, 'STORAGE_CORRUPT')) throw error
      if (!hasCode(error, 'LEVEL_LOCKED')) {
        const { location } = this.#database
        if (location !== undefined) checkDatabaseFiles(location)
        throw failed('open', error)
      }
      const message =
        'the database is in use: stop the other process, or choose another directory. If a restart overlaps the old process, as with pm2 reload, see docs/operate/deployment.md#pm2-and-overlapping-restarts'
      throw new QuorateError('STORAGE_LOCKED', message, { cause: error })
    }
    if (this.#database.once === undefined) failures.delete(this.#database)
    this.checkSound()
  }

  /** Runs the pairing of a store with the database, after those of other stores. */
  pair(start: () => Promise<void>): Promise<void> {
    return this.#scheduler.pairings.run(start)
  }

  /** Whether a change has failed for lack of space, and {@link reopen} can end that. */
  get isFull(): boolean {
    return failures.get(this.#database)?.details['database'] === 'full'
  }

  /** The free bytes on its volume; `Infinity` if unknown. */
  freeBytes(): number {
    return freeBytesOf(this.#database)
  }

  /** Accepts changes again after {@link isFull}. No shard may be open. */
  async reopen(): Promise<void> {
    await this.#scheduler.compacted()
    await this.#reopen?.()
    failures.delete(this.#database)
  }

  /** @throws QuorateError `STORAGE_CORRUPT`, `STORAGE_FAILED` */
  get(key: string): Uint8Array | undefined {
    const sealed = this.getSealed(key)
    return sealed && unsealed(key, sealed)
  }

  /** Reads a value without verifying it. */
  getSealed(key: string): Uint8Array | undefined {
    const preloaded = this.preloaded.take(key)
    // An iterator shows an empty record for a value that the database keeps in a file.
    if (preloaded !== undefined && preloaded?.length !== 0) return preloaded ?? undefined
    try {
      return this.#database.getSync(key, ENCODINGS)
    } catch (error) {
      throw failed('read', error)
    }
  }

  /** Reads values without verifying them or blocking the event loop; none if the database cannot. */
  async getManySealed(keys: string[]): Promise<readonly (Uint8Array | undefined)[]> {
    const database = this.#database
    const getMany = database.supports && database.getMany?.bind(database)
    // It holds a snapshot, as an iterator does.
    return getMany ? this.#iterate(() => getMany(keys, ENCODINGS)) : []
  }

  /** Whether the database supports {@link preload}, and gains by it. */
  get prefersSeeks(): boolean {
    const database = this.#database
    return this.#level?.prefersSeeks === true && !!database.supports && 'iterator' in database
  }

  /**
   * Opens an iterator for `read`, and adds the records that it finds to {@link preloaded}.
   *
   * @param end - follows all keys that are sought. The next key after it should never be deleted.
   */
  preload(end: string, read: (seek: Seek, found: FoundRows) => Promise<void>): Promise<void> {
    const iterate = async (): Promise<FoundRows> => {
      const found: FoundRows = new Map()
      const iterator = this.#database.iterator?.({ ...ENCODINGS, lte: end }) as SeekingIterator
      const seek: Seek = (key) => {
        iterator.seek(key)
        return iterator.next()
      }
      try {
        await read(seek, found)
        // An iterator skips an unreadable file, which can hold both a record and its mirror. It reports that only at its end.
        await seek(end)
        return found
      } finally {
        await iterator.close()
      }
    }
    return this.preloaded.fill(() => this.#iterate(iterate))
  }

  /** Whether a record can be read and has the right checksum. */
  isIntact(key: string): boolean {
    try {
      return this.get(key) !== undefined
    } catch {
      return false
    }
  }

  /**
   * The first records of a range, unverified. Those of a batch in flight may be old, new or empty.
   *
   * @param bytesMax - the list may end before `limit` once its values have this many bytes
   */
  async rows(
    gte: string,
    lt: string,
    limit: number,
    bytesMax: number = Infinity,
  ): Promise<readonly Row[]> {
    const database = this.#database
    const iterator = database.supports && database.iterator?.bind(database)
    if (iterator === undefined) {
      const keys = await this.keys(gte, lt, limit)
      const rows: Row[] = []
      let bytes = 0
      for (const key of keys.slice(0, limit)) {
        rows.push([key, this.getSealed(key) ?? NO_BYTES])
        if ((bytes += bytesOfRows(rows.slice(-1))) >= bytesMax) break
      }
      return rows
    }
    const highWaterMarkBytes = Math.min(262_144, Math.ceil(bytesMax))
    const options = { ...ENCODINGS, gte, lt, limit, highWaterMarkBytes }
    return this.#iterate(() => readRows(iterator(options), limit, bytesMax))
  }

  /**
   * Reclaims disk space, one range at a time: each compaction occupies a thread of Node's pool. It never rejects;
   * LevelDB reports a failed compaction with the next write.
   */
  compact(start: string, end: string): Promise<void> {
    const range = `${start} ${end}`
    const queued = this.#queued.get(range)
    if (queued !== undefined) return queued
    this.#compacting = this.#compacting
      .then(() =>
        this.#scheduler.compact(() => {
          this.#queued.delete(range)
          return (
            this.#level?.compact(start, end, (writes) => this.write(writes)) ??
            this.#database.compactRange?.(start, end, { keyEncoding: 'utf8' })
          )
        }),
      )
      .catch(() => undefined)
    this.#queued.set(range, this.#compacting)
    return this.#compacting
  }

  /** Deletes a range, and reclaims its disk space in the background. */
  async purge(gte: string, lt: string): Promise<void> {
    for (let from = gte; ;) {
      // A damaged block fails the list, and `clear` deletes what precedes it.
      const keys = await this.keys(from, lt, DELETED_KEYS_MAX).catch(() => undefined)
      if (keys?.length === 0 && from === gte) return
      await this.clear(from, lt, keys && DELETED_KEYS_MAX)
      const last = keys?.[DELETED_KEYS_MAX - 1]
      if (last === undefined || last < from) break
      // A space precedes every character of a key.
      from = `${last} `
    }
    this.compact(gte, lt).catch(() => undefined)
  }

  /** Every batch is synced: after a loss of power LevelDB can have a synced one and lack an earlier one that was not. */
  write(writes: KvDatabaseWrite[]): Promise<void> {
    const database = this.#database
    const batch = async (): Promise<void> => {
      try {
        await database.batch(writes, { ...ENCODINGS, sync: true })
      } finally {
        this.preloaded.forget(writes)
      }
    }
    if (!this.#isFlushing && database.isFlushDue?.() === true) this.#flush()
    return this.#change('write', () => this.#level?.pace(writes).then(batch) ?? batch())
  }

  /**
   * Only frees space: the records can return, so their keys must never be used again. It ends at a damaged block, which
   * may belong to another shard, or to none.
   */
  clear(gte: string, lt: string, limit?: number): Promise<void> {
    return this.#change('delete', () =>
      this.#database.clear({ gte, lt, keyEncoding: 'utf8', limit }).catch((error: unknown) => {
        if (!hasCode(error, 'LEVEL_CORRUPTION')) throw error
      }),
    )
  }

  keys(gte: string, lt: string, limit?: number): Promise<readonly string[]> {
    return this.#iterate(() => this.#database.keys({ gte, lt, keyEncoding: 'utf8', limit }).all())
  }

  /** Throws the failure of an earlier change, until the database is opened again. */
  checkSound(): void {
    const failure = failures.get(this.#database)
    if (failure !== undefined) throw failure
  }

  #flush(): void {
    const ended = (): void => void (this.#isFlushing = false)
    this.#isFlushing = true
    this.#scheduler
      .compact(() => this.#database.compactRange?.(NO_KEYS, NO_KEYS, ENCODINGS))
      .then(ended, ended)
  }

  async #iterate<T>(read: () => Promise<T>): Promise<T> {
    try {
      return await this.#scheduler.iterate(read)
    } catch (error) {
      throw failed('read', error)
    }
  }

  #change(verb: string, change: () => Promise<void>): Promise<void> {
    return this.#scheduler.write(async () => {
      this.checkSound()
      try {
        await change()
      } catch (error) {
        this.#fail(verb, error)
      }
      this.checkSound()
    })
  }

  #fail(verb: string, error: unknown): void {
    const database = this.#database
    const recovers = this.#reopen !== undefined && isVolumeFull(error)
    failures.set(database, recovers ? full(error) : failed(verb, error))
    database.once?.('open', () => failures.delete(database))
  }
}

async function readRows(iterator: RowIterator, limit: number, bytesMax: number): Promise<Row[]> {
  if (iterator.nextv === undefined || bytesMax === Infinity) return iterator.all()
  const rows: Row[] = []
  try {
    for (let bytes = 0; rows.length < limit && bytes < bytesMax;) {
      const next = await iterator.nextv(limit - rows.length)
      if (next.length === 0) break
      rows.push(...next)
      bytes += bytesOfRows(next)
    }
  } finally {
    await iterator.close?.()
  }
  return rows
}

/** The total length of their keys and values. */
export function bytesOfRows(rows: readonly Row[]): number {
  return rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0)
}

/** The write of a value with its checksum, which covers the key too. */
export function sealedPut(key: string, value: Uint8Array): KvDatabaseWrite & { type: 'put' } {
  const sealed = pool.allocate(CHECKSUM_BYTES + value.length)
  const checksum = checksumOf(key, value)
  for (let at = 0; at < CHECKSUM_BYTES; at++) sealed[at] = checksum >>> (8 * at)
  sealed.set(value, CHECKSUM_BYTES)
  return { type: 'put', key, value: sealed }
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
  return new QuorateError('STORAGE_CORRUPT', `record ${key} of the database ${what}: ${REBUILD}`)
}

function checksumOf(key: string, value: Uint8Array): number {
  for (let at = 0; at < key.length; at++) {
    const code = key.charCodeAt(at)
    if (code > 0x7f || at === keyBytes.length) return crc32c(value, crc32c(encodeUtf8(key)))
    keyBytes[at] = code
  }
  return crc32c(value, crc32c(keyBytes, 0, 0, key.length))
}

function full(cause: unknown): QuorateError {
  const message =
    'the volume of the database is full: enlarge it or free space, and the replicas restart automatically'
  return new QuorateError('STORAGE_FAILED', message, { cause, details: { database: 'full' } })
}

/** The error for a call that the database has rejected. */
export function failed(verb: string, error: unknown): QuorateError {
  // `abstract-level` has the reason why it did not open in the cause.
  const { cause = error } = error as Error
  const what = `the database failed to ${verb} (${String(cause)})`
  if (hasCode(error, 'LEVEL_CORRUPTION')) {
    const message = `${what}: ${REBUILD}; see docs/troubleshoot/lost-disk.md`
    const details = { database: 'corrupt' }
    return new QuorateError('STORAGE_CORRUPT', message, { cause: error, details })
  }
  // LevelDB reports a truncated table as an I/O error.
  const message = `${what}: close it, and restart the host once its disk works. If the error returns, follow docs/troubleshoot/lost-disk.md`
  return new QuorateError('STORAGE_FAILED', message, { cause: error })
}

/** Whether an error of `abstract-level`, or its cause, has a code. */
function hasCode(error: unknown, code: string): boolean {
  const coded = error as { readonly code?: unknown; readonly cause?: { readonly code?: unknown } }
  return coded.code === code || coded.cause?.code === code
}
