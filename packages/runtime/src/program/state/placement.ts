// Checks that a request's key belongs to the shard that has received it.
import { QuorateError, encodeUtf8 } from '@quorate/core'

export const KEY_BYTES_MAX = 1_024

/** The number of a shard, and the store's mapping from keys to shards. */
export interface Placement {
  readonly shard: number
  shardOf(key: string): number
  /**
   * Whether the shard was created by a reshard. Such a shard must receive its records from the old
   * shards before it serves requests.
   */
  readonly isAdded?: boolean | undefined
}

/**
 * Throws unless `key` belongs to this shard. If the wrong shard accepted a key, the store would
 * have two records for that key.
 */
export function checkPlacement(key: unknown, placement: Placement): void {
  if (typeof key !== 'string') {
    const message = `the call must have a string as its key, got ${typeof key}; call it through client.key(key)`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  const shard = placement.shardOf(key)
  if (shard === placement.shard) return
  const message = `the key belongs to shard ${shard}, but was sent to shard ${placement.shard}; give the client the partitioner of the hosts`
  throw new QuorateError('INVALID_ARGUMENT', message)
}

/** Whether a value is a valid key for a call: a string within the size limit. */
export function isCallKey(key: unknown): key is string {
  if (typeof key !== 'string' || key.length > KEY_BYTES_MAX) return false
  return key.length <= KEY_BYTES_MAX / 3 || encodeUtf8(key).length <= KEY_BYTES_MAX
}
