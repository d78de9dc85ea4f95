// When the sign-in of a connection ends: at a pause in the last tenth of its time, so that no command is on its way,
// and otherwise at the end of that time.
import type { Clock, Timer } from '@quorate/core'

const PAUSE_MS_MAX = 1_000

/** The connection of a sign-in. */
export interface SignedIn {
  /** Whether it is outside a transaction, and waits for no reply. */
  isIdle(): boolean
  /** The sign-in is over. */
  expire(): void
}

/** The time of one connection's sign-in. */
export class SignInTimer {
  readonly #clock: Clock
  readonly #ttlMs: number
  readonly #connection: SignedIn
  #timer: Timer | undefined
  #hasSent = false

  constructor(clock: Clock, ttlMs: number, connection: SignedIn) {
    this.#clock = clock
    this.#ttlMs = ttlMs
    this.#connection = connection
  }

  /** The client has signed in, for the first time or again. */
  start(): void {
    this.stop()
    const endMs = this.#clock.now() + this.#ttlMs
    this.#timer = this.#clock.setTimer(this.#ttlMs * 0.9, () => this.#awaitPause(endMs))
  }

  /** The client has sent something. */
  touch(): void {
    this.#hasSent = true
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #awaitPause(endMs: number): void {
    const pauseMs = Math.min(PAUSE_MS_MAX, this.#ttlMs / 40, endMs - this.#clock.now())
    this.#hasSent = false
    this.#timer = this.#clock.setTimer(Math.max(0, pauseMs), () => {
      const isPause = !this.#hasSent && this.#connection.isIdle()
      if (isPause || this.#clock.now() >= endMs) this.#connection.expire()
      else this.#awaitPause(endMs)
    })
  }
}
