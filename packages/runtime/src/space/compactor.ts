// Makes the disk use of a host follow its live data. A snapshot policy sees one group and counts its writes; the
// compactor sees all groups, their deletes and the free space. See ADR 58.
import type { Clock, HostStorage, Logger, StorageSpace, Timer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { within } from '../time/waiting.ts'
import type { GroupSpace } from './group-space.ts'

const MIB = 1_048_576
const ROUND_MS = 1_000
/** So many applied bytes start a round early, and the host counts as busy for `BUSY_MS`. */
const ROUND_BYTES = 8 * MIB
const BUSY_MS = 2_000
/** Garbage that a group may keep, in multiples of its snapshot: the fallback and two intervals of log. */
const GARBAGE_FACTOR = 3
/** Garbage that all groups together may keep beyond that. */
const SLACK_BYTES = 64 * MIB
const BUSY_SLACK_BYTES = 256 * MIB
/** The most of all durable state that is reserved for rewriting or copying one state. A state that does not fit is streamed. */
const COPY_SHARE_MAX = 1 / 8
/** How long one group may delay the compactions of the others. */
const PATIENCE_MS = 60_000
/** Free space that decides what may be written, in multiples of the low-water mark. */
const FREE = {
  /** With less than this besides a snapshot of every group, space is short. */
  ample: 2,
  /** If a compaction would leave less, the log is reclaimed first. */
  afterCompaction: 1 / 2,
  /** A copy of a state must leave this. */
  afterCopy: 1 / 4,
  /** A durable state machine needs this to flush. */
  beforeFlush: 1 / 16,
}
/** The low-water mark is divided among the groups, into at least so many shares. */
const SHARES_MIN = 16
/** Parts of a group's share. */
const OF_SHARE = {
  /** The log that it may retain while space is short. */
  retainedLog: 1 / 2,
  /** The most garbage that it may keep while space is low. */
  garbageMax: 1 / 4,
  /** Less garbage is not worth the syncs of a snapshot. */
  garbageMin: 1 / 32,
}
/** The part of its own size that a snapshot must free, while space is short or low. */
const GAIN_MIN = { short: 1 / 2, low: 1 / 32 }

/** What a compactor needs of its host. */
export interface CompactorContext {
  readonly clock: Clock
  readonly logger: Logger
  readonly storage: Pick<HostStorage, 'space' | 'spaceLow'>
  groups(): readonly GroupSpace[]
  /** Called after each measurement of the free space. */
  measured(): void
}

/** Compacts the groups of one host, one at a time. Does nothing on a storage without `space`. */
export class Compactor {
  /** Whether the disk lacks the space for fallbacks, and for snapshots of all groups at once. */
  isShort = false
  readonly #context: CompactorContext
  readonly #stop = new AbortController()
  /** The part of the low-water mark that falls to one group. */
  #shareBytes = 0
  #appliedBytes = 0
  /** The total size of the full snapshots that are being written for peers. */
  #copyingBytes = 0
  /** The free bytes above the low-water mark that the host needs for its own groups. */
  #reservedBytes = 0
  #busyUntil = -Infinity
  #isCompacting = false
  #timer: Timer | undefined

  constructor(context: CompactorContext) {
    this.#context = context
  }

  /** The most bytes of log that a group may keep behind its snapshot. */
  get retainedBytesMax(): number {
    return this.isShort ? this.#shareBytes * OF_SHARE.retainedLog : Infinity
  }

  /** Begins the rounds, once the storage is open. */
  start(): void {
    this.#schedule(ROUND_MS)
  }

  /** A group has applied entries of this size. */
  applied(bytes: number): void {
    this.#appliedBytes += bytes
    if (this.#appliedBytes < ROUND_BYTES) return
    this.#appliedBytes = 0
    this.#busyUntil = this.#context.clock.now() + BUSY_MS
    this.#schedule(0)
  }

  /** The bytes that can be added before the host is low on space; infinity if that is unknown. */
  roomBytes(): number {
    const lowWaterBytes = this.#context.storage.space?.lowWaterBytes ?? 0
    return Math.max(0, this.#unclaimedBytes() - lowWaterBytes - this.#reservedBytes)
  }

  /** Whether a transfer fits beside those in progress. A state machine whose own write finds the disk full stops its replica. */
  fits(bytes: number): boolean {
    const marginBytes = (this.#context.storage.space?.lowWaterBytes ?? 0) * FREE.afterCopy
    // After deletes, a small snapshot may be what frees the disk.
    return this.#unclaimedBytes() - bytes >= Math.min(bytes, marginBytes)
  }

  /**
   * Reserves the space to fetch a snapshot from `offset` on, and to restore it.
   *
   * @throws QuorateError `NO_SPACE`
   */
  admit(group: GroupSpace, sizeBytes: number, offset: number): void {
    const bytes = sizeBytes - offset + group.restoreCost(sizeBytes)
    if (!this.fits(bytes)) {
      const message = `receiving a snapshot needs ${bytes} bytes, which do not fit on the disk; delete data or enlarge the volume`
      throw new QuorateError('NO_SPACE', message)
    }
    group.fetchingBytes = bytes
  }

  /** Reserves `bytes` while `write` copies a durable state for a peer. */
  async copy(bytes: number, write: () => Promise<unknown>): Promise<void> {
    this.#copyingBytes += bytes
    try {
      await write()
    } finally {
      this.#copyingBytes -= bytes
    }
  }

  /** Begins no more compactions. */
  close(): void {
    this.#stop.abort()
    this.#timer?.cancel()
  }

  get #garbageBytesMin(): number {
    return this.#shareBytes * OF_SHARE.garbageMin
  }

  #unclaimedBytes(): number {
    const { space } = this.#context.storage
    if (space === undefined) return Infinity
    const incoming = this.#context.groups().reduce((sum, group) => sum + group.incomingBytes, 0)
    return space.measure() - this.#copyingBytes - incoming
  }

  #schedule(delayMs: number): void {
    const { clock, storage, logger } = this.#context
    const { space } = storage
    if (space === undefined || this.#stop.signal.aborted) return
    this.#timer?.cancel()
    this.#timer = clock.setTimer(delayMs, () => {
      this.#schedule(ROUND_MS)
      this.#round(space).catch((error: unknown) => logger.warn({ error }, 'compaction failed'))
    })
  }

  async #round(space: StorageSpace): Promise<void> {
    const groups = this.#context.groups()
    this.#measure(space, groups)
    if (this.#isCompacting) return
    this.#isCompacting = true
    try {
      await (this.isShort ? this.#makeRoom(space, groups) : this.#trim(space, groups))
    } finally {
      this.#isCompacting = false
    }
  }

  #measure(space: StorageSpace, groups: readonly GroupSpace[]): void {
    let [largest, total, largestCopy, totalCopies] = [0, 0, 0, 0]
    for (const { costBytes, copyBytes } of groups) {
      largest = Math.max(largest, costBytes)
      total += costBytes
      largestCopy = Math.max(largestCopy, copyBytes)
      totalCopies += copyBytes
    }
    const reservedForCopy = Math.min(largestCopy, totalCopies * COPY_SHARE_MAX)
    this.#reservedBytes = Math.max(largest, reservedForCopy)
    space.reserve(this.#reservedBytes)
    const freeBytes = space.measure()
    this.isShort =
      this.#context.storage.spaceLow ||
      freeBytes < space.lowWaterBytes * FREE.ample + total + reservedForCopy
    this.#shareBytes = space.lowWaterBytes / Math.max(SHARES_MIN, groups.length)
    this.#context.measured()
  }

  /** With enough space: compacts the groups whose files are several times their state. */
  async #trim(space: StorageSpace, groups: readonly GroupSpace[]): Promise<void> {
    const isBusy = this.#context.clock.now() < this.#busyUntil
    const excessOf = (group: GroupSpace): number =>
      group.isMeasured && !group.isDonor
        ? group.garbageBeyond(GARBAGE_FACTOR * group.costBytes + this.#garbageBytesMin)
        : 0
    const excess = groups.reduce((sum, group) => sum + excessOf(group), 0)
    if (excess > (isBusy ? BUSY_SLACK_BYTES : SLACK_BYTES)) {
      for (const group of groups) {
        if (this.isShort || excessOf(group) === 0) continue
        // A group that is written replaces its fallback with the next snapshot. An idle one would keep it.
        await (group.isCompacted ? group.dropFallback() : this.#compact(group))
      }
    }
    // A busy log collects its garbage as it is written.
    if (!isBusy) await space.reclaim()
  }

  /** Short of space: drops the fallbacks, then compacts what pays and fits, the cheapest first. */
  async #makeRoom(space: StorageSpace, groups: readonly GroupSpace[]): Promise<void> {
    for (const group of groups) await this.#dropFallback(group)
    for (const group of groups.toSorted((a, b) => a.costBytes - b.costBytes)) {
      if (!this.#pays(group)) continue
      // Groups share the files of the log: reclaiming after several compactions copies less.
      if (space.measure() < group.costBytes + space.lowWaterBytes * FREE.afterCompaction)
        await space.reclaim()
      // A flush that finds the disk full stops its replica.
      const neededBytes = group.isDurable ? space.lowWaterBytes * FREE.beforeFlush : group.costBytes
      if (space.measure() < neededBytes) continue
      await this.#compact(group)
      await this.#dropFallback(group)
    }
    await space.reclaim()
  }

  /** While writes are refused, a much smaller gain is worth a snapshot, and worth restarting a transfer. */
  #pays(group: GroupSpace): boolean {
    const { spaceLow } = this.#context.storage
    if (group.isDue) return true
    if (group.isDonor && !spaceLow) return false
    // A durable state machine frees the space of deleted data when it flushes.
    if (group.isDurable && spaceLow) return !group.isCompacted
    // Commands that are still accepted must not use up the space below the low-water mark.
    const gainBytesMin = spaceLow
      ? Math.min(group.costBytes * GAIN_MIN.low, this.#shareBytes * OF_SHARE.garbageMax)
      : group.costBytes * GAIN_MIN.short
    const toleratedBytes = gainBytesMin + this.#garbageBytesMin
    return group.garbageBeyond(toleratedBytes + group.fallbackBytes) > 0 && !group.isCompacted
  }

  async #dropFallback(group: GroupSpace): Promise<void> {
    if (group.fallbackBytes > this.#garbageBytesMin) await group.dropFallback()
  }

  async #compact(group: GroupSpace): Promise<void> {
    const { signal } = this.#stop
    if (!signal.aborted) await within(this.#context.clock, group.compact(), PATIENCE_MS, { signal })
  }
}
