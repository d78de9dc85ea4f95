// Runs garbage collection when no change of segment triggers it, as below the low-water mark, where a host refuses
// proposals.
import { keptBytes } from '../format/segment.ts'
import { defined } from '@quorate/core'
import type { Collected, QuietLog } from './collector.ts'
import { collect } from './collector.ts'

/** Frees segments step by step. */
export class Reclaimer {
  readonly #log: QuietLog
  /** Segments below this number may have garbage. Later ones hold the copies, and are not collected again. */
  #until = 0
  /** The free space that the next step requires. A step that runs out of space would fill the disk for a moment. */
  #freeBytesMin = 0

  constructor(log: QuietLog) {
    this.#log = log
    this.expectGarbage()
  }

  /** Any of the finished segments may be worth a step from now on. */
  expectGarbage(): void {
    this.#until = defined(this.#log.segments.at(-1), 'a log has a segment').header.seq
    this.#freeBytesMin = 0
  }

  /** Whether a step is worth a try. */
  isDue(freeBytes: number): boolean {
    const oldest = defined(this.#log.segments[0], 'a log has a segment').header.seq
    return oldest < this.#until && freeBytes >= this.#freeBytesMin
  }

  /** Takes a step while nothing else writes the log; changes the segment where that is necessary. */
  async step(freeBytes: number, stepBytes: number = Infinity): Promise<Collected> {
    const log = this.#log
    const attempt = (): Promise<Collected> => collect(log, keptBytes(log.size()), stepBytes)
    let collected = await attempt()
    // Retry before any other write, because only an empty segment accepts a copy of any size.
    if (collected === 'cramped' && (await log.makeRoom(log.size() - log.offset())))
      collected = await attempt()
    if (collected === 'paused') collected = 'more'
    if (collected === 'done') this.#until = 0
    else if (collected === 'more' || collected === 'later') this.#freeBytesMin = 0
    else this.#freeBytesMin = freeBytes + log.sizes.bytes
    return collected
  }
}
