// The time of a call: it ends by its limit, by its caller's signal, or with the store, and the error says
// which of them it was and whether the call may have been done.
import { QuorateError, abortError, offAbort, onAbort, systemClock } from '@quorate/core'
import type { Timer } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { EngineCall } from '@quorate/kv/engine'
import { CallFailure, UNAVAILABLE } from './channel.ts'

const TIMEOUT_MS = 10_000
/** Without a reason, `abort` creates an exception for every call. */
const ENDED = new Error('the call has ended')
const clock = systemClock()

/** The time that a call has. */
export class CallTime {
  /** The last failure of an attempt, for the error at the end. */
  last: CallFailure | undefined
  readonly #call: EngineCall
  readonly #closed: AbortSignal
  readonly #stop = new AbortController()
  readonly #timeoutMs: number
  readonly #timer: Timer | undefined
  readonly #onStop = (): void => this.#stop.abort()

  constructor(call: EngineCall, closed: AbortSignal) {
    const { signal, what, timeoutMs = TIMEOUT_MS } = call
    if (signal?.aborted === true) throw abortError(signal, what)
    this.#call = call
    this.#closed = closed
    this.#timeoutMs = timeoutMs
    if (closed.aborted) throw new QuorateError('CLOSED', 'the store is closed')
    // The caller's comes first: this throws if it is no signal.
    if (signal !== undefined) onAbort(signal, this.#onStop)
    onAbort(closed, this.#onStop)
    if (timeoutMs < Number.POSITIVE_INFINITY) {
      this.#timer = clock.setTimer(timeoutMs, this.#onStop)
    }
  }

  /** In words, what is done. */
  get what(): string {
    return this.#call.what
  }

  /** Aborted once the time is over, for whatever reason. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /** Resolves after about so many milliseconds, or at the end of the time. */
  pause(delayMs: number): Promise<void> {
    return sleep(clock, delayMs * (0.5 + Math.random() / 2), this.signal)
  }

  /** The error of a write that may have been done. */
  unknown(cause: unknown): QuorateError {
    const { what } = this.#call
    const why = this.#stop.signal.aborted ? this.#reason() : textOf(cause)
    const message = `${what} had no answer (${why}); it may have been done: read what the key holds`
    return new QuorateError('OUTCOME_UNKNOWN', message, { cause })
  }

  /** The error of a call that was not done until the end of its time. */
  ended(cause: CallFailure | undefined = this.last): QuorateError {
    const { what, signal } = this.#call
    if (this.#closed.aborted) return new QuorateError('CLOSED', `${what}: the store was closed`)
    if (signal?.aborted === true) return abortError(signal, what)
    const why = cause === undefined ? '' : `: ${cause.message}`
    return new QuorateError('TIMEOUT', `${what} was not done ${this.#reason()}${why}`, { cause })
  }

  /** Releases the timer and listeners. Requests that are still running stop, since nothing else would stop them. */
  end(): void {
    this.#stop.abort(ENDED)
    this.#timer?.cancel()
    offAbort(this.#closed, this.#onStop)
    if (this.#call.signal !== undefined) offAbort(this.#call.signal, this.#onStop)
  }

  #reason(): string {
    if (this.#closed.aborted) return 'before the store was closed'
    return this.#call.signal?.aborted === true
      ? 'before it was aborted'
      : `within ${this.#timeoutMs} ms`
  }
}

function textOf(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause)
}

/** What a promise gives, unless the signal is aborted before: nothing was sent then. */
export async function unlessStopped<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  let stop = (): void => {}
  const stopped = new Promise<never>((_, reject) => {
    stop = () => reject(new CallFailure(UNAVAILABLE, 'there was no connection in time', false))
  })
  if (signal.aborted) stop()
  else onAbort(signal, stop)
  try {
    return await Promise.race([promise, stopped])
  } finally {
    offAbort(signal, stop)
  }
}
