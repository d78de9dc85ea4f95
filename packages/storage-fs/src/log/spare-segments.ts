// Keeps one segment ready, filled with zeros and durable, so that a change of segments costs
// a rename, and so that a full disk shows before a write depends on it.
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
  readonly #bytes: number
  readonly #ballast: Ballast
  readonly #descriptors: DescriptorWait
  #count = 0
  #building: Promise<Spare | QuorateError> | undefined
  /** Whether the disk had no room for the last one that was to be built. */
  #isMissing = false
  #isReady = false
  /** Whether the file system reported no room for the one that is being built. */
  #isDoubtful = false
  #isUntried = false
  /** Until when the room that the file system reports is no sign of any, because the last one had none. */
  #overQuotaUntil = Number.NEGATIVE_INFINITY

  constructor(context: JournalContext, descriptors: DescriptorWait) {
    this.#descriptors = descriptors
    this.#fs = context.fs
    this.#clock = context.clock
    this.#pipe = context.pipe
    this.#directory = `${context.directory}/${LOG_DIRECTORY}`
    this.#bytes = context.segmentBytes
    this.#ballast = context.ballast
  }

  /** Whether the next one is complete: until then the disk may have no room for it. */
  get isReady(): boolean {
    return this.#isReady
  }

  /** Whether the disk had no room for the next one, or is not expected to have any. */
  get mayBeMissing(): boolean {
    return !this.#isReady && (this.#isMissing || this.#isDoubtful)
  }

  /** Whether the process lacked a descriptor or memory for the next one, so that the attempt has shown nothing of the disk. */
  get isUntried(): boolean {
    return this.#isUntried
  }

  /**
   * Waits for the next one, and builds it again if there is a sign of room: an attempt in vain fills the disk for a
   * moment, and may fail a snapshot.
   */
  async retry(hasFailed: () => boolean): Promise<void> {
    await this.#building
    const isOverQuota = this.#clock.now() < this.#overQuotaUntil
    if (hasFailed()) return
    if (this.#isUntried || (this.mayBeMissing && !isOverQuota && this.#mayFit()))
      await (this.#building = this.#buildNext())
  }

  /** A segment was removed, which a quota does not show. */
  expectRoom(): void {
    this.#overQuotaUntil = Number.NEGATIVE_INFINITY
  }

  /** Whether the disk still has no room for one, and there is no reserve to give up. */
  async isExhausted(): Promise<boolean> {
    if (!this.#isMissing || this.#ballast.isHeld) return false
    // What had no room may have been a larger one.
    const ready = await this.#building
    if (ready !== undefined && !(ready instanceof QuorateError)) return false
    if (!this.#mayFit()) return true
    // Only an attempt shows a quota.
    this.#building = this.#buildNext()
    return (await this.#building) instanceof QuorateError
  }

  /** Whether the file system reports room for one. */
  #mayFit(): boolean {
    try {
      return this.#fs.statfs(this.#directory).freeBytes >= this.#bytes
    } catch {
      return false
    }
  }

  /** Begins to build the next one, unless one is there. */
  prepare(): void {
    this.#building ??= this.#buildNext()
  }

  async #buildNext(): Promise<Spare | QuorateError> {
    this.#isDoubtful = !this.#mayFit()
    const spare = await this.#build(this.#bytes)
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
    // What failed a while ago may be possible now, and the reserve is for this.
    return spare instanceof Error ? this.#reclaim(this.#bytes) : spare
  }

  async #reclaim(bytes: number): Promise<Spare | QuorateError> {
    const spare = await this.#buildWithDescriptor(bytes)
    if (!(spare instanceof QuorateError) || spare.code !== 'NO_SPACE') return spare
    return (await this.#ballast.release()) ? this.#buildWithDescriptor(bytes) : spare
  }

  /** Builds one that a write waits for, as soon as the process has a free file descriptor. */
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

  /** Removes what is not used, once it has been built. */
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
