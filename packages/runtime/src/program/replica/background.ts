// Runs a background job whenever it is due. Two runs of a job never overlap, and a job that has no
// work sets no timer.
import type { Clock, Timer } from '@quorate/core'
import { setSharedTimer } from '../../time/turns.ts'

/**
 * The longest wait before a job's due time is checked again. The check is needed because the due
 * time can change without a call to `update`, for example when a clock is corrected.
 */
const WAIT_MS_MAX = 5_000

/** What a {@link BackgroundJob} does. */
export interface BackgroundWork {
  /** Returns the milliseconds until the work is due, or `Infinity` if there is no work. */
  dueInMs(): number
  /**
   * Does the work, and resolves with the minimum pause before the next run, in milliseconds. It
   * must not reject.
   */
  run(): Promise<number>
}

export class BackgroundJob {
  readonly #clock: Clock
  readonly #work: BackgroundWork
  #timer: Timer | undefined
  #timerAtMs = Infinity
  #notBeforeMs = 0
  #state: 'idle' | 'running' | 'closed' = 'idle'

  constructor(clock: Clock, work: BackgroundWork) {
    this.#clock = clock
    this.#work = work
  }

  /** Sets the timer for the next run. Call this whenever the due time may have moved earlier. */
  update(): void {
    const dueInMs = this.#state === 'idle' ? this.#work.dueInMs() : Infinity
    if (dueInMs === Infinity) return
    const nowMs = this.#clock.now()
    const atMs = Math.max(this.#notBeforeMs, nowMs + Math.min(Math.max(1, dueInMs), WAIT_MS_MAX))
    if (atMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = setSharedTimer(this.#clock, atMs - nowMs, () => void this.#fire())
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  async #fire(): Promise<void> {
    this.#timerAtMs = Infinity
    if (this.#work.dueInMs() <= 0) {
      this.#state = 'running'
      const pauseMs = await this.#work.run()
      this.#notBeforeMs = this.#clock.now() + pauseMs
      if (this.#state === 'running') this.#state = 'idle'
    }
    this.update()
  }
}
