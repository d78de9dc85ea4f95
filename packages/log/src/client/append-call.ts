// What ends an append early: its deadline, the caller's signal, or the closing of the log. Other calls combine these in
// an `AbortSignal` of their own, but creating a signal and its listeners costs more than the rest of a batched append.
import type { Clock } from '@quorate/core'
import { timedOut } from '../tasks.ts'

export class AppendCall {
  /** On the monotonic clock. */
  readonly deadline: number
  /** Set once the call is interrupted: an aborted signal with the reason. */
  interrupted: AbortSignal | undefined
  readonly #timeoutMs: number
  readonly #closing: AbortSignal
  readonly #listeners: ((interrupted: AbortSignal) => void)[] = []

  constructor(clock: Clock, timeoutMs: number, closing: AbortSignal) {
    this.deadline = clock.now() + timeoutMs
    this.#timeoutMs = timeoutMs
    this.#closing = closing
    if (closing.aborted) this.interrupted = closing
  }

  /** Calls `listener` when the call is interrupted, or now if it already is. Listeners cannot be removed. */
  onInterrupt(listener: (interrupted: AbortSignal) => void): void {
    if (this.interrupted === undefined) this.#listeners.push(listener)
    else listener(this.interrupted)
  }

  interrupt(aborted: AbortSignal): void {
    if (this.interrupted !== undefined) return
    this.interrupted = aborted
    for (const listener of this.#listeners) listener(aborted)
  }

  /** Called at the deadline, and when the log closes. */
  expire(): void {
    if (this.#closing.aborted) this.interrupt(this.#closing)
    else this.interrupt(AbortSignal.abort(timedOut('the call', this.#timeoutMs)))
  }
}
