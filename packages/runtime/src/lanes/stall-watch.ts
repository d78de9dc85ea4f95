// Whether a replica waits so long for its state machine, or for a read of its storage, that another one should lead.
// The cores see neither, except for reads of entries.
import type { Clock } from '@quorate/core'
import type { ApplyLane } from './apply-lane.ts'

/** A replica counts as stalled after so long without an answer. */
const STALLED_MS = 10_000
/** A leader waits longer: by then the others have reported if the same commands take long for them too. */
const LEADER_STALLED_MS = 15_000
/** How long a backlog counts after an apply: across a turn, but not until the next burst, or a stalled leader would stay. */
const BACKLOG_GRACE_MS = 1_000
/** The most time that a slow read adds to the wait for later ones. */
const READ_GRACE_MS_MAX = 60_000

/** Watches over one replica. It has no timer: it is asked before each input of the core. */
export class StallWatch {
  readonly #clock: Pick<Clock, 'now'>
  readonly #replica: { readonly leads: boolean }
  readonly #apply: Pick<ApplyLane, 'dueForMs' | 'runningMs'>
  /** Until then the last apply that took long counts. */
  #slowUntil: number | undefined
  /** When each pending read began, the oldest first. */
  readonly #readsBegunAt: number[] = []
  /** How long the slowest read took. A transfer discards pending reads, and they may be as slow at the next leader. */
  #readGraceMs = 0

  /** Begins without a pending read. */
  constructor(
    clock: Pick<Clock, 'now'>,
    replica: { readonly leads: boolean },
    apply: Pick<ApplyLane, 'dueForMs' | 'runningMs'>,
  ) {
    this.#clock = clock
    this.#replica = replica
    this.#apply = apply
  }

  /** Whether an apply, a restore or a read is overdue, as when a database hangs. */
  get isStalled(): boolean {
    const oldest = this.#readsBegunAt[0]
    const readMs = oldest === undefined ? 0 : this.#clock.now() - oldest
    const waitedMs = Math.max(this.#apply.dueForMs, readMs - this.#readGraceMs)
    return waitedMs >= (this.#replica.leads ? LEADER_STALLED_MS : STALLED_MS)
  }

  /** Whether applies are late, but complete. */
  get isBacklog(): boolean {
    return this.#apply.dueForMs >= STALLED_MS && this.#apply.runningMs < STALLED_MS
  }

  /** Whether it follows, and an apply has just taken long: the same commands may take longer still at its leader. */
  get wasSlow(): boolean {
    const until = this.#slowUntil
    return until !== undefined && !this.#replica.leads && this.#clock.now() < until
  }

  /** An apply ends; the lane still has its times. */
  applied(): void {
    if (this.#apply.dueForMs < STALLED_MS) return
    const graceMs = this.#apply.runningMs >= STALLED_MS ? LEADER_STALLED_MS : BACKLOG_GRACE_MS
    const until = this.#clock.now() + graceMs
    this.#slowUntil = Math.max(this.#slowUntil ?? until, until)
  }

  /** A read of entries or of a snapshot begins. It counts until the result is called. */
  readBegun(): () => void {
    const begunAt = this.#clock.now()
    this.#readsBegunAt.push(begunAt)
    return () => {
      this.#readsBegunAt.splice(this.#readsBegunAt.indexOf(begunAt), 1)
      const tookMs = Math.min(this.#clock.now() - begunAt, READ_GRACE_MS_MAX)
      this.#readGraceMs = Math.max(this.#readGraceMs, tookMs)
    }
  }
}
