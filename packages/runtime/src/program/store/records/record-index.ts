// An in-memory index of a shard's records. In a store with `perKey`, each key has one record, which
// holds the key's state, timers and tasks. The index counts the records, tracks the keys that have
// timers or a failed migration, and keeps the timer queue up to date. The index is updated at every
// change, so none of this requires a scan of all keys.
//
// This class keeps all records in memory. `DiskRecords` extends it for records on disk.
import type { Clock } from '@quorate/core'
import type { Change } from '../../../json/changes.ts'
import type { Tree } from '../../../json/tree.ts'
import type { Program } from '../../program.ts'
import { indexesInMemory } from '../indexes/index-rows.ts'
import type { IndexStorage } from '../indexes/index-rows.ts'
import type { SecondaryIndexes } from '../indexes/secondary-indexes.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { TimersAndTasks } from '../tasks/task-index.ts'
import { isOutdated } from './default-fields.ts'
import { FailedInMemory } from './failed-records.ts'
import type { FailedRecords } from './failed-records.ts'
import type { StoredRecord, StoredRecords } from './record.ts'

const KEYS_PER_TURN = 8_192
const SWEPT_PER_TURN = 4_096

/**
 * An iterator over keys that may have to be read from disk. When the iterator has to wait for a
 * read, it yields a promise instead of a key. The caller must await that promise before it
 * continues. Records may change during the scan. A record that exists throughout the scan is
 * always included.
 */
export type KeyScan = Generator<string | Promise<void>, void>

/** The index of one shard's records. It stays empty in a store without `perKey`. */
export class RecordIndex {
  /** The number of keys that exist. */
  size = 0
  /** The keys that may have timers. */
  protected readonly withTimers: Set<string> = new Set()
  /** The records whose migration has failed. */
  readonly failed: FailedRecords = new FailedInMemory()
  /** The timers and tasks of all records. */
  readonly queue: TimersAndTasks
  /** The state machine sets this field when it starts to use these records. */
  indexes!: SecondaryIndexes
  readonly indexStorage: IndexStorage = indexesInMemory
  protected readonly tree: Tree
  protected readonly sizeByVersion: Map<number, number> = new Map()

  constructor(tree: Tree, queue: TimersAndTasks) {
    this.tree = tree
    this.queue = queue
  }

  /**
   * The estimated heap size of the records that are stored on disk but must also stay in memory. It
   * is 0 if the store does not use the disk for its records. Each record is counted at the size
   * that it had when it was last written to disk.
   */
  get pinnedBytes(): number {
    return 0
  }

  /**
   * Whether so many records were read from disk that the caller should end its synchronous work.
   * The cache evicts records only between such pieces of work.
   */
  get needsPause(): boolean {
    return false
  }

  /** Whether {@link preload} may read anything. If not, callers need not collect their keys. */
  get preloads(): boolean {
    return false
  }

  /**
   * Prepares the reads of records on disk, which then cause no compactions. It never rejects, and
   * returns `undefined` if there is nothing to wait for.
   */
  preload(_keys: readonly string[]): Promise<void> | undefined {
    return undefined
  }

  /** Prepares the reads of `count` records that follow each other on disk, beginning with `first`. */
  readAhead(_first: string, _count: number): Promise<unknown> | undefined {
    return undefined
  }

  get(key: string): StoredRecord | undefined {
    return this.records[key]
  }

  /** Like {@link get}, but does not add the record to a cache. Also returns the bytes that were read from disk. */
  peek(key: string): readonly [record: StoredRecord | undefined, bytes: number] {
    return [this.records[key], 0]
  }

  /** Declares that a key has no record, which saves a read if the records are on disk. */
  noteAbsent(_key: string): void {}

  /** Returns the JSON of a record. A record on disk is neither parsed nor added to the cache. */
  jsonOf(key: string): string | undefined {
    const record = this.records[key]
    return record && JSON.stringify(record)
  }

  /** Loads a record, and returns its size when it was last written to disk. It is 0 in memory. */
  storedBytesOf(_key: string): number {
    return 0
  }

  /**
   * Whether a key exists. A deleted key does not exist, even if its record is kept because it still
   * has tasks.
   */
  has(key: string): boolean {
    return this.get(key)?.state !== undefined
  }

  /** Iterates over the keys of the records that are in memory. */
  keys(): Generator<string, void> {
    return this.tree.index.iterate(this.records)
  }

  /** Iterates over the keys of all records, in no particular order. */
  scan(): KeyScan {
    return this.keys()
  }

  /**
   * The keys whose records need a migration to the given version, or lack fields that have been
   * added to the store's `perKey` state. The scan yields a promise between two pages of keys.
   */
  *keysToSweep(version: number, program: Program): KeyScan {
    let count = 0
    for (const key of this.keys()) {
      if (isOutdated(this.get(key), version, program)) yield key
      if (++count % SWEPT_PER_TURN === 0) yield Promise.resolve()
    }
  }

