// The time by which tokens end and rights grow old. After a step of its wall clock a host cannot know whether the
// clock was set or the machine was suspended, until the others have answered: it then relies on neither.
import type { Clock } from '@quorate/core'

/** The clocks of a host. */
export interface AccessClocks {
  readonly clock: Clock
  /** The time that most hosts agree on; 0 while it is unknown. */
  timeMs(): number
}

/** When rights were confirmed, and how far the other clocks were ahead of the monotonic one. */
interface Confirmation {
  readonly atMs: number
  readonly wall: number
  readonly agreed: number | undefined
}

/** What one host knows of the time, for the checks of its clients. */
export class AccessTime {
  readonly #clocks: AccessClocks
  /** How far the agreed time was ahead of the monotonic clock when it was last known. */
  #lastAgreed: number | undefined
  #confirmed: Confirmation | undefined

  constructor(clocks: AccessClocks) {
    this.#clocks = clocks
  }

  /** Whether a time since 1970 has come; `undefined`: that is unknown until other hosts have answered. */
  hasPassed(timeMs: number): boolean | undefined {
    const { clock } = this.#clocks
    const isKnown = this.#agreed() !== undefined
    if (this.#lastAgreed === undefined) return undefined
    // The monotonic clock may have stood still, but has not run ahead.
    if (clock.now() + this.#lastAgreed >= timeMs) return true
    return isKnown || clock.wallNow() < timeMs ? false : undefined
  }

  /** A majority has confirmed the rights, at a time on the monotonic clock. */
  confirm(atMs: number): void {
    if (this.#confirmed !== undefined && atMs <= this.#confirmed.atMs) return
    this.#confirmed = { atMs, wall: this.#wall(), agreed: this.#agreed() }
  }

  /** Whether the last confirmation is at most so old, including the time for which the machine was suspended. */
  isConfirmedWithin(ageMs: number): boolean {
    if (this.#confirmed === undefined) return false
    const { atMs, wall, agreed } = this.#confirmed
    const leftMs = ageMs - (this.#clocks.clock.now() - atMs)
    if (leftMs < 0) return false
    if (this.#wall() - wall <= leftMs) return true
    // A clock that was only set has not moved the time of the majority.
    const now = this.#agreed()
    return now !== undefined && agreed !== undefined && now - agreed <= leftMs
  }

  #wall(): number {
    const { clock } = this.#clocks
    return clock.wallNow() - clock.now()
  }

  #agreed(): number | undefined {
    const timeMs = this.#clocks.timeMs()
    if (timeMs === 0) return undefined
    this.#lastAgreed = timeMs - this.#clocks.clock.now()
    return this.#lastAgreed
  }
}
