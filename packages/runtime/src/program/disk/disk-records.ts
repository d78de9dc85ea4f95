// The records of a shard on disk. The member `state` of the tree is their cache, so batches and changes work as in memory.
//
// A read only adds to the cache. A record enters the queues of timers, tasks and failures when a change is applied to it, or
// when its first timer is nearly due, and leaves them when it is evicted. Records with tasks or failed work are never evicted.
import { QuorateError } from '@quorate/core'
import type { RawKey } from '../../disk/key-range.ts'
import type { Change } from '../../json/changes.ts'
import type { Tree } from '../../json/tree.ts'
import { ignore } from '../../time/waiting.ts'
import type { Program } from '../program.ts'
import { fieldsToAdd } from '../store/records/default-fields.ts'
import { RecordIndex } from '../store/records/record-index.ts'
import type { KeyScan } from '../store/records/record-index.ts'
import type { StoredRecord } from '../store/records/record.ts'
import type { TimersAndTasks } from '../store/tasks/task-index.ts'
import { isTimer } from '../store/timers/stored-timers.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers } from './disk-members.ts'
import { FailedOnDisk } from './failed-on-disk.ts'
import { earlier, idOf, rawOf, timeOf, timedKey } from './row-keys.ts'

/**
 * The key prefixes in the table `derived`: records that stay in memory, the first timer that can fire in each other record,
 * and all records that have timers.
 */
const [PINNED, DUE, WITH_TIMERS] = ['p', 't', 'w']
/** A cached record takes about this much heap, plus twice the length of its key and row. */
const SLOT_BYTES = 300
/** A load also takes the timers that are due within this time. */
const AHEAD_MS = 1_000
/** Eviction stops once the cache has shrunk to this fraction of its budget. */
const TRIMMED_RATIO = 0.9

/** A cached key, which need not have a record. */
interface Slot {
  position: RawKey | undefined
  hasRow: boolean
  isListed: boolean
  /** Its stored row under {@link PINNED} or {@link DUE}. */
  wake: RawKey | undefined
  /** Whether it has a stored row under {@link WITH_TIMERS}. */
  hasTimers: boolean
  bytes: number
  isQueued: boolean
  /** Whether it has changed again since the last eviction passed it. */
  isUsed: boolean
}

/** What the root stores about the records. */
export interface SavedRecords {
  readonly size: number
  readonly versions: readonly (readonly [version: number, records: number])[]
  readonly failed: number
  readonly timers: number
  readonly fits: string | undefined
}

export interface RecordsContext {
  readonly members: DiskMembers
  readonly program: Program
  cacheBytesMax(): number
  /** Called after timers have been loaded into the queue. */
  onLoaded(): void
}

export class DiskRecords extends RecordIndex {
  override readonly failed: FailedOnDisk
  readonly members: DiskMembers
  /** The keys whose changes have not been written to the tables yet. */
  readonly dirty: Set<string> = new Set()
  /** The heap that the dirty records took before their changes. */
  dirtyBytes = 0
  readonly #context: RecordsContext
  /** Least recently inserted first. */
  readonly #slots = new Map<string, Slot>()
  readonly #pinned = new Map<string, Slot>()
  /** The bytes of `#slots`. */
  #bytes = 0
  /** The bytes of all pinned records, including those that are still in `#slots`. */
  #pinnedBytes = 0
  #isTrimQueued = false
  /** No record outside the queues has an earlier row under {@link DUE}; `undefined` if none has any. */
  #horizon: RawKey | undefined
  /** Set during a load. Its `horizon` is the earliest due row of the records that were evicted meanwhile. */
  #loading: { horizon: RawKey | undefined } | undefined
  /** The records of the last load. If a small cache evicted them before their timers fire, it would load them endlessly. */
  #loaded: ReadonlySet<string> = new Set()
  /** Identifies the version and the fields of this host's program. */
  readonly #signature: string
  /** The signature that all records are known to fit. It saves each new leader a scan of all records. */
  #fits: string | undefined
  #unfitWrites = 0

