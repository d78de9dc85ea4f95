// What programs see of locks and elections. The embedded store and the client over a network have
// these calls alike.
import type { AbortOptions, CallOptions } from '@quorate/core'
import type { KvValue, WriteResult } from './kv.ts'
import type { KvKey } from './tuple.ts'

/** Options of `lock`. */
export interface LockOptions {
  /**
   * The lock expires this many milliseconds after its last renewal, at least 1,000. A running
   * holder renews it three times as often. Default 10,000.
   */
  readonly ttlMs?: number | undefined
  /** How long to wait for the lock, in milliseconds; 0: not at all. Default: without a limit. */
  readonly waitMs?: number | undefined
  /** Ends the wait. It does not release a lock that was acquired. */
  readonly signal?: AbortSignal | undefined
}

/** A lock that was acquired. */
export interface Lock extends AsyncDisposable {
  /** The name under which it was acquired. */
  readonly name: string
  /** The fencing token: greater than that of every earlier holder. A resource refuses a smaller one than it has seen. */
  readonly fence: number
  /**
   * Aborted when the lock is lost, before another can acquire it. `reason` is a QuorateError `ABORTED` that says why. It is
   * not aborted by `release`.
   */
  readonly signal: AbortSignal
  /**
   * Releases the lock, if this holder still has it. Idempotent. Where the store cannot be reached, the lock ends by its
   * `ttlMs`, and this resolves then at the latest.
   */
  release(): Promise<void>
}

/** Options of `semaphore`. */
export interface SemaphoreOptions extends LockOptions {
  /** How many callers can have a permit at a time, 1 to 1,000; the same for all callers. */
  readonly permits: number
}

/** Options of a job that runs once in each period. */
export interface PeriodOptions {
  /**
   * The length of a period in milliseconds, at least 1,000. Periods begin at its multiples since 1970
   * (UTC), by the clock of the caller.
   */
  readonly periodMs: number
  /** As for a lock: another caller can run the job this many milliseconds after the last renewal. */
  readonly ttlMs?: number | undefined
  /** Ends the wait, and aborts the signal of the job. */
  readonly signal?: AbortSignal | undefined
}

/** Options of `lease`. */
export interface LeaseOptions extends CallOptions {
  /**
   * Keys are removed this many milliseconds after their last renewal, at least 1,000. A running owner
   * renews them three times as often. Default 10,000.
   */
  readonly ttlMs?: number | undefined
}

/**
 * Any number of keys, in all shards, that are removed when their owner ends. Each has a lifetime, and the
 * lease renews it. A key that another caller writes or deletes leaves the lease. A renewal changes no version and causes
 * no watch event, except on an engine or in a lease that began before all hosts supported that.
 */
export interface Lease<V = KvValue> extends AsyncDisposable {
  /**
   * Aborted when a key may have expired, since renewals did not get through: the lease has ended then, and its
   * other keys expire too. `reason` is a QuorateError `ABORTED` that says why.
   */
  readonly signal: AbortSignal
  /** How many keys it has. */
  readonly size: number
  /**
   * Sets a value that is kept as long as the lease. Errors as for a put, and `CLOSED` once the lease has ended.
   * Repeat a put that failed: if it was applied, the key is not renewed. Where the lease had the key before, it ends
   * before that expires.
   */
  put(key: KvKey, value: V, options?: CallOptions): Promise<WriteResult>
  /** Removes a key of the lease; resolves with whether it still was one. */
  delete(key: KvKey, options?: CallOptions): Promise<boolean>
  /** Removes all its keys, or lets them expire where the store cannot be reached. Idempotent. */
  release(): Promise<void>
}

/** Options of an election. */
export interface ElectOptions {
  /** What observers see of the candidate while it leads: its name or address, 1 to 1,024 bytes. */
  readonly id: string
  /**
   * As for a lock: another candidate can lead this many milliseconds after the leader's last
   * renewal. Default 10,000.
   */
  readonly ttlMs?: number | undefined
  /** Ends the candidacy; a leader releases its leadership once its function has ended. */
  readonly signal?: AbortSignal | undefined
}

