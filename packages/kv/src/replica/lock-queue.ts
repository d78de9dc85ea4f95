// Orders the requests that wait for locked or reserved keys at one replica, so that none starves. The queue is not
// replicated, and safety does not depend on it: the state machine checks locks and validates reads.
import type { Clock, Timer } from '@quorate/core'
import { kvLimits } from '../limits.ts'
import { conflicts } from '../machine/footprint.ts'
import type { Footprint } from '../machine/footprint.ts'

/** A request is answered after this long, before its sender takes the host for slow or silent. */
const WAIT_MS = 150
/** A reservation ends this long after its caller last asked for it. */
const RESERVATION_TTL_MS = 1_000
/** A command keeps its place this long after it was last sent, which covers the wait and its sender's backoff. */
const COMMAND_TTL_MS = 750
const TTL_MS = { read: WAIT_MS, command: COMMAND_TTL_MS, reservation: RESERVATION_TTL_MS }
/** Later requests may overtake a reservation for this long unless it is the oldest, which keeps more keys in use. */
const OVERTAKE_MS = 1_000
const TICK_MS = 50
const ENTRIES_MAX = 8_192

/** Called once: with `true` when it is the request's turn, or with `false` when its sender should ask again. */
type Wake = (isReady: boolean) => void

/** The transaction id of a reservation, the session and sequence number of a command, or a symbol for a read. */
type EntryId = string | bigint | symbol

interface Entry {
  readonly kind: 'read' | 'command' | 'reservation'
  readonly footprint: Footprint
  readonly sinceMs: number
  askedMs: number
  wake: Wake | undefined
  /** Set once no other entry is in its way. Commands that were proposed before may still change or lock its keys. */
  granted: { readonly atMs: number; readonly proposals: number } | undefined
}

/** The waiting requests and the reservations of one replica. */
export class LockQueue {
  readonly #clock: Clock
  readonly #isLocked: (footprint: Footprint) => boolean
  /** In order of arrival. */
  readonly #entries = new Map<EntryId, Entry>()
  #proposals = 0
  #settled = 0
  /** The number of the last proposal that may take locks. */
  #lastLocking = 0
  #timer: Timer | undefined
  #isScheduled = false

  constructor(clock: Clock, isLocked: (footprint: Footprint) => boolean) {
    this.#clock = clock
    this.#isLocked = isLocked
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  get isFull(): boolean {
    return this.#entries.size >= ENTRIES_MAX
  }

  /** Returns a test of whether a phase that is proposed by now has no outcome yet. */
  phasesInFlight(): () => boolean {
    const last = this.#lastLocking
    return () => this.#settled < last
  }

  /** Like {@link phasesInFlight}, for any command. */
  commandsInFlight(): () => boolean {
    const last = this.#proposals
    return () => this.#settled < last
  }

  /** Counts a proposal, which must be followed by {@link settled}. */
  proposed(mayLock: boolean): void {
    this.#proposals++
    if (mayLock) this.#lastLocking = this.#proposals
  }

  settled(): void {
    this.#settled++
    this.changed()
  }

  /** Whether a command would overtake an entry. With a granted reservation it may overtake those that wait. */
  isContended(footprint: Footprint, id?: string): boolean {
    const own = id === undefined ? undefined : this.#entries.get(id)
    for (const entry of this.#entries.values()) {
      if (entry === own || (own?.granted !== undefined && entry.granted === undefined)) continue
      if (conflicts(entry.footprint, footprint)) return true
    }
    return false
  }

  /**
   * Queues a request. A read waits only for locks. Asking again with the same id keeps the place.
   *
   * @param waitedMs - time in the queues of other shards. It counts here, since the keys there stay reserved meanwhile.
   */
  wait(
    kind: Entry['kind'],
    footprint: Footprint,
    wake: Wake,
    id: EntryId = Symbol(),
    waitedMs: number = 0,
  ): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return this.#add(id, kind, footprint, wake, waitedMs)
    answer(entry, false)
    entry.wake = wake
    this.renew(id)
    this.changed()
  }

