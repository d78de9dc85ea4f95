// Keeps the records of a shard on disk. The property `state` of the shard's in-memory JSON tree
// serves as a cache of the records. The code that runs commands and applies committed changes is
// therefore the same as for a shard in memory.
//
// A record can hold timers, tasks, and failures (failed timers and tasks). The shard schedules and
// tracks these in in-memory queues. Reading a record only adds the record to the cache. Its timers,
// tasks and failures enter the queues when a change is applied to the record, or when its first
// timer is nearly due. They leave the queues when the record is evicted from the cache. A record
// with tasks or failures is pinned: it is never evicted.
//
// Reads are synchronous. A caller that knows its keys in advance first waits for `preload`, which
// fetches their rows without adding the records to the cache.
//
// Migrations, imports and reshards replace each record as a whole, and do not use it again. Such a
// record is written and evicted directly after its log entry, so that it displaces no other record.
import { QuorateError, assert, defined } from '@quorate/core'
import type { RawKey } from '../../disk/key-range.ts'
import type { Change } from '../../json/changes.ts'
import type { Tree } from '../../json/tree.ts'
import { ignore } from '../../time/waiting.ts'
import type { Program } from '../program.ts'
import { isOutdated, lacksFields } from '../store/records/default-fields.ts'
import { RecordIndex } from '../store/records/record-index.ts'
import type { KeyScan } from '../store/records/record-index.ts'
import type { StoredRecord } from '../store/records/record.ts'
import type { TimersAndTasks } from '../store/tasks/task-index.ts'
import { isTimer } from '../store/timers/stored-timers.ts'
import type { DiskIndexes, SavedIndex } from './disk-indexes.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers } from './disk-members.ts'
import { FailedOnDisk } from './failed-on-disk.ts'
import { earlier, idOf, rawOf, timeOf, timedKey } from './row-keys.ts'
import { jsonOfRow, versionOfRow } from './row-parts.ts'

/**
 * The key prefixes of three indexes in the database table `derived`. `PINNED` lists the pinned
 * records. `DUE` lists the unpinned records that have timers, ordered by the due time of their
 * first timer. `WITH_TIMERS` lists all records that have timers.
 */
const [PINNED, DUE, WITH_TIMERS] = ['p', 't', 'w']
/**
 * A cached record takes about this many bytes of heap, plus twice the length of its key and twice
 * its size on disk.
 */
const SLOT_BYTES = 300
/** When due timers are loaded from disk, timers that are due within this time are loaded too. */
const AHEAD_MS = 1_000
/** Eviction stops once the cache has shrunk to this fraction of its budget. */
const TRIMMED_RATIO = 0.9
/** One load of due timers ends once its records fill this fraction of the cache's budget. */
const DUE_RATIO = 0.5
/** Work that reads many records pauses once it has loaded this many bytes into a full cache. */
const EXCESS_BYTES_MAX = 4_194_304
/**
 * The limit on a page of rows that is read ahead, in bytes and as a fraction of the cache's budget.
 * The records of such a page fit in one page of a reshard.
 */
const PAGE_AHEAD = { bytes: 212_992, ratio: 0.125 }
/** Once this many outdated records have been updated in the order of their rows, a sweep is assumed. */
const SWEPT_RUN = 8

/** The cache entry of a key. A key without a record can have an entry too. */
interface Slot {
  position: RawKey | undefined
  hasRow: boolean
  isListed: boolean
  /** The record's index key in {@link PINNED} or {@link DUE}, if either index lists the record. */
  wake: RawKey | undefined
  /** Whether the index {@link WITH_TIMERS} lists the record. */
  hasTimers: boolean
  bytes: number
  /** Whether the record's timers, tasks and failures are in the in-memory queues. */
  isQueued: boolean
  /**
   * Whether the record was changed again after it entered the queues. If so,
   * {@link DiskRecords.trim} clears this flag instead of evicting the record.
   */
  isUsed: boolean
}

/**
 * A summary of the records. It is saved with each database commit, so that the host need not scan
 * the records after a restart.
 */