/** What a leader is given. */
export interface Leadership {
  /** The fencing token: greater than that of every earlier leader. */
  readonly fence: number
  /** Aborted when the leadership is lost, before another can lead, and when the candidacy is ended. */
  readonly signal: AbortSignal
}

/** The leader of an election, as observers see it. */
export interface ElectedLeader {
  /** The `id` that it gave. */
  readonly id: string
  /** Its fencing token. */
  readonly fence: number
}

/**
 * Locks and elections of a store.
 *
 * @deprecated Use `Kv` of `quorate`, which is `KvView` in this package.
 */
export interface KvLocks {
  /**
   * Acquires a lock; waiting callers get it in order of arrival. Resolves with `undefined` if it
   * was not free within `waitMs`.
   *
   * @param name - any text of 1 to 256 bytes
   * @throws QuorateError `ABORTED`, `LIMIT_EXCEEDED` if 1,000 callers are waiting already,
   * `INVALID_ARGUMENT` and `INVALID_OPTIONS`, `TIMEOUT` after `waitMs` if writes take most of `ttlMs`,
   * and the errors of a write if the store cannot be reached. Once queued, a caller waits through outages until `waitMs`
   */
  lock(name: string, options?: LockOptions): Promise<Lock | undefined>
  /**
   * Acquires one of several permits, by the rules of {@link KvLocks.lock}. The token is greater than that of
   * every earlier holder of the same permit.
   */
  semaphore(name: string, options: SemaphoreOptions): Promise<Lock | undefined>
  /**
   * Runs a job unless it has ended for the current period. Callers wait while another runs it; if that one
   * fails or crashes, the next one runs the job, in the second case after `ttlMs`. Resolves with whether this
   * caller has run it.
   *
   * @throws the errors of `run`, and as for a lock
   */
  oncePerPeriod(
    name: string,
    options: PeriodOptions,
    run: (leadership: Leadership) => Promise<void> | void,
  ): Promise<boolean>
  /**
   * Begins a lease: keys that are there as long as this process.
   *
   * @throws QuorateError `NOT_SUPPORTED` while a host runs the first release, and the errors of a write
   */
  lease(options?: LeaseOptions): Promise<Lease>
  /**
   * Takes part in an election and calls `lead` while this candidate leads. It is a candidate again
   * after it has lost the leadership and `lead` has ended. Resolves once `lead` has ended by
   * itself, or `signal` was aborted.
   *
   * @throws the errors of `lead` while it leads, and `CLOSED`, `INVALID_ARGUMENT` and
   * `INVALID_OPTIONS`
   */
  elect(
    name: string,
    options: ElectOptions,
    lead: (leadership: Leadership) => Promise<void> | void,
  ): Promise<void>
  /** The leader of an election, or `undefined` where there is none at the moment. */
  leader(name: string, options?: CallOptions): Promise<ElectedLeader | undefined>
  /** The leader of an election now, and each time that it has changed; ends with `signal`. */
  watchLeader(name: string, options?: AbortOptions): AsyncIterable<ElectedLeader | undefined>
}

/** Options without `waitMs`: the call waits until it succeeds or fails. */
export interface UnlimitedWait {
  /** Not set. */
  readonly waitMs?: undefined
}

/**
 * {@link KvLocks} in which only a call with `waitMs` can resolve with `undefined`.
 *
 * @deprecated Use `Kv` of `quorate`, which is `KvView` in this package.
 */
export interface StoreLocks extends KvLocks {
  /** Waits for a lock, as {@link KvLocks.lock}. */
  lock(name: string, options?: LockOptions & UnlimitedWait): Promise<Lock>
  /** Waits for a lock for at most `waitMs`. */
  lock(name: string, options?: LockOptions): Promise<Lock | undefined>
  /** Waits for a permit, as {@link KvLocks.semaphore}. */
  semaphore(name: string, options: SemaphoreOptions & UnlimitedWait): Promise<Lock>
  /** Waits for a permit for at most `waitMs`. */
  semaphore(name: string, options: SemaphoreOptions): Promise<Lock | undefined>
}
