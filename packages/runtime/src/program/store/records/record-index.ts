// What a replica derives from the records of its shard: counts, the keys that have timers or failures, and the entries of
// the timer queue. Each change updates it, so that nothing has to list all keys in one step.
import type { Clock } from '@quorate/core'
import type { Change } from '../../../json/changes.ts'
import type { Tree } from '../../../json/tree.ts'
import { isTask } from '../timers/stored-timers.ts'
import type { TimersAndTasks } from '../tasks/task-index.ts'
import { FailedInMemory } from './failed-records.ts'
import type { FailedRecords } from './failed-records.ts'
import type { StoredRecord, StoredRecords } from './record.ts'

const KEYS_PER_TURN = 8_192

/**
 * Keys that may have to be read from disk. A yielded promise resolves once more keys are available; a caller that cannot wait
 * for it asks again later. Records may change during the scan, but the scan misses no record that exists throughout.
 */
export type KeyScan = Generator<string | Promise<void>, void>

/** The records of one tree. It stays empty in a store with `initial`. */
export class RecordIndex {
  /** The number of keys that exist. */
  size = 0
  /** The keys that may have timers. */
  protected readonly withTimers: Set<string> = new Set()
  /** The records whose migration has failed. */
  readonly failed: FailedRecords = new FailedInMemory()
  /** The timers and tasks of all records. */
  readonly queue: TimersAndTasks
  protected readonly tree: Tree
  protected readonly sizeByVersion: Map<number, number> = new Map()

  constructor(tree: Tree, queue: TimersAndTasks) {
    this.tree = tree
    this.queue = queue
  }

  /** The estimated heap of the records on disk that cannot be evicted, as of their last write to the tables. */
  get pinnedBytes(): number {
    return 0
  }

  get(key: string): StoredRecord | undefined {
    return this.records[key]
  }

  /** Whether a key exists. A deleted key can still have a record for its tasks. */
  has(key: string): boolean {
    return this.get(key)?.state !== undefined
  }

  /** Like {@link scan}, but only for records in memory. */
  keys(): Generator<string, void> {
    return this.tree.index.iterate(this.records)
  }

  /** The keys of all records, in no order. */
  scan(): KeyScan {
    return this.keys()
  }

  /** The keys whose records may be outdated for a version. */
  keysToSweep(_version: number): KeyScan {
    return this.scan()
  }

  /** The keys that may have timers, tasks or failures. */
  *keysWithTimers(): KeyScan {
    yield* this.withTimers
  }

  /** The keys that may have tasks or failures. */
  keysWithWork(): KeyScan {
    return this.keysWithTimers()
  }

  /** The existing keys from `first` on, if the records are stored in order. `count` is the number that the caller expects to read. */
  sortedKeys(_first: string, _count: number): KeyScan | undefined {
    return undefined
  }

  /** Starts to load the next due timers into the queue, unless they are already there. */
  loadDue(_nowMs: number): Promise<void> | undefined {
    return undefined
  }

  /** Throws if a disk read has failed, because a batch may then have missed a record. */
  checkSound(): void {}

  /** The number of records that have yet to reach `version`, including the failed ones. */
  countBehind(version: number): number {
    return this.size - (this.sizeByVersion.get(version) ?? 0)
  }

  /** Reads the records of a snapshot. */
  async load(clock: Pick<Clock, 'defer'>): Promise<void> {
    let count = 0
    for (const key of this.keys()) {
      this.enter(key)
      if (++count % KEYS_PER_TURN === 0) await new Promise<void>((resolve) => clock.defer(resolve))
    }
  }

  /** Applies a change to the tree, and returns the key of its record. Paths have the form `state, key, member, …`. */
  apply(change: Change): string {
    const path = change[1]
    const key = path[1] ?? (change[2] as string)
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
   * The timers of a failed record cannot run, and stay out of the queue, where they would be due again and again. Its tasks
   * are queued, because they do not need the state.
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
