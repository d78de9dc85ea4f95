// Decides when the deleted data of a shard is worth a compaction. LevelDB compacts only as it is written to, and deletes
// write almost nothing.
import type { ShardStorage } from './shard-storage.ts'

/** A compaction also rewrites neighbouring records, which is not worthwhile for less than this. */
const RECLAIMED_BYTES_MIN = 4_194_304

/** The deleted data of one generation: the difference between its largest and its current size. */
export class Garbage {
  readonly #liveBytes: () => number
  /** The largest saved size since the last compaction was requested, plus what was kept for captures. */
  #peakBytes: number
  /** The peaks before the compactions that have not ended. */
  readonly #compacting: number[] = []

  /** @param peakBytes - the last saved {@link peakBytes} */
  constructor(liveBytes: () => number, peakBytes: number) {
    this.#liveBytes = liveBytes
    this.#peakBytes = peakBytes
  }

  /** The value for the root. A restart repeats the compactions that have not ended. */
  get peakBytes(): number {
    return Math.max(this.#peakBytes, this.#compacting[0] ?? 0)
  }

  /** Whether a third of the data has been deleted. A compaction then rewrites at most twice the bytes that it reclaims. */
  get isLarge(): boolean {
    const live = this.#liveBytes()
    return this.#peakBytes - live >= Math.max(RECLAIMED_BYTES_MIN, live / 2)
  }

  /** Whether a compaction is worthwhile on a full volume, whatever it rewrites. */
  get exists(): boolean {
    return this.#peakBytes - this.#liveBytes() >= RECLAIMED_BYTES_MIN / 4
  }

  /** Call it for each batch, with the bytes that the batch keeps for captures. */
  saved(keptBytes: number): void {
    this.#peakBytes = Math.max(this.#peakBytes, this.#liveBytes()) + keptBytes
  }

  /** Reclaims the disk space of committed deletes in the background. */
  compact(records: ShardStorage): void {
    this.#compacting.push(this.#peakBytes)
    this.#peakBytes = this.#liveBytes()
    const dequeue = (): void => void this.#compacting.shift()
    records.compact().then(dequeue, dequeue)
  }
}
