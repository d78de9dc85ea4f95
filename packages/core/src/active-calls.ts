// Counts the calls that an application has begun, so that a closing store can finish them and refuse new ones.
import type { Clock } from './clock.ts'
import { QuorateError } from './errors.ts'
import { offAbort, onAbort } from './lifecycle.ts'
import type { AbortOptions } from './lifecycle.ts'
import { sharedState } from './shared.ts'

/** The unfinished calls of one key-value store, log or blob store. */
export class ActiveCalls {
  #count = 0
  #isDraining = false
  #failure: QuorateError | undefined
  #onIdle: (() => void) | undefined
  /** Stops work that must still be able to make calls, such as consumers; `undefined` if there is none. */
  stopCallers: ((options?: AbortOptions) => Promise<unknown> | undefined) | undefined
  /** Ends work that outlives a call, such as consumers, when the store fails. */
  onFailure?: ((error: QuorateError) => void) | undefined

  /** Refuses new calls with `error`, because the store has failed. */
  static fail(calls: ActiveCalls, error: QuorateError): void {
    calls.#failure = error
    calls.onFailure?.(error)
  }

  /** Throws the store's failure, or `CLOSED` once {@link drain} was called. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#isDraining) throw new QuorateError('CLOSED', 'the store is closed')
  }

  /** Counts work until {@link leave}. */
  enter(): void {
    this.#count++
  }

  /** Ends the work of one {@link enter}. */
  readonly leave = (): void => {
    if (--this.#count === 0) this.#onIdle?.()
  }

  /** Checks and counts a call. Returns the call's own promise, which adds no latency. */
  run<T>(call: () => Promise<T>): Promise<T> {
    this.check()
    const result = call()
    this.enter()
    result.then(this.leave, this.leave)
    return result
  }

  /** Refuses new calls. Resolves once the others have ended, after `timeoutMs`, or on abort. Call it once. */
  async drain(clock: Clock, timeoutMs: number, { signal }: AbortOptions = {}): Promise<void> {
    this.#isDraining = true
    if (this.#count === 0 || signal?.aborted === true) return
    await new Promise<void>((resolve) => {
      const end = (): void => {
        this.#onIdle = undefined
        timer.cancel()
        if (signal !== undefined) offAbort(signal, end)
        resolve()
      }
      const timer = clock.setTimer(timeoutMs, end)
      if (signal !== undefined) onAbort(signal, end)
      // The last call may have returned a stream that its caller is about to read.
      this.#onIdle = () =>
        clock.defer(() => {
          if (this.#count === 0) end()
        })
    })
  }
}

/** Returns the calls of a store. The first call for a store sets them to `initial`. */
export function activeCalls(store: object, initial: ActiveCalls = new ActiveCalls()): ActiveCalls {
  const all = sharedState('core/active-calls', () => new WeakMap<object, ActiveCalls>())
  const calls = all.get(store) ?? initial
  all.set(store, calls)
  return calls
}
