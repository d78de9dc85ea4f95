// Deadlines and pauses for the background work of topics, on the clock of their host.
import type { Clock, Timer } from '@quorate/core'
import { offAbort, onAbort, QuorateError } from '@quorate/core'

/** A signal that is aborted with any of its parents, or at a deadline. `end` releases its timer and listeners. */
export class Scope {
  readonly #controller = new AbortController()
  readonly #clock: Clock
  readonly #parents: readonly AbortSignal[]
  #timer: Timer | undefined
  readonly #inherit = (): void => this.end(this.#parents.find(({ aborted }) => aborted)?.reason)

  constructor(clock: Clock, ...parents: readonly (AbortSignal | undefined)[]) {
    this.#clock = clock
    this.#parents = parents.filter((parent) => parent !== undefined)
    if (this.#parents.some(({ aborted }) => aborted)) this.#inherit()
    else for (const parent of this.#parents) onAbort(parent, this.#inherit)
  }

  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Sets or moves the deadline, at which `what` ends with `TIMEOUT`. */
  expire(delayMs: number, what: string): this {
    this.#timer?.cancel()
    if (this.signal.aborted) return this
    this.#timer = this.#clock.setTimer(delayMs, () => this.end(timedOut(what, delayMs)))
    return this
  }

  /** Runs a job with the signal, and then ends. */
  async run<T>(job: (signal: AbortSignal) => Promise<T>): Promise<T> {
    try {
      return await job(this.signal)
    } finally {
      this.#release()
    }
  }

  end(reason?: unknown): void {
    this.#release()
    this.#controller.abort(reason)
  }

  #release(): void {
    this.#timer?.cancel()
    for (const parent of this.#parents) offAbort(parent, this.#inherit)
  }
}

export function timedOut(what: string, afterMs: number): QuorateError {
  return new QuorateError('TIMEOUT', `${what} timed out after ${Math.round(afterMs)} ms`)
}

/** Settles like `work`, or rejects with the reason of the signal once it is aborted. */
export function until<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) abort()
    else onAbort(signal, abort)
    work.finally(() => offAbort(signal, abort)).then(resolve, reject)
  })
}

/** A condition variable. */
export class Condition {
  readonly #waiters = new Set<() => void>()

  /** Resolves at the next `notify`, after `delayMs`, or once the signal is aborted. */
  wait(clock: Pick<Clock, 'setTimer'>, delayMs: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiters.delete(wake)
        offAbort(signal, wake)
        timer.cancel()
        resolve()
      }
      const timer = clock.setTimer(delayMs, wake)
      this.#waiters.add(wake)
      onAbort(signal, wake)
    })
  }

  notify(): void {
    for (const wake of this.#waiters) wake()
  }
}

export function ignore(): void {}

/** Like `Promise.all`, but rejects only after all have settled, so that no request outlives the deadline of its call. */
export async function settleAll<T>(jobs: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(jobs)
  return Promise.all(jobs)
}
