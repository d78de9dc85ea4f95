// Decides how much is preallocated. By default, the segments and the ballast of a new log are small and grow with use.
//
// A log survives a full disk because it owns the space of two further segments: the spare and the ballast. Growth keeps
// this true by its order. The ballast grows first, then a spare of the same size is built, and only then does the segment
// size change. If the disk fills up in between, the log continues with the old size. In the opposite order, a log could
// need a segment of 4 MiB, and have a ballast of only 2 MiB to release for it.
import type { Fs } from '../files/fs.ts'
import type { Segment } from '../format/segment.ts'

const FIRST_BYTES = 1_048_576
/**
 * With less free space than this many full segments, the full size applies at once. Blobs or other programs can fill
 * a volume while the log is short, and the space must be claimed before they have.
 */
const AMPLE_SEGMENTS = 16

/** The segment size of one log. It never decreases, so the live records of an old segment fit into a new segment. */
export class SegmentSizes {
  /** The size of the next segment. */
  bytes: number
  readonly bytesMax: number
  readonly grows: boolean
  readonly #bytesMin: number

  constructor(bytesMax: number, grows: boolean) {
    this.bytesMax = bytesMax
    this.grows = grows
    this.bytes = this.#bytesMin = grows ? FIRST_BYTES : bytesMax
  }

  /** Chooses the size for a new log. */
  begin(fs: Fs, directory: string): void {
    if (!this.grows) return
    try {
      this.bytes = this.wanted(0, fs.statfs(directory).freeBytes)
    } catch {
      // Without measurements there is no ballast, so the segments could never grow.
      this.bytes = this.bytesMax
    }
  }

  /** Continues with the size that an existing log has reached. Only the sizes of its files record that. */
  resume(segments: readonly Segment[]): void {
    if (this.grows) for (const { file } of segments) this.bytes = this.#atLeast(file.size())
  }

  /** The size to grow to, for a store that has written `usedBytes` of log and snapshots. */
  wanted(usedBytes: number, freeBytes: number): number {
    return freeBytes < AMPLE_SEGMENTS * this.bytesMax ? this.bytesMax : this.#atLeast(2 * usedBytes)
  }

  /** The usual size of a segment that starts at a log position: while sizes double, about that of all earlier segments. */
  usualAt(position: number): number {
    return Math.min(this.bytes, Math.max(this.#bytesMin, position))
  }

  #atLeast(bytes: number): number {
    let size = this.bytes
    while (size < bytes) size *= 2
    return Math.min(size, this.bytesMax)
  }
}
