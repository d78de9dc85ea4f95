// Runs a job when it is due, and never twice at once. An idle job has no timer.
import type { Clock, Timer } from '@quorate/core'
import { setSharedTimer } from '../../time/turns.ts'

/** The longest wait between checks. A job's due time may change without notice, for example when clocks are corrected. */
const WAIT_MS_MAX = 5_000

/** What a {@link BackgroundJob} does. */
export interface BackgroundWork {
  /** How long until there is work; `Infinity` without any. */
  dueInMs(): number
  /** Resolves with the shortest pause before the next run, in milliseconds. It must not reject. */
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

  /** Call it whenever the job may have become due earlier. */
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