  constructor(tree: Tree, queue: TimersAndTasks, context: RecordsContext) {
    super(tree, queue)
    this.members = context.members
    this.failed = new FailedOnDisk(context.members, (key) => this.get(key))
    this.#context = context
    this.#fits = this.#signature = JSON.stringify([
      context.program.version,
      context.program.initial,
    ])
  }

  override get pinnedBytes(): number {
    return this.#pinnedBytes
  }

  override get(key: string): StoredRecord | undefined {
    this.#slotOf(key)
    return this.records[key]
  }

  override keys(): never {
    throw new TypeError('the keys of records on disk must be scanned')
  }

  override scan(): KeyScan {
    return this.members.ids('state')
  }

  override sortedKeys(first: string, count: number): KeyScan {
    return this.members.listedIds(first, count)
  }

  override keysWithTimers(): KeyScan {
    this.writeDirty()
    return this.members.derivedIds(WITH_TIMERS)
  }

  override keysWithWork(): KeyScan {
    this.writeDirty()
    return this.members.derivedIds(PINNED)
  }

  override *keysToSweep(version: number): KeyScan {
    this.writeDirty()
    if (this.#fits === this.#signature && this.countBehind(version) === 0) return
    const unfitWrites = this.#unfitWrites
    let allFit = true
    for (const key of this.scan()) {
      if (typeof key === 'string' && this.#isUnfit(this.get(key))) allFit = false
      yield key
    }
    if (allFit && unfitWrites === this.#unfitWrites) this.#fits = this.#signature
  }

  override async load(): Promise<void> {}

  override loadDue(nowMs: number): Promise<void> | undefined {
    const { unloadedAt, nextAt } = this.queue
    // The queued timers that may fire come first, so a backlog is not loaded faster than it drains.
    const isNeeded = unloadedAt <= nowMs && unloadedAt < nextAt
    return isNeeded && this.#loading === undefined ? this.#loadFrom(nowMs) : undefined
  }

  override checkSound(): void {
    try {
      this.members.storage.check()
    } catch (cause) {
      // The replica stops with the cause, and callers retry on the next leader.
      const message = `the records cannot be read on this host: ${(cause as Error).message}`
      throw new QuorateError('UNAVAILABLE', message, { cause })
    }
  }

  override apply(change: Change): string {
    const key = change[1][1] ?? (change[2] as string)
    const slot = this.#slotOf(key)
    this.#enqueue(key, slot)
    super.apply(change)
    if (!this.dirty.has(key)) this.dirtyBytes += slot.bytes
    this.dirty.add(key)
    if (change[1].length <= 2) this.#place(key, slot)
    // A failed read stops the replica by itself.
    this.failed.replaceExample()?.catch(ignore)
    return key
  }

  /** Moves a record that a snapshot has put into the tree to the tables. */
  adopt(key: string): void {
    const slot = emptySlot(key)
    this.#slots.set(key, slot)
    this.#bytes += slot.bytes
    this.enter(key)
    slot.isQueued = true
    this.#place(key, slot)
    this.#write(key, slot)
    if (!isPinned(slot)) this.#evict(key, slot)
  }

  /** Passes the changed records to the tables. */
  writeDirty(): void {
    for (const key of this.dirty) this.#write(key, this.#slotOf(key))
    this.dirty.clear()
    this.dirtyBytes = 0
  }

  save(): SavedRecords {
    this.writeDirty()
    const versions = [...this.sizeByVersion]
    const { size, failed } = this
    return { size, versions, failed: failed.size, timers: this.queue.total, fits: this.#fits }
  }

  /** Opens a generation that is already on disk. It reads only the pinned records, and one failed record. */
  async open({ size, versions, failed, timers, fits }: SavedRecords): Promise<void> {
    this.size = size
    for (const [version, count] of versions) this.sizeByVersion.set(version, count)
    this.queue.unloaded = timers
    this.#fits = fits
    for (const key of this.members.derivedIds(PINNED)) {
      if (typeof key === 'string') this.#enqueue(key, this.#slotOf(key))
      else await key
    }
    await this.failed.open(failed)
    this.#setHorizon(DUE)
    await this.#loadFrom(-Infinity)
  }

  /** Evicts clean records. No batch may be running, since it changes the cached objects. */
  trim(): void {
    this.#isTrimQueued = false
    const bytesMax = this.#context.cacheBytesMax()
    if (this.#bytes <= bytesMax) return
    // A slot that is not evicted moves to the end of the map, where the loop visits it again. `left` bounds the loop.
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

  async #loadFrom(nowMs: number): Promise<void> {
    const loading: { horizon: RawKey | undefined } = (this.#loading = { horizon: undefined })
    const { rows, rest } = await this.members.derivedPage(this.#horizon ?? DUE)
    const late = rows.findIndex(([row]) => timeOf(row) > nowMs + AHEAD_MS)
    this.#loaded = new Set(rows.slice(0, late < 0 ? undefined : late).map(([row]) => idOf(row)))
    for (const key of this.#loaded) this.#enqueue(key, this.#slotOf(key))
    this.#setHorizon(earlier(rows[late]?.[0] ?? rest, loading.horizon))
    this.#loading = undefined
    this.#context.onLoaded()
  }

  #setHorizon(row: RawKey | undefined): void {
    this.#horizon = row
    this.queue.unloadedAt = timeOf(row)
  }

  /** A time limit may stop this anywhere: the record counts as cached only once its slot is set. */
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
    if (!this.#isTrimQueued && this.#bytes > this.#context.cacheBytesMax()) {
      queueMicrotask(() => this.trim())
      this.#isTrimQueued = true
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

  /** Assigns or removes the position of a key. Positions follow the order of the changes, like the keys of a plain object. */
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

  #write(key: string, slot: Slot): void {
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
      slot.bytes += 2 * this.members.write(slot.position as RawKey, key, record, slot.hasRow)
      slot.hasRow = true
    }
    this.#bytes += slot.bytes
    if (isPinned(slot)) this.#pinnedBytes += slot.bytes
    const isUnfit = this.#isUnfit(record)
    if (isUnfit) this.#unfitWrites++
    // This host cannot tell whether the record fits the program of another release.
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

  #isUnfit(record: StoredRecord | undefined): boolean {
    const { version, initial } = this.#context.program
    if (record?.state === undefined) return false
    return record.version !== version || fieldsToAdd(record, initial).length > 0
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
 * The row that causes a record to be loaded into the queues: when it is due if it has only ordinary timers, else at startup.
 *
 * The ordinary timers of a failed record need no row, because they wait for the change that repairs the record.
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
