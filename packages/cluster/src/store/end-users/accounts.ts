// Tracks each end user's usage of this host, across all of the user's connections. The usage of one
// user is kept in an `Account`.
import { QuorateError } from '@quorate/core'
import type { Clock, Unsubscribe } from '@quorate/core'
import type { Limits } from './options.ts'

/**
 * How long a user's account is kept after the user's last connection ends. If the account were
 * deleted at once, the user could reset the rate limits by reconnecting.
 */
const IDLE_MS = 60_000
const SESSIONS_PER_SECOND = 1

/**
 * A token bucket. Its balance can go negative, so that a batch with more calls than the burst size
 * is still accepted.
 */
class Rate {
  readonly #clock: Clock
  readonly #perMs: number
  readonly #burst: number
  #left: number
  #atMs: number

  constructor(clock: Clock, perSecond: number, burst: number) {
    this.#clock = clock
    this.#perMs = perSecond / 1_000
    this.#burst = this.#left = burst
    this.#atMs = clock.now()
  }

  get isExceeded(): boolean {
    const nowMs = this.#clock.now()
    this.#left = Math.min(this.#burst, this.#left + (nowMs - this.#atMs) * this.#perMs)
    this.#atMs = nowMs
    return this.#left < 1
  }

  charge(count: number): void {
    this.#left -= count
  }
}

/** Tracks the usage of one user. Its methods throw `LIMIT_EXCEEDED` if the user exceeds a limit. */
export class Account {
  connections = 0
  readonly #clock: Clock
  readonly #limits: Limits
  readonly #calls: Rate
  readonly #sessions = new Map<string, Rate>()
  #subscriptions = 0
  /**
   * The cached error for exceeding the call rate. It is reused, because capturing a stack trace for
   * each refusal would make a flood of requests expensive for the host.
   */
  #tooFast: QuorateError | undefined

  constructor(clock: Clock, limits: Limits) {
    this.#clock = clock
    this.#limits = limits
    this.#calls = new Rate(clock, limits.callsPerSecond, 2 * limits.callsPerSecond)
  }

  /** Counts a request against the rate limit, or throws if the limit is exceeded. */
  admit(): void {
    if (this.#calls.isExceeded)
      throw (this.#tooFast ??= exceeded(`${this.#limits.callsPerSecond} calls per second`, true))
    this.charge(1)
  }

  /**
   * Counts further calls against the rate limit. `admit` counts each request as one call, but a
   * request can contain several calls. Never throws.
   */
  charge(count: number): void {
    this.#calls.charge(count)
  }

  /**
   * Limits the rate at which a user opens sessions on a shard.
   *
   * A shard uses a client's session to recognize retried commands, and keeps only the 4,096 most
   * recently used sessions. Each new session can therefore evict the session of another user. If
   * that happens before the other user's retry arrives, the outcome of the retried command is
   * unknown. At the allowed rate, evicting a recently used session takes far longer than a client
   * takes to retry.
   */
  openSession(shard: string): void {
    const rate =
      this.#sessions.get(shard) ??
      new Rate(this.#clock, SESSIONS_PER_SECOND, this.#limits.connectionsMax)
    this.#sessions.set(shard, rate)
    if (rate.isExceeded) throw exceeded('one new client per second; reuse the client', true)
    rate.charge(1)
  }

  /** Counts a subscription until the returned function is called. */
  subscribe(): Unsubscribe {
    const { subscriptionsMax } = this.#limits
    if (this.#subscriptions >= subscriptionsMax)
      throw exceeded(`${subscriptionsMax} subscriptions`, false)
    this.#subscriptions++
    return () => void this.#subscriptions--
  }
}

/** The accounts of the users who are connected or have recently disconnected. */
export class Accounts {
  readonly #clock: Clock
  readonly #limits: Limits
  readonly #byUser = new Map<string, Account>()
  /** The time at which each idle user's last connection ended, oldest first. */
  readonly #idleSinceMs = new Map<string, number>()

  constructor(clock: Clock, limits: Limits) {
    this.#clock = clock
    this.#limits = limits
  }

  of(user: string): Account {
    const account = this.#byUser.get(user) ?? new Account(this.#clock, this.#limits)
    this.#byUser.set(user, account)
    return account
  }

  /** @throws QuorateError `LIMIT_EXCEEDED` if the user already has `connectionsMax` connections */
  connect(user: string): void {
    this.#idleSinceMs.delete(user)
    for (const [idle, sinceMs] of this.#idleSinceMs) {
      if (this.#clock.now() - sinceMs < IDLE_MS) break
      this.#idleSinceMs.delete(idle)
      this.#byUser.delete(idle)
    }
    const { connectionsMax } = this.#limits
    const account = this.of(user)
    if (account.connections >= connectionsMax) throw exceeded(`${connectionsMax} connections`, true)
    account.connections++
  }

  disconnect(user: string): void {
    if (--this.of(user).connections === 0) this.#idleSinceMs.set(user, this.#clock.now())
  }
}

function exceeded(limit: string, retryable: boolean): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', `a user is limited to ${limit}`, {
    retryable,
    details: { reason: 'user-limit' },
  })
}
