// The part of a database that belongs to one shard, of keys or of a custom store. Each state has a key prefix, its
// generation: a restore fills a new generation beside the old one. The root names the generation that
// survives a crash.
import { ByteReader, ByteWriter, QuorateError, assert, isQuorateError } from '@quorate/core'
import { damaged, failed, sealedPut } from './checked-database.ts'
import type { CheckedDatabase } from './checked-database.ts'
import type { KvDatabaseWrite } from './database.ts'
import { sortable } from './key-encoding.ts'
import { Preloader } from './preloader.ts'

/** A format that keeps pages instead of tables. `@quorate/kv` converts it when a shard opens. */
export const PAGES_FORMAT = 1
const TABLES_FORMAT = 2
/** The format of a custom store's shard whose sessions are rows. Release 0.8.0 refuses it. */
export const SESSION_ROWS_FORMAT = 3
/** No shard gets to this generation by counting. */
const UNREACHED = 2 ** 47
/** Follows every letter and digit. */
const END = '~'
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0)

/** The records of one state. */
export interface Generation {
  readonly id: number
  /** All its keys begin with this. */
  readonly prefix: string
  /** How many batches have changed it. */
  batches: number
}

/** What the last commit has saved. */
export interface Root {
  readonly format: number
  /** `undefined`: the state has {@link PAGES_FORMAT}. */
  readonly generation: Generation | undefined
  /** The bytes that the commit was given. */
  readonly state: ByteReader
}

/** Changes that are written atomically. */
export class Batch {
  readonly writes: KvDatabaseWrite[] = []
  /** Called once the database has the changes. */
  readonly onWritten: (() => void)[] = []
}

/** The keys of the roots of a store begin with this. */
export function rootPrefix(store: string): string {
  return `${store}/root/`
}

/** Deletes the records of all shards but these. A power loss can undo a `clear` and keep the deletion of the root. */
export async function clearOtherShards(
  database: CheckedDatabase,
  store: string,
  kept: readonly number[],
): Promise<void> {
  let from = `${store}/0`
  for (const prefix of kept.map((shard) => recordPrefix(store, shard)).sort()) {
    await database.purge(from, prefix)
    from = prefix + END
  }
  await database.purge(from, `${store}/9${END}`)
}

function recordPrefix(store: string, shard: number): string {
  return `${store}/${shard}/`
}

/** The root and the generations of one shard. */
export class ShardStorage {
  /** Called when a read or a write fails, and by each {@link check} after that. */
  onFailure: (() => void) | undefined
  /** The keys of all its generations begin with this. */
  readonly prefix: string
  readonly shard: number
  /** Reads must report their errors to {@link fail}. */
  readonly database: CheckedDatabase
  /** Use it only while {@link preloads} is true. */
  readonly preloader: Preloader
  readonly #rootKey: string
  /** Holds the next generation, and outlives {@link destroy}: deleted records can return after a power loss. */
  readonly #nextKey: string
  #nextId = 1
  #committed: Generation | undefined
  /** Each resolves when a capture is released. */
  readonly #holds = new Set<Promise<void>>()
  /** The range reads in flight. */
  readonly #reads = new Set<Promise<unknown>>()
  #cleaning = Promise.resolve()
  #claim: (() => Promise<void>) | undefined
  #writing: Promise<void> | undefined
  #failure: QuorateError | undefined

  constructor(database: CheckedDatabase, store: string, shard: number) {
    this.database = database
    this.shard = shard
    this.#rootKey = `${rootPrefix(store)}${shard}`
    this.#nextKey = `${store}/next/${shard}`
    this.prefix = recordPrefix(store, shard)
    this.preloader = new Preloader(database, rootPrefix(store))
  }

  /** Whether single reads should be preloaded. The short replay before {@link claim} is faster without. */
  get preloads(): boolean {
    return this.#claim === undefined && this.#failure === undefined && this.database.prefersSeeks
  }

