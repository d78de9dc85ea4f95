// Detects a missing `await` in the function of a transaction, which would otherwise commit only some of its writes.
// A pending read alone is no mistake: it may be an unused prefetch, or the loser of a `Promise.race` (ADR 72).
import { QuorateError } from '@quorate/core'
import { ResumedCode, afterMicrotasks } from './async-context.ts'
import { withinDeadline } from './attempts.ts'
import type { Attempt } from './attempts.ts'

/** The calls of one attempt's `tx`. */
export class UnawaitedCalls {
  /** After `refused`, writes are ignored, since `atomically` reports the error. New reads fail, so that loops end. */
  #state: 'running' | 'returned' | 'refused' | 'ended' = 'running'
  #isUnfinished = false
  readonly #reads = new Set<Promise<void>>()
  /** After the return, reads start and deliver their results only when {@link finish} says so. */
  readonly #starts: (() => void)[] = []
  readonly #deliveries: (() => void)[] = []

  /** Throws once the commit has started, and then prevents the commit if that is still possible. */
  checkOpen(): void {
    if (this.#state !== 'ended') return
    this.#isUnfinished = true
    throw closed()
  }

  /** Registers a write. One that follows the return fails the transaction. */
  write(): void {
    this.#isUnfinished ||= this.#state !== 'running'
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
   * Lets the code that still waits for reads run to its end, and then refuses further calls.
   *
   * @throws QuorateError `INVALID_ARGUMENT` if that code writes, has an unhandled error, or starts other asynchronous work
   */
  async finish(attempt: Attempt): Promise<void> {
    const { clock } = attempt.router
    let resumed: ResumedCode | undefined
    try {
      // The result of a read may still be on its way through the caller's helpers.
      await afterMicrotasks(clock)
      while (this.#starts.length + this.#reads.size + this.#deliveries.length > 0) {
        this.check()
        runAll(this.#starts)
        await withinDeadline(attempt, () => Promise.all(this.#reads))
        resumed ??= new ResumedCode(clock)
        await resumed.observe(() => runAll(this.#deliveries))
        if (resumed.errors.length > 0) throw missingAwait(resumed.errors[0])
      }
      this.#isUnfinished ||= resumed?.isPending === true
      this.check()
    } catch (error) {
      this.end('refused')
      throw error
    }
    this.end()
  }

  /** Ends the attempt, and releases the reads that are held back. */
  end(state: 'ended' | 'refused' = 'ended'): void {
    this.#state = state
    runAll(this.#starts)
    runAll(this.#deliveries)
  }

  /** Throws if the function has left work unfinished. */
  check(): void {
    if (this.#isUnfinished) throw missingAwait()
  }

  #runOrQueue(queue: (() => void)[], step: () => void): void {
    if (this.#state === 'returned') queue.push(step)
    else step()
  }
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
