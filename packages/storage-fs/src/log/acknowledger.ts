// Acknowledges durable writes, and decides when the file `meta` is written. That file holds what the end of the log
// cannot prove by itself, because a damaged last frame looks like a torn write:
//
// - A second copy of the newest hard states, as many as fit in a slot. A replica that lost a vote could vote twice in
//   one epoch, so a vote is acknowledged only after `meta` was written. A hint is a hard state with the same vote as the
//   previous one, such as a new commit index. It is acknowledged at once, and copied shortly afterwards,
//   without delaying the log.
// - How far the log is durable. Each frame records that too, but the last write of an idle log has no later frame.
import type { Timer } from '@quorate/core'
import { isFullJob } from '../pipe/log-pipe.ts'
import { IdleTimer } from './idle-timer.ts'
import type { JournalContext, JournalWrite, PlacedWrite } from './journal-context.ts'
import type { MetaWriter } from './meta-writer.ts'
import { RoomTimer } from './room-timer.ts'

/**
 * When the copy of a hint in `meta` begins. Not `markerIdleMs`, which may be hours, or 0. The sync of the copy can then
 * wait behind that of a snapshot.
 */
const HINT_COPY_MS = 50

/** The journal, as its acknowledger sees it. */
export interface AcknowledgerHome {
  /** The log position before which every write is durable and applied to its group. */
  applied(): number
  isIdle(): boolean
  isPaused(): boolean
  hasFailed(): boolean
  /** Called when no write waits any more; `afterMeta` if a write of `meta` has just ended. */
  drained(afterMeta: boolean): void
  fail(cause: unknown, what: string): void
  assert(condition: boolean, invariant: string): void
}

/** Holds the writes that are durable in the log until they may be acknowledged. */
export class Acknowledger {
  /** The wait for disk space to write `meta`. Unlike the log's wait, it refuses no write. */
  readonly room: RoomTimer
  readonly #context: JournalContext
  readonly #meta: MetaWriter
  readonly #journal: AcknowledgerHome
  /** In log order. While a write waits here, `#isWritingMeta` is set. */
  readonly #waiting: PlacedWrite[] = []
  /** Set from the start of `#writeMeta` until it has succeeded, also while it waits for disk space. */
  #isWritingMeta = false
  #attemptEnded: Promise<unknown> = Promise.resolve()
  readonly #idleTimer: IdleTimer
  /** Runs while there is a hard state that no write of `meta` has picked up. */
  #copyTimer: Timer | undefined

