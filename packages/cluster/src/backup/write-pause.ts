// Holds the writes of a leader while backups capture all shards. Safety does not depend on it: a backup checks afterwards
// that nothing was written.
import { QuorateError } from '@quorate/core'
import type { Clock, Timer } from '@quorate/core'
import { sleep } from '@quorate/core/internal'

/** The longest time for which backups hold a write at its leader. */
export const WRITE_PAUSE_MS_MAX = 3_000

const HELD_MAX = 8_192
const HELD_BYTES_MAX = 4_194_304
const DRAIN_POLL_MS = 2

/** The pause of one replica's writes. */
export class WritePause {
  readonly #clock: Clock
  /** The end of the pause for each backup. */
  readonly #timers = new Map<number, Timer>()
  #held: (() => void)[] = []
  #bytes = 0
  #latestEndMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isActive(): boolean {
    return this.#timers.size > 0
  }

  /** Pauses for the backup `cut`. Neither retries nor overlapping backups extend a pause beyond the maximum. */
  begin(cut: number, pauseMs: number): void {
    if (this.#timers.has(cut)) return
    const now = this.#clock.now()
    if (!this.isActive) this.#latestEndMs = now + WRITE_PAUSE_MS_MAX
    const delayMs = Math.max(0, Math.min(pauseMs, this.#latestEndMs - now))
    this.#timers.set(
      cut,
      this.#clock.setTimer(delayMs, () => this.end(cut)),
    )
  }

  /**
   * Waits for the writes that began before the pause. It gives up without an error: proposals can hang, as on a full
   * disk, and then do not disturb the backup.
   */
  async drain(cut: number, isWriting: () => boolean, untilMs: number): Promise<void> {
    while (isWriting() && this.#timers.has(cut) && this.#clock.now() < untilMs)
      await sleep(this.#clock, DRAIN_POLL_MS)
  }

  /** Calls `proceed` after the pause, in order of arrival; returns `false` instead if too much is held. */
  hold(bytes: number, proceed: () => void): boolean {
    if (this.#held.length >= HELD_MAX || this.#bytes >= HELD_BYTES_MAX) return false
    this.#bytes += bytes
    this.#held.push(proceed)
    return true
  }

  end(cut: number): void {
    this.#timers.get(cut)?.cancel()
    this.#timers.delete(cut)
    if (this.isActive) return
    const held = this.#held
    this.#held = []
    this.#bytes = 0
    for (const proceed of held) proceed()
  }

  endAll(): void {
    for (const cut of this.#timers.keys()) this.end(cut)
  }
}

/** The refusal of a write that a pause cannot hold. */
export function pausedError(): QuorateError {
  return new QuorateError('CONFLICT', 'a backup has paused writes', { retryable: true })
}
