// Collects a log that gets no new segments from its writes, as below the low-water mark, where a host
// refuses proposals.
import { keptBytes } from '../format/segment.ts'
import { defined } from '@quorate/core'
import type { Collected, QuietLog } from './collector.ts'
import { collect } from './collector.ts'

/** Gives segments back step by step. */
export class Reclaimer {
  readonly #log: QuietLog
  /** The segments before this number may be worth a step; later ones hold what has been moved. */
  #until = 0
  /** The free bytes that the next step waits for: one that finds no room fills the disk for a moment. */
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
    // At once, before any write: only an empty segment takes a part of any size.
    if (collected === 'cramped' && (await log.makeRoom(log.size() - log.offset())))
      collected = await attempt()
    if (collected === 'paused') collected = 'more'
    if (collected === 'done') this.#until = 0
    else if (collected === 'more' || collected === 'later') this.#freeBytesMin = 0
    else this.#freeBytesMin = freeBytes + log.sizes.bytes
    return collected
  }
}