  /** Reads the root; `undefined` before the first commit. It changes nothing. */
  async open(): Promise<Root | undefined> {
    const { database, prefix } = this
    const bytes = database.get(this.#rootKey)
    const root = bytes?.length ? await this.#readRoot(new ByteReader(bytes)) : undefined
    const current = (this.#committed = root?.generation)
    const firstUnused = (current?.id ?? 0) + 1
    this.#nextId = Math.max(firstUnused, this.#readNext())
    this.#claim = async () => {
      if (current !== undefined) await database.purge(prefix, current.prefix)
      await database.purge(root ? prefix + sortable(firstUnused) : prefix, prefix + END)
      // By its root a shard is found again, should its log be dropped before the first commit.
      if (bytes === undefined) await database.write([sealedPut(this.#rootKey, NO_BYTES)])
    }
    return root
  }

  /**
   * Begins to delete the generations that the root does not name; the first write does so too. The log must have
   * accepted the state: with one damaged key LevelDB can find an older root, or none.
   */
  claim(): void {
    if (this.#claim !== undefined) this.#queue(this.#claim)
    this.#claim = undefined
  }

  /** Deletes all generations and the root. The log of the shard must be gone, and they must not be in use. */
  async destroy(): Promise<void> {
    await this.database.purge(this.prefix, this.prefix + END)
    await this.database.write([{ type: 'del', key: this.#rootKey }])
  }

  /** An empty generation. */
  newGeneration(): Generation {
    return this.#generation(this.#nextId++, 0)
  }

  /** Resolves at the end of the current writes, also after a failure; `undefined`: there are none. */
  get writing(): Promise<void> | undefined {
    return this.#writing
  }

  /** Throws once a read or a write has failed: the state is then incomplete. */
  check(): void {
    if (this.#failure === undefined) return
    this.onFailure?.()
    throw this.#failure
  }

  /** Stops the shard, and returns the error to throw. */
  fail(error: unknown): QuorateError {
    this.onFailure?.()
    return (this.#failure ??= isQuorateError(error) ? error : failed('read', error))
  }

  /** Runs a read whose failure stops the shard. */
  guard<T>(read: () => T): T {
    this.check()
    try {
      return read()
    } catch (error) {
      throw this.fail(error)
    }
  }

  /** Reads a record that must exist. */
  read(key: string): Uint8Array {
    const value = this.guard(() => this.database.get(key))
    if (value === undefined) throw this.fail(damaged(key, 'is missing'))
    return value
  }

  /** Runs a short read whose failure stops the shard. Batches that are begun later wait for it. */
  async readRange<T>(read: () => Promise<T>): Promise<T> {
    const reading = this.guard(read)
    this.#reads.add(reading)
    try {
      return await reading
    } catch (error) {
      throw this.fail(error)
    } finally {
      this.#reads.delete(reading)
    }
  }

  /** Delays compactions and the deletion of replaced generations until the returned function is called. */
  hold(): () => void {
    this.check()
    let end: () => void
    const hold = new Promise<void>((resolve) => (end = resolve))
    this.#holds.add(hold)
    return () => {
      this.#holds.delete(hold)
      end()
    }
  }

  /**
   * Repeats `step` in the background while it returns true, after the current reads, writes and clean-ups. If it fails
   * or the shard is closed, the next start does the rest.
   */
  cleanUp(step: () => Promise<boolean>): void {
    const run = async (): Promise<void> => {
      for (let hasMore = true; hasMore && this.#failure === undefined;) hasMore = await step()
    }
    this.#cleaning = Promise.allSettled([
      this.#cleaning,
      Promise.resolve(this.#writing),
      ...this.#reads,
    ])
      .then(run)
      .catch(() => undefined)
  }

  /** Begins to write to a generation that the root does not name yet. */
  fill(generation: Generation, { writes, onWritten }: Batch): void {
    this.claim()
    // LevelDB skips a damaged batch in its log and keeps the later ones. Each batch replaces the marker of the
    // previous one, so a skipped batch leaves a marker behind. Marker 0 proves the first batch.
    const previous = markerKey(generation, generation.batches++)
    const next = new ByteWriter(8)
    next.varint(this.#nextId)
    writes.push(
      generation.batches === 1 ? sealedPut(previous, NO_BYTES) : { type: 'del', key: previous },
      sealedPut(markerKey(generation, generation.batches), NO_BYTES),
      sealedPut(this.#nextKey, next.view()),
    )
    const reads = [...this.#reads]
    this.#queue(async () => {
      if (reads.length > 0) await Promise.allSettled(reads)
      await this.database.write(writes)
      for (const written of onWritten) written()
    })
  }

  /** Begins to write a batch together with a new root. Earlier generations are deleted afterwards. */
  commit(
    generation: Generation,
    batch: Batch,
    state: Uint8Array,
    format: number = TABLES_FORMAT,
  ): void {
    assert(generation.id >= (this.#committed?.id ?? 0), 'a replaced generation is never committed')
    const root = new ByteWriter(state.length + 32)
    root.uint8(format)
    root.varint(generation.id)
    root.varint(generation.batches + 1)
    root.raw(state)
    batch.writes.push(sealedPut(this.#rootKey, root.view()))
    this.fill(generation, batch)
    if (generation === this.#committed) return
    this.#committed = generation
    const purge = (): void =>
      this.#queue(async () => {
        await Promise.allSettled(this.#reads)
        await this.database.purge(this.prefix, generation.prefix)
      })
    if (this.#holds.size === 0) purge()
    else Promise.all(this.#holds).then(purge, purge)
  }

  /** Reclaims the disk space of what the writes so far delete, once no capture needs it. It never rejects. */
  async compact(): Promise<void> {
    await this.#writing
    await Promise.all(this.#holds)
    await this.#cleaning
    if (this.#failure === undefined) await this.database.compact(this.prefix, this.prefix + END)
  }

  /** Refuses further reads, begins no more writes, and waits for the current one. */
  async close(): Promise<void> {
    this.onFailure = undefined
    this.#failure ??= new QuorateError('CLOSED', 'the replica is closed')
    await this.#writing
    await Promise.allSettled([this.#cleaning, this.preloader.stop(), ...this.#reads])
  }

  #generation(id: number, batches: number): Generation {
    return { id, prefix: `${this.prefix}${sortable(id)}/`, batches }
  }

  async #readRoot(state: ByteReader): Promise<Root> {
    const format = state.uint8()
    if (format === PAGES_FORMAT) return { format, generation: undefined, state }
    if (format !== TABLES_FORMAT && format !== SESSION_ROWS_FORMAT) {
      const message = `unsupported database format ${format}; this release reads formats up to ${SESSION_ROWS_FORMAT}: install the release that wrote it`
      throw new QuorateError('NOT_SUPPORTED', message)
    }
    const generation = this.#generation(state.varint(), state.varint())
    const markers = await this.database.keys(`${generation.prefix}b`, `${generation.prefix}c`, 3)
    const expected = [0, generation.batches].map((batch) => markerKey(generation, batch))
    if (markers.join() !== expected.join())
      throw damaged(this.#rootKey, 'does not match the written batches')
    for (const marker of markers) this.read(marker)
    return { format, generation, state }
  }

  /** Damage to this record must not keep a shard from the host: no state needs it, and the next write replaces it. */
  #readNext(): number {
    try {
      const next = this.database.get(this.#nextKey)
      return next === undefined ? 0 : new ByteReader(next).varint()
    } catch {
      return UNREACHED
    }
  }

  /** One after the other, and none after a failure: a root must not be written without its records. */
  #queue(work: () => Promise<void>): void {
    const run = async (before: Promise<void> | undefined): Promise<void> => {
      await before
      try {
        if (this.#failure === undefined) await work()
      } catch (error) {
        this.fail(error)
      }
      if (this.#writing === writing) this.#writing = undefined
    }
    const writing = run(this.#writing)
    this.#writing = writing
  }
}

function markerKey({ prefix }: Generation, batch: number): string {
  return `${prefix}b${sortable(batch)}`
}
