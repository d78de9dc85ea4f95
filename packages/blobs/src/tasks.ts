// Cancellation and retries for the asynchronous work of a blob store.
import type { Clock } from '@quorate/core'
import { QuorateError, abortError, isQuorateError, offAbort, onAbort } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'

const WHAT = 'the call of the blob store'

/** Throws `ABORTED` if the signal is aborted. */
export function checkSignal(signal: AbortSignal): void {
  if (signal.aborted) throw abortError(signal, WHAT)
}

/** Stops waiting for a promise when the signal is aborted. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(abortError(signal, WHAT))
    if (signal.aborted) abort()
    else onAbort(signal, abort)
    promise.finally(() => offAbort(signal, abort)).then(resolve, reject)
  })
}

/** Yields once for each attempt, with exponential backoff, until `forMs` have passed; at least twice. */
export async function* attempts(
  clock: Clock,
  forMs: number,
  signal: AbortSignal,
): AsyncGenerator<number> {
  const deadline = clock.now() + forMs
  for (let attempt = 0; attempt < 2 || clock.now() < deadline; attempt++) {
    if (attempt > 0) await sleep(clock, backoffMs(attempt, 25, 1000), signal)
    checkSignal(signal)
    yield attempt
  }
  checkSignal(signal)
}

/** The running calls of a store, which closing aborts and waits for. */
export class Tasks {
  /** Replaces `CLOSED` if the store closes because its host has failed. */
  failure: QuorateError | undefined
  readonly #running = new Map<AbortController, Promise<unknown>>()
  #isClosed = false

  /** Runs a task with a signal that `outer` and `close` abort. */
  async run<T>(
    outer: AbortSignal | undefined | readonly (AbortSignal | undefined)[],
    task: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    if (this.#isClosed) throw this.failure ?? closed()
    const controller = new AbortController()
    const signals = [outer].flat().filter((signal) => signal !== undefined)
    const abort = (): void => controller.abort(signals.find(({ aborted }) => aborted)?.reason)
    signals.forEach(checkSignal)
    for (const signal of signals) onAbort(signal, abort)
    try {
      const running = task(controller.signal)
      this.#running.set(controller, running)
      return await running
    } catch (error) {
      throw this.#isClosed && isQuorateError(error, 'ABORTED') ? (this.failure ?? closed()) : error
    } finally {
      this.#running.delete(controller)
      for (const signal of signals) offAbort(signal, abort)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const controller of this.#running.keys()) controller.abort()
    await Promise.allSettled(this.#running.values())
  }
}

function closed(): QuorateError {
  return new QuorateError('CLOSED', 'the blob store is closed')
}
