// The log time of one replica, and the tick commands by which its leader removes expired keys.
import type { CallOptions, Timer } from '@quorate/core'
import { kvLimits } from '../../limits.ts'
import { encodeCommand } from '../../machine/command.ts'
import { UNMARKED_EPOCH } from '../../machine/marks.ts'
import { shardTime } from '../../time/shard-time.ts'
import type { ShardTime } from '../../time/shard-time.ts'
import type { AppliedWaits } from '../applied-waits.ts'
import type { PendingCommands } from '../pending-commands.ts'
import type { ShardReplicaContext } from './context.ts'
import { closedError } from './replies.ts'

const TICK_RETRY_MS = 500
const TICK_MAX_MS = 60_000
/** The maximum number of ticks in flight, if many keys have expired. */
const TICKS_MAX = 64

/** What expiry depends on. */
export interface ExpiryContext extends ShardReplicaContext {
  readonly pending: PendingCommands
  readonly waits: AppliedWaits
  /** Proposes a command behind all commands with an earlier time. */
  proposeTimed(payload: Uint8Array, options?: CallOptions): Promise<Uint8Array>
}

/** Key expiry at one replica. */
export class Expiry {
  readonly #context: ExpiryContext
  readonly #time: ShardTime
  #tick: Timer | undefined
  #tickMs = Number.POSITIVE_INFINITY
  #hasTicksInFlight = false
  #closed = false

  constructor(context: ExpiryContext) {
    this.#context = context
    this.#time = shardTime(context.clock)
  }

  /** No key expires before this log time; infinite if no key has a TTL. */
  get nextMs(): number {
    return this.#tickMs
  }

  /** The time for new commands; `undefined` until it is known. */
  now(): number | undefined {
    const clusterMs = this.#context.time.now()
    return clusterMs === undefined ? undefined : this.#time.at(clusterMs)
  }

  /** Calls `proceed` once the time is known, or `fail` if the replica closes first. */
  whenTimeKnown(proceed: (timeMs: number) => void, fail: (error: Error) => void): void {
    this.#context.time.whenKnown(() => {
      const timeMs = this.#closed ? undefined : this.now()
      if (timeMs === undefined) fail(closedError())
      else proceed(timeMs)
    })
  }

  /**
   * Whether more keys may have expired than a command at `timeMs` removes, so that the command could read an expired
   * key. A command with the same time as the previous one removes none.
   */
  hasBacklog(timeMs: number): boolean {
    if (timeMs < this.#tickMs && !this.#context.pending.mayEndBy(timeMs)) return false
    const max = timeMs > this.#context.machine.timeMs ? kvLimits.expiredPerCommandMax : 0
    return this.#context.pending.dueBy(timeMs, max + 1) > max
  }

  onApplied(): void {
    this.#time.applied(this.#context.machine.timeMs, this.#context.time.now())
    this.#scheduleTick()
  }

  onClusterTime(laterMs: number): void {
    this.#time.found(this.#context.time.now(), laterMs)
    this.#reschedule()
  }

  /** Proposes ticks for the expired keys, if this replica leads and time has passed since the last command. */
  removeExpired(): void {
    const { machine, replica } = this.#context
    if (this.#closed || this.#hasTicksInFlight) return
    const timeMs = this.now()
    if (timeMs === undefined) return
    if (this.#context.pending.dueBy(timeMs, 1) === 0) return this.#reschedule()
    // A follower keeps checking, since it may become the leader.
    if (replica.consensus().role !== 'leader') return this.#removeExpiredIn(TICK_RETRY_MS)
    const passedMs = timeMs - machine.timeMs
    if (passedMs <= 0) return this.#removeExpiredIn(1)
    // A tick removes a limited number of keys, and only if it advances the time.
    const perTick = kvLimits.expiredPerCommandMax
    const expired = this.#context.pending.dueBy(timeMs, TICKS_MAX * perTick)
    const count = Math.min(Math.ceil(expired / perTick), passedMs)
    const tick = { type: 'tick', shard: machine.shard, epoch: UNMARKED_EPOCH } as const
    const ticks = Array.from({ length: count }, (_, at) =>
      this.#context.proposeTimed(encodeCommand({ ...tick, timeMs: timeMs - count + 1 + at })),
    )
    this.#hasTicksInFlight = true
    Promise.all(ticks).then(
      () => {
        this.#hasTicksInFlight = false
        this.#reschedule()
      },
      () => {
        this.#hasTicksInFlight = false
        this.#removeExpiredIn(TICK_RETRY_MS)
      },
    )
  }

  close(): void {
    this.#closed = true
    this.#tick?.cancel()
  }

  /** A leader advances the log's time if keys have expired and there are no writes. */
  #scheduleTick(): void {
    const { nextExpiryMs } = this.#context.pending
    // An earlier expiry resets the timer.
    if (this.#closed || nextExpiryMs >= this.#tickMs) return
    this.#tickMs = nextExpiryMs
    const timeMs = this.now()
    // Once the time is known, this is called again.
    if (timeMs !== undefined) this.#removeExpiredIn(nextExpiryMs - timeMs)
  }

  #removeExpiredIn(delayMs: number): void {
    if (this.#closed) return
    this.#tick?.cancel()
    const delay = Math.min(Math.max(1, delayMs), TICK_MAX_MS)
    this.#tick = this.#context.clock.setTimer(delay, () => this.removeExpired())
  }

  #reschedule(): void {
    this.#tickMs = Number.POSITIVE_INFINITY
    this.#scheduleTick()
    // A proposal ends after its command was applied: until then its keys were counted as pending.
    this.#context.waits.checkAll()
  }
}
