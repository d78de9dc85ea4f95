// The reserve is the last segment that a full disk has space for. Entries may not use it while a compaction or a
// collection is about to free space. A group writes in order, so the entries queued before its compaction are admitted
// with it. See ADR 58.
import { defined } from '@quorate/core'
import { TYPE_COMPACT, TYPE_ENTRY, TYPE_SNAPSHOT } from '../format/layout.ts'
import type { QuietLog } from './collector.ts'
import type { JournalContext, JournalWrite } from './journal-context.ts'
import { Reclaimer } from './reclaimer.ts'
import type { SpareSegments } from './spare-segments.ts'

/** Segments that a collection frees before entries continue: one for the entries, and one as the next reserve. */
const FREED_SEGMENTS = 2
/** How many of the oldest segments a full disk moves at most to gain one: writes wait meanwhile. */
const URGENT_SEGMENTS_MAX = 8

/** Decides which entries may use the last segment. */
export class Reserve {
  readonly #context: JournalContext
  readonly #spares: SpareSegments
  readonly #log: QuietLog
  readonly #reclaimer: Reclaimer
  readonly #admitted = new WeakSet<JournalWrite>()

  constructor(context: JournalContext, spares: SpareSegments, log: QuietLog) {
    this.#context = context
    this.#spares = spares
    this.#log = log
    this.#reclaimer = new Reclaimer({ ...log, isUrgent: true, reach: URGENT_SEGMENTS_MAX })
  }

  /** Notes that records have become garbage, so a collection may free space. */
  expectGarbage(): void {
    this.#reclaimer.expectGarbage()
  }

  /** Whether a write must wait for `free` and then `decide`. */
  mustWait(write: JournalWrite): boolean {
    const mayBeLast = this.#spares.mayBeMissing || this.#spares.isUntried
    if (!mayBeLast || !this.#context.keepsReserve) return false
    if (this.#admitted.has(write)) return false
    if (!write.records.some(({ type }) => type === TYPE_ENTRY)) return false
    return this.#reclaimer.isDue(0) || this.#context.expectsCompaction()
  }

  /**
   * Without a next segment, collects until the log is shorter or there is nothing to gain. A next segment does not end
   * that: the moves still to come may need it. Nothing else may write the log meanwhile.
   */
  async free(hasFailed: () => boolean): Promise<void> {
    await this.#spares.retry(hasFailed)
    if (!this.#spares.mayBeMissing) return
    const { segments } = this.#log
    const enough = segments.length - FREED_SEGMENTS
    while (segments.length > enough && !hasFailed() && this.#reclaimer.isDue(0)) {
      // Only the next write tries again: this loop would not let the process free any memory.
      if ((await this.#reclaimer.step(0)) === 'later') break
    }
    await this.#spares.retry(hasFailed)
  }

  /** Admits the first queued write, or else returns all queued writes of its group, which must be refused. */
  decide(queue: readonly JournalWrite[]): readonly JournalWrite[] {
    const { group } = defined(queue[0], 'a write is queued')
    const writes = queue.filter((write) => write.group === group)
    const isKept = this.#spares.mayBeMissing && this.#context.expectsCompaction()
    const count = isKept ? writes.findLastIndex(compacts) + 1 : 1
    for (const write of writes.slice(0, count)) this.#admitted.add(write)
    return count === 0 ? writes : []
  }
}

function compacts({ records }: JournalWrite): boolean {
  return records.some(({ type }) => type === TYPE_COMPACT || type === TYPE_SNAPSHOT)
}
