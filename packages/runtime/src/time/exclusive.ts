// Runs one job at a time, in order of arrival, with a promise instead of a queue.
const SETTLED: Promise<unknown> = Promise.resolve()

/** Runs jobs one after the other. */
export class Exclusive {
  #last: Promise<unknown> = SETTLED
  readonly #onIdle: (() => void) | undefined

  /** @param onIdle - called whenever the last waiting job has ended */
  constructor(onIdle?: () => void) {
    this.#onIdle = onIdle
  }

  /** Runs a job once those before it have ended, however they did. */
  run<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#last.then(job, job)
    const settled: Promise<unknown> = result
      .catch(() => undefined)
      .then(() => {
        if (this.#last !== settled) return
        // Without waiting jobs the shared promise is used again, so that an idle replica needs none
        // of its own.
        this.#last = SETTLED
        this.#onIdle?.()
      })
    this.#last = settled
    return result
  }
}