  renew(id: EntryId): void {
    const entry = this.#entries.get(id)
    if (entry !== undefined) entry.askedMs = this.#clock.now()
  }

  release(id: EntryId): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    this.#entries.delete(id)
    answer(entry, false)
    this.changed()
  }

  /** Ends all entries. */
  clear(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const id of Array.from(this.#entries.keys())) this.release(id)
  }

  /** Looks for entries that can continue, once for all changes of this turn. */
  changed(): void {
    if (this.isEmpty || this.#isScheduled) return
    this.#isScheduled = true
    this.#clock.defer(() => {
      this.#isScheduled = false
      this.#advance()
    })
  }

  #add(id: EntryId, kind: Entry['kind'], footprint: Footprint, wake: Wake, waitedMs: number): void {
    if (this.isFull) return wake(false)
    const now = this.#clock.now()
    const sinceMs = now - Math.min(waitedMs, OVERTAKE_MS)
    this.#entries.set(id, { kind, footprint, wake, sinceMs, askedMs: now, granted: undefined })
    this.#timer ??= this.#clock.setTimer(TICK_MS, () => this.#tick())
    this.changed()
  }

  #advance(): void {
    const now = this.#clock.now()
    const entries = [...this.#entries].sort(([, a], [, b]) => a.sinceMs - b.sinceMs)
    let isOldest = true
    const ahead = { command: new Set<Entry>(), reservation: new Set<Entry>() }
    const lockedReads = new Set<Entry>()
    for (const [id, entry] of entries) {
      if (entry.kind !== 'read') {
        if (entry.granted) ahead[entry.kind].add(entry)
      } else if (this.#isLocked(entry.footprint)) lockedReads.add(entry)
      else {
        this.#entries.delete(id)
        answer(entry, true)
      }
    }
    for (const [id, entry] of entries) {
      const { kind, footprint } = entry
      if (kind === 'read') continue
      if (entry.granted === undefined) {
        // The log orders commands among themselves.
        const isCommand = kind === 'command'
        const isBehind =
          anyConflicts(ahead.reservation, footprint) ||
          (!isCommand && anyConflicts(ahead.command, footprint))
        if (!isBehind || isCommand || isOldest || now - entry.sinceMs >= OVERTAKE_MS)
          ahead[kind].add(entry)
        isOldest &&= !isBehind
        if (isBehind) continue
        entry.granted = { atMs: now, proposals: isCommand ? this.#lastLocking : this.#proposals }
      }
      if (entry.wake === undefined || this.#settled < entry.granted.proposals) continue
      if (this.#isLocked(footprint)) continue
      // A read of many keys needs a moment when none is locked. Behind a lock that stays, it yields after a while.
      const yieldsToReads = kind === 'reservation' && now - entry.granted.atMs < OVERTAKE_MS
      if (yieldsToReads && anyConflicts(lockedReads, footprint)) continue
      if (kind === 'command') this.#entries.delete(id)
      ahead.command.delete(entry)
      answer(entry, true)
    }
  }

  #tick(): void {
    const now = this.#clock.now()
    for (const [id, entry] of this.#entries) {
      const idleMs = now - entry.askedMs
      if (
        idleMs >= TTL_MS[entry.kind] ||
        now - (entry.granted?.atMs ?? now) >= kvLimits.reservationMsMax
      )
        this.release(id)
      else if (idleMs >= WAIT_MS) answer(entry, false)
    }
    this.#timer = this.isEmpty ? undefined : this.#clock.setTimer(TICK_MS, () => this.#tick())
  }
}

function anyConflicts(entries: ReadonlySet<Entry>, footprint: Footprint): boolean {
  for (const entry of entries) if (conflicts(entry.footprint, footprint)) return true
  return false
}

function answer(entry: Entry, isReady: boolean): void {
  const { wake } = entry
  entry.wake = undefined
  wake?.(isReady)
}
