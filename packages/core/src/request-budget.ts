// Backpressure for large requests, over all protocols of a host. A running write takes several times its size,
// so large requests take turns, and wait unread in their sockets. Every turn expires, so nothing can block the queue.
//
// A limit that refuses requests would fail correct programs on a small host, and a limit per connection does not bound a
// host. The budget is not a hard limit: a request continues after its turn has expired, so many slow senders or slow
// commits can exceed the budget.
import type { Clock } from './clock.ts'
import type { FairPool } from './fair-pool.ts'
import { memoryLimits, spareBytes } from './memory-limits.ts'
import { sharedState } from './shared.ts'

/** A smaller request needs no turn, because one read from its socket takes as much memory. */
export const LARGE_REQUEST_BYTES = 65_536

const MIB = 1_048_576
const TICK_MS = 25
/** The least that a full budget receives per tick, 40 MiB/s. Each sender must deliver its part, or slow links would idle the host. */
const TICK_BYTES = MIB
/** A sender may fall behind by so many ticks. Ticks do not count a pause of this process. */
const SLOW_TICKS = 4
/** Bounds how long the writes to an unavailable shard delay those to other shards. */
const TURN_MS = 2_000

/** The claim of one large request on a {@link RequestBudget}. */
export interface RequestTurn {
  /** A request whose turn has expired continues, but no longer delays others. */
  readonly state: 'waiting' | 'active' | 'ended'
  /** Records that further bytes of the request have arrived. */
  progress(bytes: number): void
  /** Leaves the queue, or ends the turn. Idempotent. */
  close(): void
}

/** The bytes of large requests that a host receives and runs at once. */
export interface RequestBudget {
  /**
   * Requests a turn to receive a request. If the turn is `waiting`, stop reading until `onStart` is called.
   *
   * @param bytes - the size of the request; 1 MiB is assumed if it is unknown
   */
  receive(user: string | undefined, bytes: number | undefined, onStart: () => void): RequestTurn
  /** Counts a request that has started to run. Never waits. */
  run(bytes: number): RequestTurn
}

/**
 * Returns the request budget of a host. The first call for a host creates it.
 *
 * @param responses - the response budget, which identifies the host to all its listeners
 * @param bytesMax - for the first call. Default: 1/32 of the spare memory, from 8 to 64 MiB.
 */
export function requestBudget(responses: FairPool, clock: Clock, bytesMax?: number): RequestBudget {
  const budgets = sharedState('core/request-budgets', () => new WeakMap<object, RequestBudget>())
  const budget = budgets.get(responses) ?? new Budget(clock, bytesMax ?? defaultBytes())
  budgets.set(responses, budget)
  return budget
}

function defaultBytes(): number {
  return Math.min(64 * MIB, Math.max(8 * MIB, spareBytes(memoryLimits()) / 32))
}

class Budget implements RequestBudget {
  readonly #clock: Clock
  readonly bytesMax: number
  readonly #active = new Set<Turn>()
  /** The waiting turns of each user, with their callbacks. The first user is served next, and then goes last. */
  readonly #queues = new Map<string, Map<Turn, () => void>>()
  #usedBytes = 0
  /** Turns expire only while others wait. */
  #isTicking = false

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock
    this.bytesMax = bytesMax
  }

  receive(user: string | undefined, bytes: number | undefined, onStart: () => void): RequestTurn {
    const turn = new Turn(this, user ?? '', bytes ?? MIB, SLOW_TICKS)
    if (this.#queues.size === 0 && this.#usedBytes < this.bytesMax) return this.#start(turn)
    const queue = this.#queues.get(turn.user) ?? new Map<Turn, () => void>()
    this.#queues.set(turn.user, queue.set(turn, onStart))
    if (!this.#isTicking) this.#clock.setTimer(TICK_MS, this.#tick)
    this.#isTicking = true
    return turn
  }

  run(bytes: number): RequestTurn {
    return this.#start(new Turn(this, '', bytes, Infinity))
  }

  end(turn: Turn): void {
    turn.state = 'ended'
    const queue = this.#queues.get(turn.user)
    if (queue?.delete(turn) === true && queue.size === 0) this.#queues.delete(turn.user)
    if (!this.#active.delete(turn)) return
    this.#usedBytes -= turn.bytes
    // Deferred, because a request that has just been received is about to run.
    if (this.#queues.size > 0) this.#clock.defer(this.#startWaiting)
  }

  #start(turn: Turn): Turn {
    turn.state = 'active'
    turn.untilMs = this.#clock.now() + TURN_MS
    this.#active.add(turn)
    this.#usedBytes += turn.bytes
    return turn
  }

  readonly #startWaiting = (): void => {
    for (const [user, queue] of this.#queues) {
      if (this.#usedBytes >= this.bytesMax) return
      const [turn, onStart] = queue.entries().next().value as [Turn, () => void]
      queue.delete(turn)
      this.#queues.delete(user)
      if (queue.size > 0) this.#queues.set(user, queue)
      this.#start(turn)
      onStart()
    }
  }

  readonly #tick = (): void => {
    const nowMs = this.#clock.now()
    for (const turn of this.#active)
      if (--turn.ticksLeft <= 0 || nowMs >= turn.untilMs) this.end(turn)
    this.#isTicking = this.#queues.size > 0
    if (this.#isTicking) this.#clock.setTimer(TICK_MS, this.#tick)
  }
}

class Turn implements RequestTurn {
  readonly user: string
  readonly bytes: number
  readonly #budget: Budget
  state: RequestTurn['state'] = 'waiting'
  ticksLeft: number
  untilMs = 0

  constructor(budget: Budget, user: string, bytes: number, ticks: number) {
    this.#budget = budget
    this.user = user
    this.bytes = bytes
    this.ticksLeft = ticks
  }

  progress(bytes: number): void {
    const earned = (bytes / TICK_BYTES) * (this.#budget.bytesMax / this.bytes)
    this.ticksLeft = Math.min(SLOW_TICKS, this.ticksLeft + earned)
  }

  close(): void {
    this.#budget.end(this)
  }
}
