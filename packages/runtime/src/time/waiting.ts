// Waits that end at a deadline on an injected clock, or when a signal is aborted.
import type { AbortOptions, CallOptions, Clock, QuorateError, Timer } from '@quorate/core'
import { offAbort, onAbort } from '@quorate/core'
import { numberOr } from './number-or.ts'

/** Deadline of a call without `timeoutMs`, in milliseconds. */
const DEFAULT_TIMEOUT_MS = 10_000

/** How long a call may take, in milliseconds. */
export function timeoutOf({ timeoutMs }: CallOptions): number {
  return numberOr(timeoutMs, DEFAULT_TIMEOUT_MS)
}

/**
 * Waits for `work` until `timeoutMs` has passed or `signal` is aborted. The work itself is not
 * cancelled. If it fails after the wait has ended, its error goes to `onLate`, and so never becomes
 * an unhandled rejection.
 *
 * @returns how the wait ended; rejects if `work` rejects during the wait
 */
export function within(
  clock: Clock,
  work: Promise<unknown>,
  timeoutMs: number,
  { signal }: AbortOptions = {},
  onLate: (error: unknown) => void = ignore,
): Promise<'done' | 'late' | 'aborted'> {
  return new Promise((resolve, reject) => {
    let over = false
    const end = (how: 'done' | 'late' | 'aborted'): void => {
      if (over) return
      over = true
      timer.cancel()
      if (signal) offAbort(signal, aborted)
      resolve(how)
    }
    const aborted = (): void => end('aborted')
    const timer: Timer = clock.setTimer(timeoutMs, () => end('late'))
    if (signal) onAbort(signal, aborted)
    work.then(
      () => end('done'),
      (error: unknown) => {
        if (over) return onLate(error)
        reject(error)
        end('done')
      },
    )
    if (signal?.aborted) aborted()
  })
}

/** Whether a value must be awaited. `instanceof` would miss a promise of another realm. */
export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function'
}

/** Discards a result or an error, as in `promise.catch(ignore)`. */
export function ignore(): void {}

/** A caller that waits for a response. Calls after the wait has ended have no effect. */
export interface Waiter<T> {
  /** Ends the wait with the response. */
  resolve(value: T): void
  /** Ends the wait with an error. */
  reject(error: QuorateError): void
}

/** The errors for a wait that gets no response, and the clean-up after any wait. */
export interface WaitEnds {
  /** Creates the error for a wait that has timed out. */
  late(timeoutMs: number): QuorateError
  /** Creates the error for an aborted wait, from the reason of its signal. */
  aborted(cause: unknown): QuorateError
  /** Called once, however the wait ends. It must drop all references to the waiter. */
  settled(error: QuorateError | undefined): void
}

/**
 * Waits for a response until the deadline or an abort. `begin` is called synchronously, and sends
 * the request.
 */
export function answered<T>(
  clock: Clock,
  options: CallOptions,
  ends: WaitEnds,
  begin: (waiter: Waiter<T>) => void,
): Promise<T> {
  const { signal } = options
  const timeoutMs = timeoutOf(options)
  return new Promise((resolve, reject) => {
    let open = true
    const settle = (error?: QuorateError): boolean => {
      if (!open) return false
      open = false
      timer.cancel()
      if (signal) offAbort(signal, aborted)
      ends.settled(error)
      return true
    }
    const fail = (error: QuorateError): void => void (settle(error) && reject(error))
    const aborted = (): void => fail(ends.aborted(signal?.reason))
    const timer: Timer = clock.setTimer(timeoutMs, () => fail(ends.late(timeoutMs)))
    if (signal) onAbort(signal, aborted)
    begin({ resolve: (value) => void (settle() && resolve(value)), reject: fail })
  })
}

/** An iterator whose `return` calls `end` at once. A generator would first wait for its pending `next`. */
export function withEarlyReturn<T>(
  generator: AsyncGenerator<T, void>,
  end: () => void,
): AsyncIterableIterator<T> {
  return {
    next: () => generator.next(),
    return() {
      end()
      return generator.return()
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
