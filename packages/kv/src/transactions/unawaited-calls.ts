// Detects a missing `await` in the function of a transaction, which would otherwise commit only some of its writes.
// A pending read alone is no mistake: it may be an unused prefetch, or the loser of a `Promise.race` (ADR 72).
import { QuorateError } from '@quorate/core'
import { observeResumed } from './async-context.ts'
import { withinDeadline } from './attempts.ts'
import type { Attempt } from './attempts.ts'

/** The calls of one attempt's `tx`. */
export class UnawaitedCalls {
  /** The scans that are fetching their next entry. */
  readonly runningScans: Set<object> = new Set()
  readonly #reads = new Set<Promise<unknown>>()
  #state: 'running' | 'returned' | 'ended' = 'running'
  #resumed: Promise<void> | undefined
  #isUnfinished = false

  /** Registers a call. Until the commit starts, a late call fails the transaction, whose caller can handle the error. */
  enter(): void {
    if (this.#state === 'running') return
    this.#isUnfinished = true
    if (this.#state === 'returned') return
    throw new QuorateError(
      'CLOSED',
      'the transaction has ended; await all its calls before its function returns',
    )
  }

  /** Waits for a read. If the function returns meanwhile, the result is held back for {@link finish}. */
  async read<T>(reading: Promise<T>): Promise<T> {
    this.#reads.add(reading)
    try {
      return await reading
    } finally {
      this.#reads.delete(reading)
      if (this.#resumed !== undefined) await this.#resumed
    }
  }

  /** Refuses further calls. */
  end(): void {
    this.#state = 'ended'
  }

  /**
   * Ends the calls of a function that has returned, once the code that waits for its reads has run.
   *
   * @throws QuorateError `INVALID_ARGUMENT` if that code uses `tx`, throws, or starts other asynchronous work
   */
  async finish(attempt: Attempt): Promise<void> {
    const { clock } = attempt.router
    this.#state = 'returned'
    if (this.runningScans.size > 0) throw missingAwait()
    if (this.#reads.size === 0) {
      // The result of a read may still be on its way through the caller's helpers.
      await new Promise<void>((resolve) => clock.defer(resolve))
    } else {
      let resume!: () => void
      this.#resumed = new Promise((resolve) => (resume = resolve))
      await withinDeadline(attempt, () => Promise.allSettled(this.#reads)).catch(
        (error: unknown) => {
          resume()
          throw error
        },
      )
      const { isPending, errors } = await observeResumed(clock, resume)
      if (isPending || errors.length > 0) throw missingAwait(errors[0])
    }
    this.check()
    this.end()
  }

  /** Throws if `tx` was used after the function had returned. */
  check(): void {
    if (this.#isUnfinished) throw missingAwait()
  }
}

function missingAwait(cause?: unknown): QuorateError {
  return new QuorateError(
    'INVALID_ARGUMENT',
    'the function of atomically returned before its work had finished, so nothing was written; await every call that uses tx, and replace forEach(async …) with for…of',
    { cause, details: { reason: 'missing-await' } },
  )
}
