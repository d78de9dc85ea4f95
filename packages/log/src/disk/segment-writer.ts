// Appends batches to a list of segments, for commands, restores and compactions. Only the last file is ever unsynced.
import type { Batch } from '../wire/batch.ts'
import { concat } from '../wire/message.ts'
import type { FileWriter } from './files.ts'
import type { Segment, SegmentFiles } from './segments.ts'

const BUFFER_BYTES = 1_048_576
/** The most that stays buffered between commands. It is small because a host may have thousands of partitions. */
const HELD_BYTES = 16_384

/** Its calls must not overlap, and it must not be used after a failure, except to close it. */
export class SegmentWriter {
  /** Includes buffered batches. The last one may be removed only after `sync` or `close`. */
  segments: Segment[]
  readonly #store: SegmentFiles
  readonly #segmentBytes: number
  #file: FileWriter | undefined
  #buffer: Uint8Array[] = []
  #bufferBytes = 0

  constructor(store: SegmentFiles, segmentBytes: number, segments: readonly Segment[] = []) {
    this.#store = store
    this.#segmentBytes = segmentBytes
    this.segments = [...segments]
  }

  async add({ bytes, end, timeMs }: Batch): Promise<void> {
    if ((this.segments.at(-1)?.bytes ?? Infinity) >= this.#segmentBytes) {
      await this.sync()
      this.segments.push({ file: this.#store.newFile(), bytes: 0, end, timeMs })
    }
    const last = this.segments.pop() as Segment
    const grown = { file: last.file, bytes: last.bytes + bytes.length, end, timeMs }
    this.segments.push(grown)
    this.#store.mark(grown)
    this.#buffer.push(bytes)
    this.#bufferBytes += bytes.length
    if (this.#bufferBytes >= BUFFER_BYTES) await this.drain()
  }

  /**
   * Like {@link drain}, but holds back small batches, to write them together.
   *
   * The first write to a file is never held back. A replica that reopens on a disk that is still full or broken then
   * fails while it replays its log, instead of appearing healthy.
   */
  async drainIfDue(): Promise<void> {
    if (this.#file === undefined || this.#bufferBytes >= HELD_BYTES) await this.drain()
  }

  /** Makes all batches readable. */
  async drain(): Promise<void> {
    const last = this.segments.at(-1)
    if (last === undefined || this.#bufferBytes === 0) return
    const position = last.bytes - this.#bufferBytes
    this.#file ??= await this.#store.files.open(this.#store.path(last.file), position)
    await this.#file.write(concat(this.#buffer), position)
    this.#buffer = []
    this.#bufferBytes = 0
  }

  /** Makes all batches durable, but not the names of new files. */
  async sync(): Promise<void> {
    await this.drain()
    await this.#file?.sync()
    await this.close()
  }

  /** Closes the open file without a sync, and drops buffered batches. */
  async close(): Promise<void> {
    const file = this.#file
    this.#file = undefined
    this.#buffer = []
    this.#bufferBytes = 0
    await file?.close()
  }
}
