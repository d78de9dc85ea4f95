// The placement of data: the shard of a key is fixed, and the hosts of a shard can change. Routing
// depends on this contract alone.
import type { NodeId, ShardId } from './ids.ts'

/** A key: bytes, or a well-formed string that is encoded as UTF-8. */
export type Key = Uint8Array | string

/**
 * Maps keys to shards and shards to hosts.
 *
 * A partitioner is immutable: a membership change produces a new partitioner with a greater
 * `version`.
 *
 * Partitioners built from the same arguments must return the same results in every process and on
 * every platform. Implementations must not use I/O, clocks or randomness.
 *
 * @example
 * ```ts
 * import type { Partitioner } from '@quorate/core'
 *
 * declare const partitioner: Partitioner
 * const shard = partitioner.shardOf('users/ada')
 * const [preferredLeader, ...followers] = partitioner.owners(shard)
 * ```
 */
export interface Partitioner {
  /**
   * Version that increases with each change.
   *
   * Partitioners of one store with equal versions must return the same results.
   */
  readonly version: number
  /** Number of shards, at least 1. A store is created with these shards. */
  readonly shards: number
  /** Target number of replicas per shard, at least 1. */
  readonly replicas: number
  /**
   * Returns the shard of a key.
   *
   * The result must depend only on the key and `shards`, never on the members.
   *
   * @throws `INVALID_ARGUMENT` if a string key contains a lone surrogate.
   */
  shardOf(key: Key): ShardId
  /**
   * Returns the hosts that should store a shard, with the preferred leader first.
   *
   * @param n Number of hosts, `replicas` by default.
   * @returns `n` distinct IDs, or fewer only if there are fewer members.
   * @throws `INVALID_ARGUMENT` if the shard does not exist.
   */
  owners(shard: ShardId, n?: number): readonly NodeId[]
}
