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

/** An end user's request to read an index with `each`, as passed to {@link AllowIndex}. */
export interface IndexRead {
  /** The user, as `authenticate` has returned it. */
  readonly user: string
  /** The name of the store. */
  readonly store: string
  /** The name of the index. */
  readonly index: string
  /** The name of the query that runs on each record. */
  readonly query: string
  /** The values of the index's first fields. A field that the user has left out is absent. */
  readonly where: Readonly<Record<string, string | number | boolean | null>>
  /** The bounds of the next field, or `{}`. */
  readonly range: Readonly<
    Record<string, Partial<Record<'gt' | 'gte' | 'lt' | 'lte' | 'prefix', string | number>>>
  >
  /** The prefix of the keys, or `''`. A tuple is given as its stored string. */
  readonly prefix: string
  /** Whether the user reads in descending order. */
  readonly reverse: boolean
}

/**
 * Decides whether an end user may read a range of an index. It runs for each page, and only `true`
 * allows the request.
 *
 * The query still decides for each record: the user gets no trace of a record for which the query
 * throws or returns `undefined`. If this function throws, the host logs the error, and the client
 * retries.
 */
export type AllowIndex = (read: IndexRead) => MaybePromise<boolean>

/** The limits of each end user on one host. All connections of a user share these limits. */
export interface EndUserLimits {
  /**
   * Maximum number of commands, queries and new subscriptions per second.
   *
   * A page of an index counts once for each shard that it asks.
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
