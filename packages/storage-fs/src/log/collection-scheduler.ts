// Decides when garbage collection runs: after each change of segment, once the log is idle after a compaction, and
// when the disk is nearly full. Writes wait during a collection, so it runs in steps. `collector.ts` does the work.
import { keptBytes } from '../format/segment.ts'
import type { QuietLog } from './collector.ts'
import { STEP_BYTES, collect } from './collector.ts'
import type { JournalContext } from './journal-context.ts'
import { Reclaimer } from './reclaimer.ts'
import type { Reserve } from './reserve.ts'
import type { SpareSegments } from './spare-segments.ts'

/** How many segments are worth copying to gain one while proposals are refused. Other writes continue meanwhile. */
const LOW_SPACE_REACH = 64

/** The journal, as its collections see it. */
export interface CollectionHome {
  readonly log: QuietLog
  readonly spares: SpareSegments
  readonly reserve: Reserve
  /** The log position of the next frame. */
  position(): number
  /** Runs a job at once if the journal is idle, and otherwise not at all. */
  ifIdle(job: () => Promise<unknown>): void
  /** Runs a job after the frames in flight; see `Journal.quietly`. */
  quietly<T>(job: () => Promise<T>): Promise<T | undefined>
}

/** Starts and resumes the collections of one log. */
export class CollectionScheduler {
  readonly #context: JournalContext
  readonly #journal: CollectionHome
  readonly #reclaimer: Reclaimer
  readonly #lowSpaceReclaimer: Reclaimer
  #expectsGarbage = false
  /** A collection between two steps: what it may still copy, and where the log ended after its last step. */
  #unfinished: { readonly bytesLeft: number; readonly position: number } | undefined

  constructor(context: JournalContext, journal: CollectionHome) {
    this.#context = context
    this.#journal = journal
    this.#reclaimer = new Reclaimer(journal.log)
    this.#lowSpaceReclaimer = new Reclaimer({ ...journal.log, reach: LOW_SPACE_REACH })
  }

  /** Notes that records have become garbage, so that a collection runs once the log is idle. */
  expectGarbage(): void {
    this.#expectsGarbage = true
    this.#reclaimer.expectGarbage()
    this.#lowSpaceReclaimer.expectGarbage()
    this.#journal.reserve.expectGarbage()
  }

  /** Starts the collection that `expectGarbage` has asked for, if the log is idle. */
  collectExpected(): void {
    if (!this.#expectsGarbage) return
    this.#journal.ifIdle(async () => {
      this.#expectsGarbage = false
      await this.step(0)
    })
  }

  /**
   * Takes one step of a collection, whose steps together copy up to half a segment. The journal must be paused.
   *
   * @param waiting - the bytes to leave free for the next queued write
   */
  async step(
    waiting: number,
    stepBytes: number = STEP_BYTES,
    bytesMax: number = this.#journal.log.size() / 2,
  ): Promise<void> {
    const isPaused = (await collect(this.#journal.log, waiting, stepBytes)) === 'paused'
    const bytesLeft = isPaused ? bytesMax - stepBytes : 0
    this.#unfinished = bytesLeft > 0 ? { bytesLeft, position: this.#journal.position() } : undefined
  }

  /** Queues the next step of an unfinished collection, behind the writes that the last step has delayed. */
  resume(): void {
    if (this.#unfinished === undefined) return
    const { bytesLeft, position } = this.#unfinished
    this.#unfinished = undefined
    // A step copies as much as was written since the last one, or large writes would outrun the collection.
    const stepBytes = Math.max(STEP_BYTES, this.#journal.position() - position)
    const run = (): Promise<void> =>
      this.step(keptBytes(this.#journal.log.size()), stepBytes, bytesLeft)
    // An error fails the journal.
    this.#journal.quietly(run).catch(() => undefined)
  }

  /** Collects within the space that is left, and returns whether that has freed a segment. The journal must be paused. */
  async freeSegment(): Promise<boolean> {
    const { log } = this.#journal
    const { length } = log.segments
    await collect(log, 0)
    return log.segments.length < length
  }

  /**
   * Takes one step of collection if the log is idle. Collection normally follows writes, but a host
   * with a nearly full disk refuses proposals, and would never free its segments.
   */
  reclaim(freeBytes: number): void {
    if (this.#reclaimer.isDue(freeBytes))
      this.#journal.ifIdle(() => this.#reclaimer.step(freeBytes))
  }

  /** Frees segments until no more are worth copying. Writes continue between the steps. */
  async reclaimAll(disk: {
    readonly spaceLow: boolean
    readonly freeBytes: number
  }): Promise<void> {
    const { ballast, sizes } = this.#context
    const journal = this.#journal
    // State machines with their own files need free space even to record a delete. They can have the ballast's,
    // because the log already has its next segment.
    if (disk.freeBytes < sizes.bytesMax && journal.spares.isReady)
      await journal.quietly(() => ballast.release())
    const { freeBytes, spaceLow } = disk
    const reclaimer = spaceLow ? this.#lowSpaceReclaimer : this.#reclaimer
    const stepBytes = spaceLow ? Infinity : STEP_BYTES
    while (reclaimer.isDue(freeBytes))
      if ((await journal.quietly(() => reclaimer.step(freeBytes, stepBytes))) !== 'more') return
  }
}
