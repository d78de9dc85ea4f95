// Preallocates the spare: the next segment, filled with zeros and synced. A change of segments then costs only a
// rename, and a full disk is noticed before a write depends on the space.
import type { Clock } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { Fs, FsFile } from '../files/fs.ts'
import type { Ballast } from '../allocation/ballast.ts'
import type { DescriptorWait } from './descriptor-wait.ts'
import type { JournalContext } from './journal-context.ts'
import { isNoSpace, lacksResources } from '../files/fs.ts'
import { LOG_DIRECTORY } from '../format/layout.ts'
import type { FsOp, LogPipe } from '../pipe/log-pipe.ts'
import { discard } from '../allocation/segment-files.ts'
import type { SegmentSizes } from '../allocation/segment-sizes.ts'

/** How long a quota counts as full: only an attempt shows that it was raised. */
const QUOTA_RETRY_MS = 30_000
/** A spare is synced in parts: the syncs of the log wait in the disk's queue behind each. */
const SYNC_BYTES = 4_194_304

/** A file of zeros that waits to become a segment. */
export interface Spare {
  readonly file: FsFile
  readonly path: string
  readonly bytes: number
}

/** Builds spare segments in the background. */
export class SpareSegments {
  readonly #fs: Fs
  readonly #clock: Clock
  readonly #pipe: LogPipe
  readonly #directory: string
  readonly #sizes: SegmentSizes
  readonly #ballast: Ballast
  readonly #descriptors: DescriptorWait
  #count = 0
  #building: Promise<Spare | QuorateError> | undefined
  /** Whether the last build failed for lack of space. */
  #isMissing = false
  #isReady = false
  /** Whether the file system reported too little space when the current build began. */
  #isDoubtful = false
  #isUntried = false
  /**
   * Until when the reported free space is ignored. `statfs` does not show a quota, so a build that fails for lack of
   * space although enough is reported has probably met one.
   */
  #overQuotaUntil = Number.NEGATIVE_INFINITY

  constructor(context: JournalContext, descriptors: DescriptorWait) {
    this.#descriptors = descriptors
    this.#fs = context.fs
    this.#clock = context.clock
    this.#pipe = context.pipe
    this.#directory = `${context.directory}/${LOG_DIRECTORY}`
    this.#sizes = context.sizes
    this.#ballast = context.ballast
  }

  /** Whether the spare is complete. Until then, the disk may turn out to lack the space. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** Whether the build of the spare has failed for lack of space, or is expected to. */
  get mayBeMissing(): boolean {
    return !this.#isReady && (this.#isMissing || this.#isDoubtful)
  }

  /** Whether the last build failed for lack of descriptors or memory, which says nothing about free space. */
  get isUntried(): boolean {
    return this.#isUntried
  }