export interface SavedRecords {
  readonly size: number
  readonly versions: readonly (readonly [version: number, records: number])[]
  readonly failed: number
  readonly timers: number
  readonly fits: string | undefined
  readonly sweptTo?: RawKey | undefined
  /** A release without indexes does not keep this field; see `disk-indexes.ts`. */
  readonly indexes?: readonly SavedIndex[] | undefined
}

export interface RecordsContext {
  readonly members: DiskMembers
  readonly indexStorage: DiskIndexes
  readonly program: Program
  cacheBytesMax(): number
  /** Called after timers have been loaded into the queue. */
  onLoaded(): void
}

export class DiskRecords extends RecordIndex {
  override readonly failed: FailedOnDisk
  override readonly indexStorage: DiskIndexes
  readonly members: DiskMembers
  /** The keys whose changes have not been written to the tables yet. */
  readonly dirty: Set<string> = new Set()
  /** The estimated heap size of the records in `dirty`, measured before they were changed. */
  dirtyBytes = 0
  readonly #context: RecordsContext
  /** The cache entries in eviction order, oldest first. */
  readonly #slots = new Map<string, Slot>()
  readonly #pinned = new Map<string, Slot>()
  /** The estimated heap size of the entries in `#slots`. */
  #bytes = 0
  /**
   * The estimated heap size of all pinned records, including those that `trim` has not yet moved
   * from `#slots` to `#pinned`.
   */
  #pinnedBytes = 0
  /** The bytes that were loaded into the full cache since the last `trim`. If any, a `trim` is queued. */
  #excessBytes = 0
  /**
   * The key in the index {@link DUE} at which the next load of due timers starts. The records with
   * earlier index keys are already in the queues. The value is `undefined` if there is nothing to
   * load.
   */
  #horizon: RawKey | undefined
  /**
   * Set while due timers are being loaded. `horizon` is the earliest {@link DUE} index key among
   * the records that were evicted during the load.
   */
  #loading: { horizon: RawKey | undefined } | undefined
  /**
   * The keys of the records that the last load of due timers found. These records are not evicted
   * while they have timers. Otherwise a small cache could evict and reload them endlessly before
   * their timers fire.
   */
  #loaded: ReadonlySet<string> = new Set()
  /**
   * Identifies this host's program (the application's definition of the store) by its version and
   * its initial record.
   */
  readonly #signature: string
  /**
   * The signature of a program that the records are known to fit. They fit if each record of the
   * program's version has all fields of the program's initial record. If this value equals
   * `#signature`, a sweep needs only the versions of the records.
   */
  #fits: string | undefined
  #unfitWrites = 0
  /**
   * The position at which the next sweep begins. Every replica infers it from the order in which
   * outdated records are updated, because all replicas have their rows in the same order. A wrong
   * value only costs time, because a sweep ends with the rows before this position.
   */
  #sweptTo: RawKey | undefined
  /** The positions of the latest updates of outdated records, as long as they ascend. */
  readonly #run: RawKey[] = []
  /** The keys that the current log entry has replaced as a whole, and that had no recent change. */
  readonly #replaced: string[] = []

