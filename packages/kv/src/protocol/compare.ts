// What hosts ask and answer about whether replicas are equal.
import type { CallOptions, NodeId, ShardId } from '@quorate/core'

/** A request about the state of one replica, whether or not it leads. */
export type DigestRequest =
  /** Keeps its states at the next `tick` commands. */
  | { readonly op: 'mark'; readonly shard: ShardId }
  /** The digest of such a state. */
  | { readonly op: 'digest'; readonly shard: ShardId; readonly revision: number }
  /** Replaces its state by that of another replica. */
  | { readonly op: 'refill'; readonly shard: ShardId }

/** A request about all replicas of a shard, for its leader. */
export interface CompareRequest {
  readonly op: 'compare'
  readonly shard: ShardId
  /** Whether to restore replicas that differ. */
  readonly restore: boolean
}

/** Options of `admin.compareReplicas`. */
export interface CompareOptions extends CallOptions {
  /**
   * Compares only the replicas of this shard.
   *
   * @defaultValue all shards
   */
  readonly shard?: ShardId | undefined
  /**
   * Whether to replace the state of a differing replica with that of the majority.
   *
   * @defaultValue `true`
   */
  readonly restore?: boolean | undefined
}

/** One replica in the result of `admin.compareReplicas`. */
export interface ComparedReplica {
  /** The host of the replica. */
  readonly host: NodeId
  /**
   * Outcome of the comparison.
   *
   * - `equal`: the replica matches the majority.
   * - `different`: the replica differs from the majority, or no majority agrees.
   * - `restored`: the replica differed, and now has the state of the majority.
   * - `unknown`: the replica could not be compared.
   */
  readonly result: 'equal' | 'different' | 'restored' | 'unknown'
  /** Why the replica was not compared, or not restored. */
  readonly error?: string | undefined
}

/** One shard in the result of `admin.compareReplicas`. */
export interface ShardComparison {
  /** The shard whose replicas were compared. */
  readonly shard: ShardId
  /** The revision at which the replicas were compared. */
  readonly revision: number
  /** The result for each replica, sorted by host. */
  readonly replicas: readonly ComparedReplica[]
}