  constructor(context: JournalContext, meta: MetaWriter, journal: AcknowledgerHome) {
    this.#context = context
    this.#meta = meta
    this.#journal = journal
    this.room = new RoomTimer(context.clock)
    this.#idleTimer = new IdleTimer(context.clock, context.markerIdleMs, () => {
      if (journal.isIdle() && !this.#isWritingMeta && !journal.hasFailed()) this.#writeMeta()
    })
  }

  /** Whether every durable write has been acknowledged. */
  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** Resolves when the latest attempt to write `meta` has ended, with or without success. */
  get attemptEnded(): Promise<unknown> {
    return this.#attemptEnded
  }

  /** Acknowledges the writes of one sync, in order. If one has a vote, they and all later writes wait for `meta`. */
  add(writes: PlacedWrite[]): void {
    const waits = this.#waiting.length > 0 || writes.some(needsCopy)
    if (!waits) {
      this.#resolve(writes)
      return this.#journal.drained(false)
    }
    for (const write of writes) this.#waiting.push(write)
    if (this.#isWritingMeta) this.#meta.hurry()
    else this.#writeMeta()
  }

  /** Acknowledges the first `count` writes of a list, and removes them. Every acknowledgement passes through here. */
  #resolve(writes: PlacedWrite[], count: number = writes.length): void {
    const last = writes[count - 1]
    if (last === undefined) return
    const vote = writes.findLast((write, at) => at < count && needsCopy(write))
    this.#journal.assert(
      last.position < this.#journal.applied(),
      'an acknowledged write is durable',
    )
    this.#journal.assert(
      vote === undefined || vote.position < this.#meta.durable,
      'a vote is acknowledged only after `meta` was written',
    )
    for (const { write } of writes.splice(0, count)) write.resolve()
  }

  /** Writes `meta`, and then acknowledges the writes that were waiting when it began. */
  #writeMeta(): void {
    this.#cancelCopy()
    this.#isWritingMeta = true
    const count = this.#waiting.length
    // A salvage relies on `meta` having every vote before the position that it records. The log may be durable beyond
    // `applied`, but the votes there are not noted yet: a salvage could replace one by an older vote, and report no doubt.
    const applied = this.#journal.applied()
    this.#journal.assert(applied >= this.#meta.durable, 'the position in `meta` never decreases')
    const fail = (error: unknown): void =>
      this.#journal.fail(error, 'a write of the hard states failed')
    this.#attemptEnded = this.#meta.write(applied, count === 0 ? fail : undefined).then(
      () => {
        this.#isWritingMeta = false
        if (this.#journal.hasFailed()) return
        this.#resolve(this.#waiting, count)
        if (this.#waiting.some(needsCopy)) return this.#writeMeta()
        this.#resolve(this.#waiting)
        this.#journal.drained(true)
      },
      (error: unknown) => {
        if (!isFullJob(error)) return fail(error)
        this.#context.events.space(false)
        this.room.wait().then(
          () => this.#writeMeta(),
          (closed: unknown) =>
            this.#journal.fail(closed, 'a write of the hard states found no room'),
        )
      },
    )
  }

  /**
   * Resolves once the durable writes of a group are answered, or `meta` waits for space: a full disk may
   * stay full. Returns `undefined` if all are answered.
   */
  whenAnswered(group: number): Promise<void> | undefined {
    const position = this.#waiting.findLast(({ write }) => write.group === group)?.position
    if (position === undefined) return undefined
    let unwatch = (): void => {}
    return new Promise<void>((resolve) => {
      const empty = { group, records: [], needsCopy: false, apply() {} }
      this.#waiting.push({ write: { ...empty, resolve, reject: () => resolve() }, position })
      unwatch = this.room.watch(resolve)
    }).then(unwatch)
  }

  /** Notes a hard state for the next write of `meta`. */
  noteHardState(group: number, position: number, bytes: Uint8Array): void {
    this.#meta.note(group, position, bytes)
    this.#copySoon()
  }

  /** Leaves the hard state of a dropped group out of later writes of `meta`. */
  forgetHardState(group: number): void {
    this.#meta.forget(group)
  }

  /** The idle timer is not enough, because a busy log would never copy its hints. */
  #copySoon(): void {
    if (this.#journal.hasFailed()) return
    this.#copyTimer ??= this.#context.clock.setTimer(HINT_COPY_MS, () => {
      this.#copyTimer = undefined
      if (this.#isWritingMeta || this.#journal.isPaused()) this.#copySoon()
      else this.#writeMeta()
    })
  }

  #cancelCopy(): void {
    this.#copyTimer?.cancel()
    this.#copyTimer = undefined
  }

  /** Called when the log becomes idle. If it stays idle for `markerIdleMs`, `meta` records its end. */
  recordEndSoon(): void {
    if (this.#meta.durable >= this.#journal.applied()) this.#idleTimer.cancel()
    else this.#idleTimer.restart()
  }

  /** Cancels the timers that would write `meta`. Returns the waiting writes, which the caller must reject. */
  stop(): JournalWrite[] {
    this.#idleTimer.cancel()
    this.#cancelCopy()
    return this.#waiting.splice(0).map(({ write }) => write)
  }
}

function needsCopy({ write }: PlacedWrite): boolean {
  return write.needsCopy
}
