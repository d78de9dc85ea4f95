// Verifies finished segments and snapshots at a limited rate, so that corruption is found while other hosts still have
// the data. The pipe's background thread reads the files, so no write is delayed.
import type { Clock, GroupId, IndexRange, SnapshotMeta, Timer } from '@quorate/core'
import type { Fs } from '../files/fs.ts'
import { isFailedAllocation } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import type { Journal } from '../log/journal.ts'
import { SEGMENT_HEADER_BYTES } from '../format/layout.ts'
import type { LogPipe } from '../pipe/log-pipe.ts'
import { ReadBuffer } from './read-buffer.ts'
import type { Scrub } from './scrub-segment.ts'
import { READ_BYTES, SegmentScrub } from './scrub-segment.ts'
import { SnapshotScrub } from './scrub-snapshot.ts'
import type { Segment } from '../format/segment.ts'
import { positionAt } from '../format/segment.ts'
import { isDamage, openSnapshot, snapshotPath } from '../format/snapshot-file.ts'

/** A range of log entries that exist but cannot be read. */
export interface FaultyRange extends IndexRange {
  /** The group whose entries are damaged. */
  readonly group: GroupId
}

/** Damage that was found. */
export interface ScrubFinding {
  /** Where in the log it begins. */
  readonly position: number
  /** The number of its segment. */
  readonly segment: number
}

/** What a scrubber needs. */
export interface ScrubberContext {
  readonly fs: Fs
  readonly pipe: LogPipe
  readonly clock: Clock
  readonly journal: Journal
  readonly directory: string
  readonly store: Uint8Array
  readonly bytesPerSecond: number
  /** Called with the number of bytes that were read. */
  readonly scrubbed: (bytes: number) => void
  /** Damage was found, and the affected entries are marked. Called once for each place. */
  readonly found: (finding: ScrubFinding) => void
  /** A group's snapshot, current or previous, is damaged. Called in each round while it exists. */
  readonly snapshotFound: (image: GroupImage, meta: SnapshotMeta, reason: string) => void
}

/** A snapshot that a group can start from. */
interface KeptSnapshot {
  readonly image: GroupImage
  readonly meta: SnapshotMeta
}

/** Verifies the log and the snapshots in endless rounds. */
export class Scrubber {
  readonly #context: ScrubberContext
  readonly #buffer = new ReadBuffer()
  readonly #told = new Set<number>()
  /** What is being read. */
  #scrub: Scrub | undefined
  /** The number of the segment that was read last. */
  #lastSegment = 0
  /** The segment that was being written when the round began: the log may grow faster than it is read. */
  #roundEnd = 0
  /** The snapshots that are left in this round. */
  #snapshots: Iterator<KeptSnapshot, undefined> | undefined
  #timer: Timer | undefined
  #work: Promise<void> = Promise.resolve()
  #closed = false

  constructor(context: ScrubberContext) {
    this.#context = context
  }

  /** Schedules the first read. */
  start(): void {
    if (this.#context.bytesPerSecond > 0) this.#plan(READ_BYTES)
  }

  /** Schedules the next read, after the time that `bytes` take at the configured rate. */
  #plan(bytes: number): void {
    if (this.#closed) return
    const delayMs = (bytes / this.#context.bytesPerSecond) * 1000
    this.#timer = this.#context.clock.setTimer(delayMs, () => {
      this.#work = this.#step().then((read) => this.#plan(Math.max(read, READ_BYTES / 4)))
    })
  }

