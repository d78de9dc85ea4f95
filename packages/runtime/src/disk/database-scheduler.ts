// Orders the calls to a database so that LevelDB 1.20 cannot bring deleted records back (google/leveldb issue 320).
//
// The bug needs a table file with a record that is newer than an open snapshot, and every iterator has a snapshot. A
// batch reaches a table file only after a later write or a manual compaction has begun. See ADR 71.
import { Exclusive } from '../time/exclusive.ts'

/** Runs writes one at a time. An iterator overlaps at most one write, and none during a manual compaction. */
export class DatabaseScheduler {
  /** Stores pair with a database one at a time, so that the second of two hosts finds the first one's record. */
  readonly pairings: Exclusive = new Exclusive()
  #queue: Promise<unknown> = Promise.resolve()
  readonly #iterators = new Set<Promise<unknown>>()
  /** The iterators that were open when the last write ended. */
  #outdated: readonly Promise<unknown>[] = []
  /** Starts the iterators that wait for the current write; `undefined`: they need not wait. */
  #waiting: (() => void)[] | undefined
  #compactions = 0
  #compacted: Promise<unknown> = Promise.resolve()

  /** Runs `read`, which opens and closes one iterator. */
  iterate<T>(read: () => Promise<T>): Promise<T> {
    const start = async (): Promise<T> => {
      const reading = read()
      this.#iterators.add(reading)
      try {
        return await reading
      } finally {
        this.#iterators.delete(reading)
      }
    }
    const waiting = this.#waiting
    if (waiting === undefined) return start()
    return new Promise((resolve) => void waiting.push(() => resolve(start())))
  }

  /** Runs a write after the earlier ones. */
  write(change: () => Promise<void>): Promise<void> {
    return this.#enqueue(async () => {
      const waiting: (() => void)[] = []
      if (this.#compactions > 0) {
        this.#waiting = waiting
        await Promise.allSettled(this.#iterators)
      }
      try {
        await change()
      } finally {
        this.#outdated = [...this.#iterators]
        this.#waiting = undefined
        for (const start of waiting) start()
      }
    })
  }

  /** Runs a manual compaction, during which reads and writes continue. */
  compact(run: () => Promise<void> | undefined): Promise<void> {
    const compacting = this.#compact(run)
    this.#compacted = Promise.allSettled([this.#compacted, compacting]).then(() => undefined)
    return compacting
  }

  /** Resolves once the manual compactions so far have ended. */
  async compacted(): Promise<void> {
    await this.#compacted
  }

  async #compact(run: () => Promise<void> | undefined): Promise<void> {
    await this.#enqueue(() => void this.#compactions++)
    try {
      await run()
    } finally {
      this.#compactions--
    }
  }

  #enqueue(work: () => Promise<void> | undefined): Promise<void> {
    const done = this.#queue.then(async () => {
      if (this.#outdated.length > 0) await Promise.allSettled(this.#outdated)
      this.#outdated = []
      await work()
    })
    this.#queue = done.catch(() => undefined)
    return done
  }
}
