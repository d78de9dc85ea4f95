// Waiting that can be ended: pauses and deadlines on an injected clock.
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
 * Waits for `work` within a time limit, or until `signal` is aborted; a later failure is passed to
 * `onLate`.
 *
 * @returns how the wait ended; it rejects where `work` does in time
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

/** Whether a value has to be waited for; not by `instanceof`, since each realm has promises of its own. */
export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function'
}

/** What became of it does not matter. */
export function ignore(): void {}

/** A caller that waits for an answer; only the first end counts. */
export interface Waiter<T> {
  /** The answer is here. */
  resolve(value: T): void
  /** There will be none. */
  reject(error: QuorateError): void
}

/** How a wait ends where no answer ends it. */
export interface WaitEnds {
  /** The error after the deadline, with its milliseconds. */
  late(timeoutMs: number): QuorateError
  /** The caller's signal was aborted. */
  aborted(cause: unknown): QuorateError
  /** The wait is over, however it ended: nothing may keep the waiter. */
  settled(error: QuorateError | undefined): void
}

/** Waits for an answer until the deadline or an abort; `begin` sends the request, in this turn. */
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
