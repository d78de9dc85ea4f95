// Ids of hosts, groups and clusters. They are used in paths, frames and logs, so their alphabet is
// small and checked.
import { shownAddress } from './addresses.ts'
import { QuorateError } from './errors.ts'

/**
 * Host ID: 1 to 64 characters from `A-Z a-z 0-9 _ -`.
 *
 * Two running hosts must never share an ID. A host keeps its ID when it restarts, even on an empty
 * disk.
 */
export type NodeId = string

/** ID of a consensus group, in the format of {@link NodeId}. */
export type GroupId = string

/** Shard number, from 0 to the shard count minus 1. */
export type ShardId = number

/**
 * Name of a cluster, in the format of {@link NodeId}.
 *
 * Hosts of different clusters refuse each other.
 */
export type ClusterId = string

/**
 * A position in a group's log.
 *
 * The first entry has index 1; 0 means "before the first".
 */
export type LogIndex = number

/**
 * A number that grows with each change of leadership: the term in Raft, the ballot in Paxos.
 *
 * Larger is newer.
 */
export type Epoch = number

const ID = /^[A-Za-z0-9_-]{1,64}$/

/** Returns whether `value` can be a {@link NodeId}, {@link GroupId} or {@link ClusterId}. */
export function isId(value: unknown): value is string {
  return typeof value === 'string' && ID.test(value)
}

/**
 * Validates and returns an ID.
 *
 * @param what Name of the value, for the error message.
 * @throws `INVALID_ARGUMENT` if the ID is invalid.
 */
export function checkId(value: unknown, what: string): string {
  if (isId(value)) return value
  const shown =
    typeof value === 'string' ? JSON.stringify(shownAddress(value).slice(0, 80)) : typeof value
  throw new QuorateError(
    'INVALID_ARGUMENT',
    `${what} must be 1 to 64 characters of A-Z, a-z, 0-9, "_" and "-", got ${shown}`,
  )
}

/** Compares IDs in byte order, for `Array.prototype.sort`. */
export function compareIds(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
