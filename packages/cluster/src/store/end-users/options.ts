// What an application decides about its end users: who they are, and how much each may use.
import type { MaybePromise } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'

/** The holder of a valid token. */
export interface EndUser {
  /** Becomes `this.user`: a stable id of 1 to 256 characters. */
  readonly user: string
  /**
   * When the token expires, in milliseconds since 1970.
   *
   * The host asks for a fresh token before then, and at least once an hour.
   */
  readonly expiresAt?: number | Date | undefined
}

/**
 * Returns the holder of a token, or `undefined` to refuse the token.
 *
 * If the function throws or takes more than four seconds, the host logs that, and the client retries.
 */
export type AuthenticateEndUser = (token: string) => MaybePromise<EndUser | null | undefined>

/** What one end user may use of one host, over all connections. */
export interface EndUserLimits {
  /**
   * Commands, queries and new subscriptions per second, after a burst of twice as many. Further calls wait in the client.
   *
   * @defaultValue `100`
   */
  readonly callsPerSecond?: number | undefined
  /**
   * Maximum size of a call, from 1,024 bytes.
   *
   * @defaultValue `65_536`
   */
  readonly callBytesMax?: number | undefined
  /**
   * Maximum number of connections.
   *
   * @defaultValue `32`
   */
  readonly connectionsMax?: number | undefined
  /**
   * Maximum number of subscriptions. `watch.all()` takes one per shard.
   *
   * @defaultValue `256`
   */
  readonly subscriptionsMax?: number | undefined
  /**
   * Maximum bytes that a user's commands may add to each shard of a store, through all hosts. Deleted data no longer counts.
   *
   * Set it for a public application. Otherwise one user can fill the quota. It also reserves a tenth of the quota for other callers.
   *
   * @defaultValue `Infinity`
   */
  readonly bytesPerShardMax?: number | undefined
}

export type Limits = Readonly<Record<keyof EndUserLimits, number>>

const DEFAULTS: Limits = {
  callsPerSecond: 100,
  callBytesMax: 65_536,
  connectionsMax: 32,
  subscriptionsMax: 256,
  bytesPerShardMax: Infinity,
}

/** Fills in the defaults. Throws `INVALID_OPTIONS` for an unknown or invalid limit. */
export function endUserLimits(given: EndUserLimits = {}): Limits {
  rejectUnknownOptions(given, Object.keys(DEFAULTS), 'the limits of end users')
  const limit = (name: keyof Limits, min: number): number =>
    checkInteger(`limits.${name}`, given[name] ?? DEFAULTS[name], min)
  return {
    callsPerSecond: limit('callsPerSecond', 1),
    callBytesMax: limit('callBytesMax', 1_024),
    connectionsMax: limit('connectionsMax', 1),
    subscriptionsMax: limit('subscriptionsMax', 0),
    bytesPerShardMax:
      (given.bytesPerShardMax ?? Infinity) === Infinity ? Infinity : limit('bytesPerShardMax', 0),
  }
}