  constructor(tree: Tree, queue: TimersAndTasks, context: RecordsContext) {
    super(tree, queue)
    this.members = context.members
    this.indexStorage = context.indexStorage
    this.failed = new FailedOnDisk(context.members, (key) => this.get(key))
    this.#context = context
    this.members.aheadBytesMax = () =>
      Math.min(PAGE_AHEAD.bytes, PAGE_AHEAD.ratio * context.cacheBytesMax())
    this.#fits = this.#signature = JSON.stringify([
      context.program.version,
      context.program.initial,
    ])
  }

  override get pinnedBytes(): number {
    return this.#pinnedBytes
  }

  override get needsPause(): boolean {
    return this.#excessBytes >= EXCESS_BYTES_MAX
  }

  override get preloads(): boolean {
    return !this.members.isReplaced && this.members.storage.preloads
  }

  override preload(keys: readonly string[]): Promise<void> | undefined {
    const { members } = this
    const cold = this.preloads ? keys.filter((key) => !this.#isCached(key)) : []
    if (cold.length === 0) return undefined
    return members.storage.preloader.load([...new Set(cold)].map((key) => members.lookupOf(key)))
  }

  override readAhead(first: string, count: number): Promise<unknown> | undefined {
    return this.#isCached(first) ? undefined : this.members.readFrom(first, count)
  }

  override get(key: string): StoredRecord | undefined {
    this.#slotOf(key)
    return this.records[key]
  }

  override peek(key: string): readonly [StoredRecord | undefined, number] {
    if (this.#isCached(key)) return super.peek(key)
    const found = this.members.read('state', key)
    return [found?.value as StoredRecord | undefined, found?.bytes ?? 0]
  }

  override noteAbsent(key: string): void {
    if (this.#isCached(key)) return
    const slot = emptySlot(key)
    this.#slots.set(key, slot)
    this.#bytes += slot.bytes
  }

  override jsonOf(key: string): string | undefined {
    if (this.#isCached(key)) return super.jsonOf(key)
    const stored = this.members.readRow('state', key)
    return stored && jsonOfRow(stored.row)
  }

  override storedBytesOf(key: string): number {
    return (this.#slotOf(key).bytes - SLOT_BYTES) / 2 - key.length
  }

  override keys(): never {
    throw new TypeError('the keys of records on disk must be scanned')
  }

  override scan(): KeyScan {
    return this.#scanFrom(undefined)
  }

  override sortedKeys(first: string, count: number): KeyScan {
    return this.members.listedIds(first, count)
  }

  override reversedKeys(prefix: string, end: string | undefined, count: number): KeyScan {
    return this.members.reversedIds(prefix, end, count)
  }

  override keysWithTimers(): KeyScan {
    this.writeDirty()
    return this.#paced(this.members.derivedIds(WITH_TIMERS))
  }

  override keysWithWork(): KeyScan {
    this.writeDirty()
    return this.members.derivedIds(PINNED)
  }

  override *keysToSweep(version: number, program: Program): KeyScan {
    this.writeDirty()
    const isDone = (): boolean => this.#fits === this.#signature && this.countBehind(version) === 0
    if (isDone()) return
    const unfitWrites = this.#unfitWrites
    let allFit = true
    for (const key of this.#scanFrom(this.#sweptTo)) {
      if (isDone()) return
      if (typeof key !== 'string') {
        yield key
        continue
      }
      const row = this.#isCached(key) ? undefined : this.members.ahead.get(key)?.row
      const own = row && versionOfRow(row)
      if (own !== undefined && (this.#fits === this.#signature || own !== program.version)) {
        if (own !== version) yield key
        continue
      }
      const [record] = this.peek(key)
      if (lacksFields(record, program)) allFit = false
      if (isOutdated(record, version, program)) yield key
    }
    if (allFit && unfitWrites === this.#unfitWrites) this.#fits = this.#signature
  }

  override async load(): Promise<void> {}

  override loadDue(nowMs: number): Promise<void> | undefined {
    const { unloadedAt, nextAt } = this.queue
    // Load due timers from disk only when the queue has no earlier timers left. This keeps a
    // backlog from being loaded faster than its timers fire.
    const isNeeded = unloadedAt <= nowMs && unloadedAt < nextAt
    return isNeeded && this.#loading === undefined ? this.#loadFrom(nowMs) : undefined
  }

  override checkSound(): void {
    try {
      this.members.storage.check()
    } catch (cause) {
      // The replica stops because of the storage error. Throw a retryable error, so that callers
      // retry on the next leader.
      const message = `the records cannot be read on this host: ${(cause as Error).message}`
      throw new QuorateError('UNAVAILABLE', message, { cause })
    }
  }

  override apply(change: Change): string {
    const key = change[1][1] ?? (change[2] as string)
    const slot = this.#slotOf(key)
    if (!slot.isQueued) this.#noteFirstChange(key, slot, change[1].length === 1)
    this.#enqueue(key, slot)
    super.apply(change)
    if (!this.dirty.has(key) && this.#replaced.at(-1) !== key) this.dirtyBytes += slot.bytes
    this.dirty.add(key)
    if (change[1].length <= 2) this.#place(key, slot)
    // Ignore a rejection, because a failed disk read already stops the replica.
    this.failed.replaceExample()?.catch(ignore)
    return key
  }

  override flush(): void {
    super.flush()
    if (this.#replaced.length === 0) return
    for (const key of this.#replaced.splice(0)) {
      const slot = this.#slotOf(key)
      // A command that creates a record changes it again.
      if (slot.isUsed) continue
      this.#write(key, slot)
      this.dirty.delete(key)
      if (!isPinned(slot)) this.#evict(key, slot)
    }
  }

  /**
   * Moves a record from the tree to the database tables, while a snapshot is being restored.
   *
   * @param item - the JSON of the snapshot's item that has the whole record, if it is known
   */
  adopt(key: string, item: string | undefined): void {
    const slot = emptySlot(key)
    this.#slots.set(key, slot)
    this.#bytes += slot.bytes
    this.enter(key)
    slot.isQueued = true
    this.#place(key, slot)
    this.#write(key, slot, item)
    if (!isPinned(slot)) this.#evict(key, slot)
  }

  /**
   * Writes the changed records to the tables. The tables buffer these writes until the next
   * database commit.
   */
  writeDirty(): void {
    for (const key of this.dirty) this.#write(key, this.#slotOf(key))
    this.dirty.clear()
    this.dirtyBytes = 0
  }

  save(): SavedRecords {
    this.writeDirty()
    const versions = [...this.sizeByVersion]
    const { size, failed } = this
    const [timers, fits] = [this.queue.total, this.#fits]
    const indexes = this.indexStorage.describe()
    return { size, versions, failed: failed.size, timers, fits, sweptTo: this.#sweptTo, indexes }
  }

  /**
   * Initializes this object from the tables that an earlier process has written. It reads only the
   * pinned records, and one example of a record whose migration has failed, if there is any.
   */
  async open({ size, versions, failed, timers, fits, sweptTo }: SavedRecords): Promise<void> {
    this.size = size
    for (const [version, count] of versions) this.sizeByVersion.set(version, count)
    this.queue.unloaded = timers
    if ((this.sizeByVersion.get(this.#context.program.version) ?? 0) > 0) this.#fits = fits
    this.#sweptTo = sweptTo
    for (const key of this.members.derivedIds(PINNED)) {
      if (typeof key === 'string') this.#enqueue(key, this.#slotOf(key))
      else await key
    }
    await this.failed.open(failed)
    this.#setHorizon(DUE)
    await this.#loadFrom(-Infinity)
  }

  /**
   * Evicts records if the cache exceeds its budget. Records with unwritten changes are kept. Do not
   * call this method while a batch of commands is running, because the batch changes the cached
   * objects.
   */
  trim(): void {
    this.#excessBytes = 0
    const bytesMax = this.#context.cacheBytesMax()
    if (this.#bytes <= bytesMax) return
    // A skipped entry moves to the end of the map, where the loop visits it again. `left` keeps the
    // loop from running forever.
    let left = 2 * this.#slots.size
    for (const [key, slot] of this.#slots) {
      if (this.#bytes <= TRIMMED_RATIO * bytesMax || left-- === 0) return
      if (slot.isUsed || this.dirty.has(key) || (slot.wake && this.#loaded.has(key))) {
        slot.isUsed = false
        this.#slots.delete(key)
        this.#slots.set(key, slot)
      } else if (isPinned(slot)) {
        this.#slots.delete(key)
        this.#pinned.set(key, slot)
        this.#bytes -= slot.bytes
      } else this.#evict(key, slot)
    }
  }

  #isCached(key: string): boolean {
    return this.#slots.has(key) || this.#pinned.has(key)
  }

  *#scanFrom(position: RawKey | undefined): KeyScan {
    this.writeDirty()
    yield* this.#paced(this.members.idsInRowOrder(position))
  }

  /** Called before the first change of a record since it was loaded. */
  #noteFirstChange(key: string, { position }: Slot, isWhole: boolean): void {
    if (isWhole) this.#replaced.push(key)
    if (position === undefined) return
    if (!isWhole && !lacksFields(this.records[key], this.#context.program)) return
    const run = this.#run
    if (position <= (run.at(-1) ?? '')) run.length = 0
    // The run may end with records that commands have migrated, so only its start is certain.
    if (run.push(position) === SWEPT_RUN) this.#sweptTo = run.splice(0)[0]
  }

  /** Pauses a scan whose caller reads the records, so that the queued `trim` can run. */
  *#paced(scan: KeyScan): KeyScan {
    for (const key of scan) {
      if (this.needsPause) yield Promise.resolve()
      yield key
    }
  }

  async #loadFrom(nowMs: number): Promise<void> {
    const loading: { horizon: RawKey | undefined } = (this.#loading = { horizon: undefined })
    const { rows, rest } = await this.members.derivedPage(this.#horizon ?? DUE)
    const due = rows.filter(([row]) => timeOf(row) <= nowMs + AHEAD_MS)
    const preloading = this.preload(due.map(([row]) => idOf(row)))
    if (preloading !== undefined) await preloading
    const loaded = (this.#loaded = new Set<string>())
    const bytesMax = DUE_RATIO * this.#context.cacheBytesMax()
    let [bytes, next] = [0, rest]
    for (const [row] of rows) {
      // `bytes` starts at 0, so even the smallest cache loads one record.
      if (bytes > bytesMax || timeOf(row) > nowMs + AHEAD_MS) {
        next = row
        break
      }
      const key = idOf(row)
      const slot = this.#slotOf(key)
      loaded.add(key)
      this.#enqueue(key, slot)
      bytes += slot.bytes
    }
    this.#setHorizon(earlier(next, loading.horizon))
    this.#loading = undefined
    this.#context.onLoaded()
  }

  #setHorizon(row: RawKey | undefined): void {
    this.#horizon = row
    this.queue.unloadedAt = timeOf(row)
  }

  /**
   * Returns the cache entry of a key, and reads the record from disk if it is not cached.
   *
   * This method can run as part of a command or query. If that function exceeds its time limit, a
   * watchdog thread stops it between any two instructions. Such a stop is safe here, because the
   * record counts as cached only after its entry has been added to `#slots`.
   */
  #slotOf(key: string): Slot {
    const cached = this.#slots.get(key) ?? this.#pinned.get(key)
    if (cached !== undefined) return cached
    const found = this.members.read('state', key)
    const slot = emptySlot(key)
    if (found !== undefined) {
      const record = (this.records[key] = found.value as StoredRecord)
      slot.position = found.position
      slot.hasRow = true
      slot.isListed = record.state !== undefined
      slot.wake = wakeOf(key, record)
      slot.hasTimers = hasTimers(record)
      slot.bytes += 2 * found.bytes
    }
    this.#slots.set(key, slot)
    this.#bytes += slot.bytes
    if (isPinned(slot)) this.#pinnedBytes += slot.bytes
    if (this.#bytes > this.#context.cacheBytesMax()) {
      if (this.#excessBytes === 0) queueMicrotask(() => this.trim())
      this.#excessBytes += slot.bytes
    }
    return slot
  }

  #enqueue(key: string, slot: Slot): void {
    slot.isUsed = slot.isQueued
    if (slot.isQueued) return
    slot.isQueued = true
    const { size } = this.queue
    this.enterQueues(key)
    this.queue.unloaded -= this.queue.size - size
  }

  #evict(key: string, slot: Slot): void {
    assert(!this.dirty.has(key), 'a record is written before it is evicted')
    assert(!isPinned(slot), 'a record with tasks or failures stays in memory')
    if (slot.isQueued && slot.wake !== undefined) {
      const { size } = this.queue
      this.leaveQueues(key)
      this.queue.unloaded += size - this.queue.size
      this.#setHorizon(earlier(this.#horizon, slot.wake))
      if (this.#loading) this.#loading.horizon = earlier(this.#loading.horizon, slot.wake)
    }
    this.withTimers.delete(key)
    this.#slots.delete(key)
    this.#bytes -= slot.bytes
    delete this.records[key]
    this.tree.index.deleted(this.records, key)
  }

  /**
   * Assigns a position to a new record, or removes the position of a deleted record. A position is
   * the database key under which a record is stored, and determines the record's place in a
   * snapshot. Positions are assigned in the order in which changes are applied, so that a snapshot
   * lists the records in the same order as a plain object would.
   */
  #place(key: string, slot: Slot): void {
    const record = this.records[key]
    if (record === undefined) {
      if (slot.position !== undefined) this.members.remove('state', key, slot.position, slot.hasRow)
      slot.position = undefined
      slot.hasRow = false
    } else if (slot.position === undefined || slot.isListed !== (record.state !== undefined)) {
      slot.isListed = record.state !== undefined
      slot.position = this.members.place('state', key, slot.position, slot.isListed)
    }
  }

  #write(key: string, slot: Slot, item?: string): void {
    const record = this.records[key]
    if (isPinned(slot)) this.#pinnedBytes -= slot.bytes
    this.#setWake(slot, record && wakeOf(key, record))
    if (hasTimers(record) !== slot.hasTimers) {
      const had = slot.hasTimers
      this.members.derived.set(WITH_TIMERS + rawOf(key), had ? undefined : MARK, had)
      slot.hasTimers = !had
    }
    if (this.#pinned.delete(key)) this.#slots.set(key, slot)
    else this.#bytes -= slot.bytes
    slot.bytes = SLOT_BYTES + 2 * key.length
    if (record !== undefined) {
      const position = defined(slot.position, 'a record gets its position when it is created')
      slot.bytes += 2 * this.members.write(position, key, record, slot.hasRow, item)
      slot.hasRow = true
    }
    this.#bytes += slot.bytes
    if (isPinned(slot)) this.#pinnedBytes += slot.bytes
    const isUnfit = lacksFields(record, this.#context.program)
    if (isUnfit) this.#unfitWrites++
    // Reset `#fits` if the record does not fit this host's program. Also reset `#fits` if it holds
    // another program's signature, because this host cannot check the record against that program.
    if (isUnfit || this.#fits !== this.#signature) this.#fits = undefined
  }

  #setWake(slot: Slot, wake: RawKey | undefined): void {
    const { derived } = this.members
    const before = slot.wake
    if (wake === before) return
    if (before !== undefined) derived.set(before, undefined, true)
    if (wake !== undefined) derived.set(wake, MARK, false)
    slot.wake = wake
  }
}

function emptySlot(key: string): Slot {
  return {
    position: undefined,
    hasRow: false,
    isListed: false,
    wake: undefined,
    hasTimers: false,
    bytes: SLOT_BYTES + 2 * key.length,
    isQueued: false,
    isUsed: false,
  }
}

function isPinned({ wake }: Slot): boolean {
  return wake?.[0] === PINNED
}

function hasTimers(record: StoredRecord | undefined): boolean {
  return record?.timers !== undefined && Object.keys(record.timers).length > 0
}

/**
 * Returns the record's index key in {@link DUE} or {@link PINNED}, if it needs one. The index
 * determines when the record is loaded into the queues. A record that has only ordinary timers is
 * listed in {@link DUE}, and is loaded when its first timer is due. A record that has tasks,
 * failures or a timer with an `overdraft` (a task result stored beyond the quota) is listed in
 * {@link PINNED}, and is loaded at startup.
 *
 * A record whose migration has failed is not listed in {@link DUE}. Its timers cannot fire until a
 * change repairs the record, and applying that change loads the record into the queues.
 */
function wakeOf(key: string, { timers, failure }: StoredRecord): RawKey | undefined {
  let at = Infinity
  for (const id in timers) {
    const timer = timers[id]
    if (!isTimer(timer) || timer.overdraft) return PINNED + rawOf(key)
    at = Math.min(at, timer.at)
  }
  return at === Infinity || failure !== undefined ? undefined : timedKey(DUE, at, key)
}
