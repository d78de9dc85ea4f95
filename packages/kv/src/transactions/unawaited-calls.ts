// Detects a missing `await` in the function of a transaction, which would otherwise commit only some of its writes.
// A helper that only reads, and ends soon, is no mistake: it may be an unused prefetch, or the loser of a `Promise.race` (ADR 72).
import { QuorateError } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import { ResumedCode, afterMicrotasks, warn } from './async-context.ts'
import { withinDeadline } from './attempts.ts'
import type { Attempt } from './attempts.ts'

/** The longest wait of a transaction for helpers that are busy with other work than reads, and its share of the time left. */
const GRACE_MS_MAX = 2_000
const GRACE_SHARE = 0.25
const POLL_MS_MAX = 16

/** The stores and clients that have warned of a late read. Correct programs have those, so one warning is enough. */
const warnedOfRead = new WeakSet<object>()

/** The end of the wait for helpers. Attempts share it, since a retry waits with its keys reserved. */
export interface Grace {
  untilMs?: number
}

/** The calls of one attempt's `tx`. */
export class UnawaitedCalls {
  /** After `refused`, writes are ignored, since `atomically` reports the error. New reads fail, so that loops end. */
  #state: 'running' | 'returned' | 'refused' | 'ended' = 'running'
  #isUnfinished = false
  /** Identifies the store or client, once the attempt has gone on to commit. */
  #committer: object | undefined
  readonly #reads = new Set<Promise<void>>()
  /** After the return, reads start and deliver their results only when {@link finish} says so. */
  readonly #starts: (() => void)[] = []
  readonly #deliveries: (() => void)[] = []

  /** Throws if it is too late to read. The commit continues, since the helper may never write. */
  checkReadable(): void {
    if (this.#state !== 'ended') return
    if (this.#committer !== undefined && !warnedOfRead.has(this.#committer)) {
      warnedOfRead.add(this.#committer)
      warn(
        'QUORATE_LATE_READ',
        'a helper read through tx after its transaction had ended, and got CLOSED; await the helper if it also writes',
      )
    }
    throw closed()
  }

  /** Registers a write. One that follows the return fails the transaction, if that is still possible. */
  write(): void {
    // `Promise.race` and its relatives swallow the errors of their losers, so throwing is not enough.
    if (this.#committer !== undefined && !this.#isUnfinished) {
      warn(
        'QUORATE_LATE_WRITE',
        'a helper wrote through tx after its transaction had ended, and the write was not applied; await every helper that writes',
      )
    }
    this.#isUnfinished ||= this.#state !== 'running'
    if (this.#state === 'ended') throw closed()
  }

  /** Runs a read. */
  read<T>(start: () => Promise<T>): Promise<T> {
    if (this.#state === 'refused') return Promise.reject(closed())
    return new Promise((resolve, reject) => {
      this.#runOrQueue(this.#starts, () => {
        const deliver = (settle: () => void): void => {
          this.#reads.delete(reading)
          this.#runOrQueue(this.#deliveries, settle)
        }
        const reading = start().then(
          (value) => deliver(() => resolve(value)),
          (error: unknown) => deliver(() => reject(error)),
        )
        this.#reads.add(reading)
      })
    })
  }

  /** Iterates with each step as a read. */
  iterate<T>(items: AsyncGenerator<T>): AsyncIterable<T> {
    const next = (): Promise<IteratorResult<T>> => this.read(() => items.next())
    return { [Symbol.asyncIterator]: () => ({ next, return: () => items.return(undefined) }) }
  }

  /** Must be called as soon as the function has returned. */
  returned(): void {
    if (this.#state === 'running') this.#state = 'returned'
  }

  /**
   * Lets the code that still waits for reads run to its end, and then refuses further calls. Only running that code shows
   * whether it writes. It may never end, so work other than reads is awaited only within the grace period.
   *
   * @throws QuorateError `INVALID_ARGUMENT` if that code writes, has an unhandled error, or outlasts the grace period
   */
  async finish(attempt: Attempt, grace: Grace): Promise<void> {
    const { clock, routes } = attempt.router
    let resumed: ResumedCode | undefined
    let polls = 0
    try {
      // The result of a read may still be on its way through the caller's helpers.
      await afterMicrotasks(clock)
      for (;;) {
        const isPending = resumed?.poll() === true
        if (resumed?.errors.length) throw missingAwait(resumed.errors[0])
        this.check()
        if (this.#starts.length + this.#reads.size + this.#deliveries.length > 0) {
          runAll(this.#starts)
          await withinDeadline(attempt, () => Promise.all(this.#reads))
          resumed ??= new ResumedCode(clock)
          await resumed.observe(() => runAll(this.#deliveries))
        } else if (isPending && isWithin(grace, attempt)) {
          await withinDeadline(attempt, () => sleep(clock, backoffMs(++polls, 1, POLL_MS_MAX)))
        } else if (isPending) throw missingAwait()
        else break
      }
    } catch (error) {
      this.end('refused')
      throw error
    } finally {
      resumed?.stop()
    }
    this.#committer = routes
    this.end()
  }

  /** Ends the attempt, and releases the reads that are held back. */
  end(state: 'ended' | 'refused' = 'ended'): void {
    this.#state = state
    runAll(this.#starts)
    runAll(this.#deliveries)
  }

  /** Throws if a helper has written since the function returned. */
  check(): void {
    if (this.#isUnfinished) throw missingAwait()
  }

  #runOrQueue(queue: (() => void)[], step: () => void): void {
    if (this.#state === 'returned') queue.push(step)
    else step()
  }
}

/** The first call starts the grace period. */
function isWithin(grace: Grace, attempt: Attempt): boolean {
  const nowMs = attempt.router.clock.now()
  grace.untilMs ??= nowMs + Math.min(GRACE_MS_MAX, attempt.left().timeoutMs * GRACE_SHARE)
  return nowMs < grace.untilMs
}

function runAll(queue: (() => void)[]): void {
  for (const step of queue.splice(0)) step()
}

function closed(): QuorateError {
  return new QuorateError(
    'CLOSED',
    'the transaction has ended; await all its calls before its function returns',
  )
}

function missingAwait(cause?: unknown): QuorateError {
  return new QuorateError(
    'INVALID_ARGUMENT',
    'the function of atomically returned before its work had finished, so nothing was written; await every call that uses tx, and replace forEach(async …) with for…of',
    { cause, details: { reason: 'missing-await' } },
  )
}