  /** The keys that may have timers or tasks, including failed ones. */
  *keysWithTimers(): KeyScan {
    yield* this.withTimers
  }

  /** The keys that may have pending tasks, failed tasks or failed timers. */
  keysWithWork(): KeyScan {
    return this.keysWithTimers()
  }

  /**
   * Iterates over the existing keys in order, starting at `first`. Returns `undefined` if the
   * records are in memory, where they are not sorted. `count` is how many keys the caller expects
   * to read.
   */
  sortedKeys(_first: string, _count: number): KeyScan | undefined {
    return undefined
  }

  /** Like {@link sortedKeys}, in descending order, for the keys with `prefix` that precede `end`. */
  reversedKeys(_prefix: string, _end: string | undefined, _count: number): KeyScan | undefined {
    return undefined
  }

  /** Starts to load the next due timers from disk into the queue, if they are not there yet. */
  loadDue(_nowMs: number): Promise<void> | undefined {
    return undefined
  }

  /**
   * Throws if a disk read has failed. After such a failure, `get` may have reported an existing
   * record as absent, so the caller must discard its results.
   */
  checkSound(): void {}

  /** Counts the records that are not at `version`, including those whose migration has failed. */
  countBehind(version: number): number {
    return this.size - (this.sizeByVersion.get(version) ?? 0)
  }

  /** Whether any record has a lower version than `version`. */
  hasBelow(version: number): boolean {
    return [...this.sizeByVersion].some(([own, count]) => own < version && count > 0)
  }

  /** Builds the index from the records of a restored snapshot. */
  async load(clock: Pick<Clock, 'defer'>): Promise<void> {
    let count = 0
    for (const key of this.keys()) {
      this.enter(key)
      if (++count % KEYS_PER_TURN === 0) await new Promise<void>((resolve) => clock.defer(resolve))
    }
  }

  /**
   * Applies a change to the state, updates the index, and returns the key of the changed record.
   * The path of a change leads from the root of the shard's JSON tree, and has the form `['state',
   * key, propertyOfRecord, …]`.
   */
  apply(change: Change): string {
    const path = change[1]
    const key = path[1] ?? (change[2] as string)
    this.indexes.beforeChange(key, change)
    if (path[2] === 'state') this.tree.apply(change)
    else if (path[2] === 'timers') {
      const id = path[3] ?? (change[2] as string)
      const record = this.get(key) as StoredRecord
      this.#leaveTimer(record, id)
      this.tree.apply(change)
      this.#enterTimer(key, record, id)
    } else {
      this.#leave(key)
      this.tree.apply(change)
      this.enter(key)
    }
    return key
  }

  /** Call this method in the same turn as {@link apply}, after the last change. */
  flush(): void {
    this.indexes.flush()
  }

  protected get records(): StoredRecords {
    return this.tree.root['state'] as StoredRecords
  }

  protected enter(key: string): void {
    const record = this.get(key)
    this.#count(record, 1)
    if (record?.failure !== undefined) this.failed.add(key, record.failure.error)
    this.enterQueues(key)
  }

  protected enterQueues(key: string): void {
    const record = this.get(key)
    if (record === undefined) return
    if (record.timers !== undefined) this.withTimers.add(key)
    for (const id in record.timers) this.#enterTimer(key, record, id)
  }

  #leave(key: string): void {
    const record = this.get(key)
    this.#count(record, -1)
    if (record?.failure !== undefined) this.failed.delete(key)
    this.leaveQueues(key)
  }

  protected leaveQueues(key: string): void {
    const record = this.get(key)
    if (record === undefined) return
    this.queue.failures.remove(key)
    this.withTimers.delete(key)
    for (const id in record.timers) this.#leaveTimer(record, id)
  }

  /**
   * Indexes one entry of a record's `timers`, which holds both timers and tasks. If the record's
   * migration has failed, its timers are not queued: they cannot run, and would be reported as due
   * over and over. Its tasks are still queued, because a task does not use the record's state.
   */
  #enterTimer(key: string, { timers, failure }: StoredRecord, id: string): void {
    this.queue.failures.update(key, timers ?? {}, id)
    if (failure === undefined || isTask(timers?.[id])) this.queue.enter(timers?.[id], id, key)
  }

  #leaveTimer({ timers }: StoredRecord, id: string): void {
    this.queue.leave(timers?.[id])
  }

  #count(record: StoredRecord | undefined, change: number): void {
    if (record?.state === undefined) return
    const { version } = record
    this.size += change
    this.sizeByVersion.set(version, (this.sizeByVersion.get(version) ?? 0) + change)
  }
}