  /**
   * Waits for the spare, and retries a failed build only if it is likely to succeed. A build that fails takes all free
   * space for a moment, which could fail the very snapshot that is about to free some.
   */
  async retry(hasFailed: () => boolean): Promise<void> {
    await this.#building
    const isOverQuota = this.#clock.now() < this.#overQuotaUntil
    if (hasFailed()) return
    if (this.#isUntried || (this.mayBeMissing && !isOverQuota && this.#mayFit()))
      await (this.#building = this.#buildNext())
  }

  /** A segment was removed, so a build may succeed even under a quota that was just found full. */
  expectRoom(): void {
    this.#overQuotaUntil = Number.NEGATIVE_INFINITY
  }

  /** Whether the disk still has no space for a spare, and there is no ballast to delete. */
  async isExhausted(): Promise<boolean> {
    if (!this.#isMissing || this.#ballast.isHeld) return false
    // The build that failed may have been that of a larger segment, while the ordinary spare exists.
    const ready = await this.#building
    if (ready !== undefined && !(ready instanceof QuorateError)) return false
    if (!this.#mayFit()) return true
    // Only an attempt shows a quota.
    this.#building = this.#buildNext()
    return (await this.#building) instanceof QuorateError
  }

  /** Whether the file system reports enough space for a spare. */
  #mayFit(bytes: number = this.#bytes): boolean {
    try {
      return this.#fs.statfs(this.#directory).freeBytes >= bytes
    } catch {
      return false
    }
  }

  get #bytes(): number {
    return this.#sizes.bytes
  }

  /** Begins to build the spare, unless one of the right size exists. */
  prepare(): void {
    if (this.#building === undefined) this.#building = this.#buildNext()
    else if (this.#largerBytes() !== undefined) this.#building = this.#enlarge(this.#building)
  }

  /** The size that segments can grow to now, if any. They follow the ballast; `segment-sizes.ts` says why. */
  #largerBytes(): number | undefined {
    const bytes = Math.min(this.#ballast.bytes, this.#sizes.bytesMax)
    return bytes > this.#bytes && this.#mayFit(bytes) ? bytes : undefined
  }

  /** Builds a larger spare, whose size applies from then on. Returns `undefined` if that fails. */
  async #grow(bytes: number): Promise<Spare | undefined> {
    const spare = await this.#build(bytes)
    if (spare instanceof QuorateError) return undefined
    this.#sizes.bytes = bytes
    return spare
  }

  /**
   * Replaces an unused spare with a larger one. A frame that exceeds the spare gets a segment of its own, so a log of
   * only such frames would otherwise never grow, and each write would wait for a new file.
   */
  async #enlarge(building: Promise<Spare | QuorateError>): Promise<Spare | QuorateError> {
    const unused = await building
    if (unused instanceof QuorateError) return this.#buildNext()
    const bytes = this.#largerBytes()
    const larger = bytes === undefined ? undefined : await this.#grow(bytes)
    if (larger !== undefined) this.discard(unused)
    return larger ?? unused
  }

  async #buildNext(): Promise<Spare | QuorateError> {
    this.#isDoubtful = !this.#mayFit()
    const bytes = this.#largerBytes()
    const larger = bytes === undefined ? undefined : await this.#grow(bytes)
    const spare = larger ?? (await this.#build(this.#bytes))
    this.#isDoubtful = false
    this.#isReady = !(spare instanceof QuorateError)
    this.#isUntried = spare instanceof QuorateError && lacksResources(spare.cause)
    return spare
  }

  /** The next segment's file, of at least this size, or the reason why there is none. */
  async take(bytesMin: number): Promise<Spare | QuorateError> {
    if (bytesMin > this.#bytes) return this.#reclaim(bytesMin)
    const building = this.#building ?? this.#build(this.#bytes)
    // From now on the caller closes its file, also if `close` is called meanwhile.
    this.#building = undefined
    const spare = await building
    this.#isReady = false
    this.#isUntried = false
    // Space may have been freed since the build failed. If not, this is the moment to release the ballast.
    return spare instanceof Error ? this.#reclaim(this.#bytes) : spare
  }

  async #reclaim(bytes: number): Promise<Spare | QuorateError> {
    const spare = await this.#buildWithDescriptor(bytes)
    if (!(spare instanceof QuorateError) || spare.code !== 'NO_SPACE') return spare
    return (await this.#ballast.release()) ? this.#buildWithDescriptor(bytes) : spare
  }

  /** Builds a spare that a write waits for, as soon as the process has a free file descriptor. */
  async #buildWithDescriptor(bytes: number): Promise<Spare | QuorateError> {
    let spare = await this.#build(bytes)
    while (spare instanceof Error && (await this.#descriptors.waits(spare.cause)))
      spare = await this.#build(bytes)
    return spare
  }

  async #build(bytes: number): Promise<Spare | QuorateError> {
    const path = `${this.#directory}/spare-${++this.#count}.tmp`
    let file: FsFile | undefined
    try {
      file = this.#fs.open(path, 'wx+')
      const ops: FsOp[] = []
      for (let from = 0; from < bytes; from += SYNC_BYTES)
        ops.push(
          { op: 'zero', file, from, to: Math.min(bytes, from + SYNC_BYTES) },
          { op: 'sync', file },
        )
      await this.#pipe.background(ops)
      this.#isMissing = false
      return { file, path, bytes }
    } catch (cause) {
      discard(this.#fs, path, file)
      const isFull = isNoSpace(cause)
      // Another failure, such as a lack of descriptors, is no sign of room.
      this.#isMissing ||= isFull
      const isOverQuota = isFull && this.#mayFit()
      this.#overQuotaUntil = this.#clock.now() + (isOverQuota ? QUOTA_RETRY_MS : 0)
      const code = isFull ? 'NO_SPACE' : 'STORAGE_FAILED'
      const reason = cause instanceof Error ? cause.message : String(cause)
      return new QuorateError(code, `no room for another segment of ${bytes} bytes: ${reason}`, {
        cause,
      })
    }
  }

  /** Waits for a build in progress, and deletes the unused spare. */
  async close(): Promise<void> {
    const spare = await this.#building
    this.#building = undefined
    if (spare !== undefined && !(spare instanceof QuorateError)) this.discard(spare)
  }

  /** Removes an unused segment. */
  discard({ path, file }: Spare): void {
    discard(this.#fs, path, file)
  }
}
