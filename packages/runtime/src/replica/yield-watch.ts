// A leader that is slow or low on disk space looks for a better successor, until another one leads or it has recovered.
import type { Clock, Timer } from '@quorate/core'

const RETRY_MS = 5_000

/** The methods of the replica that the watch uses. */
export interface YieldWatchOwner {
  /** Whether it leads, and is slow or has no room. */
  shouldYield(): boolean
  /** Tries once to have a better member lead instead; never rejects. */
  yieldLeadership(signal: AbortSignal): Promise<void>
}

/** Watches over one replica. */
export class YieldWatch {
  readonly #clock: Clock
  readonly #owner: YieldWatchOwner
  readonly #stop: AbortController = new AbortController()
  #trying: Promise<void> | undefined
  #timer: Timer | undefined

  /** Begins with the first {@link YieldWatch.check}. */
  constructor(clock: Clock, owner: YieldWatchOwner) {
    this.#clock = clock
    this.#owner = owner
  }

  /** Tries now where it is time to; called whenever its state or its role may have changed. */
  check(): void {
    if (this.#trying !== undefined || this.#timer !== undefined || this.#stop.signal.aborted) return
    if (!this.#owner.shouldYield()) return
    this.#trying = this.#owner.yieldLeadership(this.#stop.signal).then(() => {
      this.#trying = undefined
      if (this.#stop.signal.aborted || !this.#owner.shouldYield()) return
      this.#timer = this.#clock.setTimer(RETRY_MS, () => {
        this.#timer = undefined
        this.check()
      })
    })
  }

  /** Tries no more. */
  close(): void {
    this.#stop.abort()
    this.#timer?.cancel()
  }
}
