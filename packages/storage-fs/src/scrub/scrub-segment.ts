// Reads one finished segment again, part by part, and marks lost entries. With its own file
// descriptor it can finish if the segment is removed meanwhile.
import type { Clock } from '@quorate/core'
import { tryEntry } from '../log/entry-reader.ts'
import { payloadIsSound, readFrameHeader, readRecords, segmentSeed } from '../format/frame.ts'
import type { FsFile } from '../files/fs.ts'
import { closeQuietly } from '../files/fs.ts'
import type { GroupImage } from '../groups/group-image.ts'
import type { Journal } from '../log/journal.ts'
import { FRAME_HEADER_BYTES, SEGMENT_HEADER_BYTES } from '../format/layout.ts'
import type { LogPipe } from '../pipe/log-pipe.ts'
import type { ReadBuffer } from './read-buffer.ts'
import type { Segment } from '../format/segment.ts'
import { positionAt } from '../format/segment.ts'
import { decodeSegmentHeader } from '../format/segment-header.ts'
import { isDamage } from '../format/snapshot-file.ts'

/** How much is read at a time. */
export const READ_BYTES = 262_144
/** The number of entries that are checked in one turn, so that other work is not delayed. */
const ENTRIES_PER_TURN = 64

/** A file that the scrubber verifies in parts. */
export interface Scrub {
  /** Reads and checks the next part. Only this allocates buffers, so that `close` follows a failure. */
  step(): Promise<{ readonly bytes: number; readonly done: boolean }>
  /** Closes the file; called once, at the end, and never throws. */
  close(): void
}

export interface SegmentScrubContext {
  readonly pipe: LogPipe
  readonly buffer: ReadBuffer
  readonly clock: Clock
  readonly journal: Journal
  /** Whether the scrubber is closing. */
  readonly stopped: () => boolean
  /** The log is damaged from this offset of the segment on, and the entries that it hit are marked. */
  readonly found: (segment: Segment, offset: number) => void
}

/** Reads one segment. */
export class SegmentScrub implements Scrub {
  readonly #context: SegmentScrubContext
  readonly #segment: Segment
  readonly #file: FsFile
  readonly #seed: number
  readonly #end: number
  #readBytes = READ_BYTES
  #offset = 0

  constructor(context: SegmentScrubContext, segment: Segment, end: number, file: FsFile) {
    this.#context = context
    this.#segment = segment
    this.#file = file
    this.#seed = segmentSeed(segment.header.store, segment.header.seq)
    this.#end = end
  }

  async step(): Promise<{ readonly bytes: number; readonly done: boolean }> {
    const bytes = Math.min(this.#readBytes, this.#end - this.#offset)
    const into = this.#context.buffer.view(bytes)
    const position = this.#offset
    try {
      await this.#context.pipe.background([{ op: 'read', file: this.#file, into, position }])
    } catch (error) {
      if (!isDamage(error)) return { bytes: 0, done: true }
      // The whole unreadable part counts as damaged.
      into.fill(0)
    }
    return { bytes, done: this.#context.stopped() || (await this.#check(into)) }
  }

  /** Verifies the bytes read so far; returns whether the segment is finished. */
  async #check(bytes: Uint8Array): Promise<boolean> {
    const good = this.#goodBytes(bytes)
    this.#offset += good
    if (this.#offset >= this.#end) return true
    if (good > 0) return false
    const frame = this.#frameBytes(bytes)
    if (frame !== undefined && frame > bytes.length && frame <= this.#end - this.#offset) {
      this.#readBytes = frame
      return false
    }
    for (const image of this.#context.journal.groups.byNumber.values()) await this.#examine(image)
    this.#context.found(this.#segment, this.#offset)
    return true
  }

  #frameBytes(bytes: Uint8Array): number | undefined {
    const view = new DataView(bytes.buffer)
    return readFrameHeader(view, bytes, 0, bytes.length, this.#seed, this.#offset)?.bytes
  }

  /** The length of the prefix that consists of valid frames. */
  #goodBytes(bytes: Uint8Array): number {
    const view = new DataView(bytes.buffer)
    const [seed, offset] = [this.#seed, this.#offset]
    let at = 0
    if (offset === 0) {
      if (decodeSegmentHeader(bytes.slice(0, SEGMENT_HEADER_BYTES)) === undefined) return 0
      at = SEGMENT_HEADER_BYTES
    }
    while (at + FRAME_HEADER_BYTES <= bytes.length) {
      const header = readFrameHeader(view, bytes, at, bytes.length, seed, offset + at)
      const records =
        header && readRecords(view, bytes, at, bytes.length, seed, offset + at, header)
      if (header === undefined || records === undefined) break
      if (!records.every((record) => payloadIsSound(bytes, record))) break
      at += header.bytes
    }
    return at
  }

  /** Reads a group's remaining entries in this segment one by one, and marks the unreadable ones as faulty. */
  async #examine(image: GroupImage): Promise<void> {
    const { table } = image
    const { clock, journal, stopped } = this.#context
    const { header, end } = this.#segment
    const start = positionAt(header, Math.max(this.#offset, SEGMENT_HEADER_BYTES))
    const stop = positionAt(header, end ?? 0)
    let looked = 0
    for (let index = table.first; index <= table.last && !stopped(); index++) {
      const position = table.position(index)
      if (position < start || position >= stop) continue
      tryEntry((at) => journal.locate(at), image, index)
      if (++looked % ENTRIES_PER_TURN === 0)
        await new Promise<void>((resolve) => clock.defer(resolve))
      // The log may have been compacted meanwhile.
      index = Math.max(index, table.first - 1)
    }
  }

  close(): void {
    closeQuietly(this.#file)
  }
}
