// Captures the keys and all custom stores at one moment (ADR 88 and 121). The leaders of all shards pause writes and
// capture. If no shard was written between its capture and the last capture, the states are those of that moment.
import { QuorateError, abortError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import { WRITE_PAUSE_MS_MAX } from './write-pause.ts'

const ATTEMPTS_MAX = 8
/** Doubles with each cut that a write has disturbed, as on a slow link. */
const FIRST_PAUSE_MS = 500
const KEEP_ALIVE_MS = 15_000
/** Requests to so many shards are in flight at a time. Each further wave lengthens the pause of the first. */
const REQUESTS_MAX = 4_096

/** The shards of one store in a cut. A step throws {@link CutLost} if a new cut may succeed. */
export interface CutPart {
  readonly clock: Clock
  /** Waits for whatever can take long, such as elections, while writes continue. */
  prepare(cut: Cut): Promise<void>
  /** Pauses the writes of each shard, and captures its state. */
  capture(cut: Cut): Promise<void>
  /** Ends the pauses, and confirms that no shard has been written since its capture. */
  verify(cut: Cut): Promise<void>
  /** Keeps hosts from releasing the unread states as idle. A failure shows when a state is read. */
  keepAlive(): void
  /** Ends the remaining pauses, and releases the unread states. After a failure, both expire. */
  release(cut: Cut): void
}

/** The captured states are not of one moment, or one of them can no longer be read. */
export class CutLost extends Error {
  /** Set if a step of a reshard is the reason. It waits for the end of that step. */
  readonly afterReshard: (() => Promise<void>) | undefined

  constructor(cause?: QuorateError, afterReshard?: () => Promise<void>) {
    super('the cut is lost', { cause })
    this.afterReshard = afterReshard
  }
}

/** The cut of one backup. It is taken again whenever it is lost. */
export class Cut {
  /** Names the pauses of this attempt. Two backups with the same number end each other's pause, which causes only a retry. */
  id = 0
  /** How long a leader may hold writes. */
  pauseMs: number = FIRST_PAUSE_MS
  readonly parts: readonly CutPart[]
  readonly #signal: AbortSignal | undefined
  #failures = 0
  #keptMs = 0

  /** @param parts - the last one is prepared after all others */
  constructor(parts: readonly CutPart[], signal: AbortSignal | undefined) {
    this.parts = parts
    this.#signal = signal
  }

  /** Captures all parts. The caller must call `release` in the end, also after an error. */
  async take(): Promise<void> {
    const clock = this.parts[0]?.clock
    while (clock !== undefined) {
      this.#keptMs = clock.now()
      this.id = Math.max(this.id, Math.floor(this.#keptMs * 1_000)) + 1
      try {
        // In parallel, the failure of a host costs one attempt, however many stores it has served.
        await forAll(this.parts.slice(0, -1), (part) => part.prepare(this))
        await this.parts.at(-1)?.prepare(this)
        await forAll(this.parts, (part) => part.capture(this))
        return await forAll(this.parts, (part) => part.verify(this))
      } catch (error) {
        if (await this.#discard(error, clock))
          this.pauseMs = Math.min(2 * this.pauseMs, WRITE_PAUSE_MS_MAX)
      }
    }
  }

  /** Takes a new cut after the reading of `part` has failed. Rethrows any error but {@link CutLost}. */
  async retake(part: CutPart, error: unknown): Promise<void> {
    await this.#discard(error, part.clock)
    await this.take()
  }

  /** A reader calls this after each page, so that the states of a reader that has gone expire. */
  keepAlive(): void {
    const now = this.parts[0]?.clock.now() ?? 0
    if (now - this.#keptMs < KEEP_ALIVE_MS) return
    this.#keptMs = now
    for (const part of this.parts) part.keepAlive()
  }

  release(): void {
    for (const part of this.parts) part.release(this)
  }

  /** Resolves with whether the loss counts as a failure. A reshard has a finite number of steps, so those do not count. */
  async #discard(error: unknown, clock: Clock): Promise<boolean> {
    this.release()
    if (!(error instanceof CutLost)) throw error
    if (this.#signal?.aborted === true) throw abortError(this.#signal, 'the backup')
    if (error.afterReshard !== undefined) return error.afterReshard().then(() => false)
    if (++this.#failures < ATTEMPTS_MAX)
      return sleep(clock, backoffMs(this.#failures, 10, 1_000), this.#signal).then(() => true)
    const message = `the backup was interrupted ${ATTEMPTS_MAX} times by changes of leaders or ranges, or because a capture of all shards took over ${WRITE_PAUSE_MS_MAX} ms; retry when the cluster is stable, over a fast link`
    throw (error.cause as QuorateError | undefined) ?? new QuorateError('UNAVAILABLE', message)
  }
}

/** Makes the calls concurrently, and throws the first failure once no call is in flight. */
export async function forAll<T>(
  items: readonly T[],
  call: (item: T) => Promise<void>,
): Promise<void> {
  for (let at = 0; at < items.length; at += REQUESTS_MAX) {
    const outcomes = await Promise.allSettled(items.slice(at, at + REQUESTS_MAX).map(call))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
}
