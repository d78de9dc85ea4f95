// The options with which an application authenticates its end users and limits their usage.
import type { MaybePromise } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'

/** The user that a valid token belongs to. */
export interface EndUser {
  /** A stable user ID of 1 to 256 characters. Commands and queries see it as `this.user`. */
  readonly user: string
  /**
   * When the token expires, in milliseconds since 1970.
   *
   * The host asks the client for a fresh token before this time, and at least once an hour.
   */
  readonly expiresAt?: number | Date | undefined
}

/**
 * Returns the user that a token belongs to, or `undefined` to refuse the token.
 *
 * If the function throws or takes more than four seconds, the host logs the failure, and the client
 * retries.
 */
export type AuthenticateEndUser = (token: string) => MaybePromise<EndUser | null | undefined>

/** The limits of each end user on one host. All connections of a user share these limits. */
export interface EndUserLimits {
  /**
   * Maximum number of commands, queries and new subscriptions per second.
   *
   * A burst of twice this number is allowed. Calls beyond the limit wait in the client.
   *
   * @defaultValue `100`
   */
  readonly callsPerSecond?: number | undefined
  /**
   * Maximum size of a call, in bytes. It must be at least 1,024.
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
   * Maximum number of subscriptions. `watch.all()` counts as one subscription per shard.
   *
   * @defaultValue `256`
   */
  readonly subscriptionsMax?: number | undefined
  /**
   * Maximum number of bytes that a user's commands may add to each shard of a store.
   *
   * Unlike the other limits, this one covers the user's commands on all hosts together. Data that
   * has been deleted does not count.
   *
   * Set this limit in a public application. Without it, a single user can fill the storage quota
   * that all users share. Setting the limit also reserves a tenth of that quota for callers that
   * are not end users.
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
