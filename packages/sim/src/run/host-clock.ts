// The clock of one start of a host: its own rate and its own idea of the date, timers that a crash
// ends, and a pause that holds everything back.
import type { Clock, Timer } from '@quorate/core'
import type { SimEvent } from './event-queue.ts'
import type { Timeline } from './timeline.ts'

/** Runs things on behalf of one start of a host: not at all once it is over, later while it is paused. */
export interface HostScope {
  /** Whether this start is over. */
  readonly over: boolean
  /** Runs a function now, or after a pause of the host, or never. */
  enter(run: () => void): void
}

/**
 * How far a change of the date and a suspension are apart: no process could tell them from each other if it
 * looked at its clocks only before both and after both.
 */
const APART_MS = 1_000

/** The hardware clock of a host, which continues across restarts. */
export class HostOscillator {
  readonly #timeline: Timeline
  #anchorMs = 0
  #localMs: number
  #rate = 1
  #wallOffsetMs: number
  #setAtMs = -APART_MS
  #resumesAtMs = -APART_MS

  /** A clock that shows `localMs` at first and is `wallOffsetMs` wrong about the date. */
  constructor(timeline: Timeline, localMs: number, wallOffsetMs: number) {
    this.#timeline = timeline
    this.#localMs = localMs
    this.#wallOffsetMs = wallOffsetMs
  }

  /** How fast it runs: 1 is right. */
  get rate(): number {
    return this.#rate
  }

  /** Its monotonic time in milliseconds. */
  now(): number {
    return this.#localMs + Math.max(0, this.#timeline.nowMs - this.#anchorMs) * this.#rate
  }

  /** For how long its monotonic time still stands, in milliseconds. */
  get standsForMs(): number {
    return Math.max(0, this.#anchorMs - this.#timeline.nowMs)
  }

  /** Its date in milliseconds. */
  wallNow(): number {
    return 1_700_000_000_000 + this.now() + this.#wallOffsetMs
  }

  /** Stops the monotonic time, while the date goes on; `false`: not now, as the date was just changed. */
  suspend(forMs: number): boolean {
    const { nowMs } = this.#timeline
    if (this.standsForMs > 0 || nowMs < this.#setAtMs + APART_MS) return false
    this.#localMs = this.now()
    this.#anchorMs = nowMs + forMs
    this.#resumesAtMs = nowMs + forMs
    this.#wallOffsetMs += forMs
    return true
  }

  /** Ends a suspension early, as a restart of the machine does. */
  resume(): void {
    const { standsForMs } = this
    if (standsForMs === 0) return
    this.#anchorMs = this.#resumesAtMs = this.#timeline.nowMs
    this.#wallOffsetMs -= standsForMs
  }

  /** Changes how fast it runs. */
  setRate(rate: number): void {
    this.#localMs = this.now()
    this.#anchorMs = Math.max(this.#anchorMs, this.#timeline.nowMs)
    this.#rate = rate
  }

  /** Changes the date; `false`: not now, as the machine is suspended or has just been. */
  jump(byMs: number): boolean {
    const { nowMs } = this.#timeline
    if (nowMs < this.#resumesAtMs + APART_MS) return false
    this.#setAtMs = nowMs
    this.#wallOffsetMs += byMs
    return true
  }
}

/** The clock handed to one start of a host. */
export function hostClock(timeline: Timeline, oscillator: HostOscillator, scope: HostScope): Clock {
  return {
    now: () => oscillator.now(),
    wallNow: () => oscillator.wallNow(),
    setTimer: (delayMs, callback) => new HostTimer(timeline, oscillator, scope, delayMs, callback),
    defer: (callback) => timeline.defer(() => scope.enter(callback)),
  }
}

class HostTimer implements Timer {
  readonly #timeline: Timeline
  readonly #oscillator: HostOscillator
  readonly #scope: HostScope
  readonly #dueMs: number
  #callback: (() => void) | undefined
  #event: SimEvent | undefined

  constructor(
    timeline: Timeline,
    oscillator: HostOscillator,
    scope: HostScope,
    delayMs: number,
    callback: () => void,
  ) {
    this.#timeline = timeline
    this.#oscillator = oscillator
    this.#scope = scope
    this.#dueMs = oscillator.now() + Math.max(0, delayMs)
    this.#callback = callback
    this.#arm()
  }

  cancel(): void {
    this.#callback = undefined
    if (this.#event !== undefined) this.#event.run = undefined
    this.#event = undefined
  }

  #arm(): void {
    const { standsForMs, rate } = this.#oscillator
    const delayMs = standsForMs + (this.#dueMs - this.#oscillator.now()) / rate
    this.#event = this.#timeline.after(delayMs, () => {
      // The clock may have been slowed since the timer was set.
      if (this.#oscillator.now() < this.#dueMs - 1e-6) return this.#arm()
      this.#event = undefined
      this.#scope.enter(() => {
        const callback = this.#callback
        this.#callback = undefined
        callback?.()
      })
    })
  }
}
