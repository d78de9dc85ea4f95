// Runs one job at a time, in order of arrival, with a promise instead of a queue.
const SETTLED: Promise<unknown> = Promise.resolve()

/** Runs jobs one after the other. */
export class Exclusive {
  #last: Promise<unknown> = SETTLED

  /** Runs a job once those before it have ended, however they did. */
  run<T>(job: () => Promise<T>): Promise<T> {
    const result = this.#last.then(job, job)
    const settled: Promise<unknown> = result
      .catch(() => undefined)
      .then(() => {
        // Without waiting jobs the shared promise is used again, so that an idle replica needs none
        // of its own.
        if (this.#last === settled) this.#last = SETTLED
      })
    this.#last = settled
    return result
  }
}
