// Holds the writes of a leader while backups capture all shards. Safety does not depend on it: a backup checks afterwards
// that nothing was written.
import type { Clock, Timer } from '@quorate/core'
import { decodeCommand } from '../machine/command.ts'
import type { Op } from '../machine/command.ts'
import { WRITE_PAUSE_MS_MAX } from '../protocol/capture.ts'

const HELD_MAX = 8_192
const HELD_BYTES_MAX = 4_194_304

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

  /** Pauses for the backup `cut`. Neither retries nor overlapping backups extend a pause beyond the maximum. */
  begin(cut: number, pauseMs: number): void {
    if (this.has(cut)) return
    const now = this.#clock.now()
    if (this.#timers.size === 0) this.#latestEndMs = now + WRITE_PAUSE_MS_MAX
    const delayMs = Math.max(0, Math.min(pauseMs, this.#latestEndMs - now))
    this.#timers.set(
      cut,
      this.#clock.setTimer(delayMs, () => this.end(cut)),
    )
  }

  has(cut: number): boolean {
    return this.#timers.has(cut)
  }

  /** Whether a command must wait. Lease renewals and the phases that release locks never do. */
  blocks(payload: Uint8Array): boolean {
    if (this.#timers.size === 0) return false
    try {
      const command = decodeCommand(payload)
      return command.type === 'transaction' && [...command.success, ...command.failure].some(writes)
    } catch {
      // Its result says that it is malformed.
      return false
    }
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
    if (this.#timers.size > 0) return
    const held = this.#held
    this.#held = []
    this.#bytes = 0
    for (const proceed of held) proceed()
  }

  endAll(): void {
    for (const cut of this.#timers.keys()) this.end(cut)
  }
}

function writes(op: Op): boolean {
  return op.type !== 'get' && (op.type !== 'touch' || op.keepVersion !== true)
}