  /** Reads and checks the next part. Returns its size. */
  async #step(): Promise<number> {
    const scrub = (this.#scrub ??= this.#next())
    if (scrub === undefined) return READ_BYTES
    const { bytes, done } = await scrub.step().catch((error: unknown) => {
      if (!isFailedAllocation(error)) throw error
      // The next round reads this file again.
      return { bytes: 0, done: true }
    })
    if (this.#closed) return bytes
    this.#context.scrubbed(bytes)
    if (done) this.#finish(scrub)
    return bytes
  }

  /** The next segment of the round; after its last one the snapshots, and then the oldest segment again. */
  #next(): Scrub | undefined {
    if (this.#snapshots === undefined) {
      const { segments } = this.#context.journal
      if (this.#lastSegment === 0) this.#roundEnd = segments.at(-1)?.header.seq ?? 0
      const segment = segments.find(
        ({ header: { seq } }) => seq > this.#lastSegment && seq < this.#roundEnd,
      )
      if (segment !== undefined) return this.#openSegment(segment)
      this.#snapshots = this.#eachSnapshot()
    }
    const { value: next } = this.#snapshots.next()
    if (next !== undefined) return this.#openSnapshot(next)
    this.#snapshots = undefined
    this.#lastSegment = 0
    return undefined
  }

  #openSegment(segment: Segment): Scrub | undefined {
    this.#lastSegment = segment.header.seq
    const { fs, pipe, clock, journal } = this.#context
    if (segment === journal.removing) return undefined
    try {
      const file = fs.open(segment.path, 'r')
      const found = (where: Segment, offset: number): void => this.#report(where, offset)
      const stopped = (): boolean => this.#closed
      const context = { pipe, buffer: this.#buffer, clock, journal, stopped, found }
      return new SegmentScrub(context, segment, segment.end ?? 0, file)
    } catch (error) {
      if (isDamage(error)) this.#report(segment, 0)
      return undefined
    }
  }

  /**
   * Yields each group's fallback before its current snapshot, so that it is known whether the fallback can replace it.
   */
  *#eachSnapshot(): Generator<KeptSnapshot, undefined> {
    for (const image of this.#context.journal.groups.byNumber.values()) {
      if (image.previous !== undefined) yield { image, meta: image.previous }
      if (image.snapshot !== undefined) yield { image, meta: image.snapshot }
    }
  }

  #openSnapshot({ image, meta }: KeptSnapshot): Scrub | undefined {
    const { fs, pipe, directory, store } = this.#context
    const { number } = image
    const found = (reason: string): void => this.#reportSnapshot(image, meta, reason)
    if (!this.#isThere(image, meta)) return undefined
    try {
      const owner = { store, group: number }
      const open = openSnapshot(fs, snapshotPath(directory, number, meta.id), owner)
      return new SnapshotScrub({ pipe, buffer: this.#buffer, owner, expected: meta, found }, open)
    } catch (error) {
      if (isDamage(error)) found(error instanceof Error ? error.message : String(error))
      return undefined
    }
  }

  /** Whether a group still has a snapshot: damage to replaced ones does not matter, even if the new one has the same id. */
  #isThere(image: GroupImage, meta: SnapshotMeta): boolean {
    const { groups } = this.#context.journal
    return (
      groups.byNumber.get(image.number) === image &&
      (image.snapshot === meta || image.previous === meta)
    )
  }

  #reportSnapshot(image: GroupImage, meta: SnapshotMeta, reason: string): void {
    if (this.#closed || !this.#isThere(image, meta)) return
    this.#context.snapshotFound(image, meta, reason)
  }

  #report(segment: Segment, offset: number): void {
    const position = positionAt(segment.header, Math.max(offset, SEGMENT_HEADER_BYTES))
    // Damage to entries that have moved since does not matter.
    if (!this.#context.journal.segments.includes(segment) || this.#told.has(position)) return
    this.#told.add(position)
    this.#context.found({ position, segment: segment.header.seq })
  }

  #finish(scrub: Scrub): void {
    scrub.close()
    this.#scrub = undefined
  }

  /** Ends after the current read. */
  async close(): Promise<void> {
    this.#closed = true
    this.#timer?.cancel()
    await this.#work
    if (this.#scrub !== undefined) this.#finish(this.#scrub)
  }
}
