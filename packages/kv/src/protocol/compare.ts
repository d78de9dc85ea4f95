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

/** Which replicas to compare. */
export interface CompareOptions extends CallOptions {
  /** Only those of this shard. */
  readonly shard?: ShardId | undefined
  /** Whether replicas that differ get the state of the others. Default `true`. */
  readonly restore?: boolean | undefined
}

/** What was found of one replica. */
export interface ComparedReplica {
  /** The host that has it. */
  readonly host: NodeId
  /**
   * - `equal`: it has what most replicas of the shard have;
   * - `different`: it has something else, or no state is that of most replicas;
   * - `restored`: it had something else, and has the state of the others now;
   * - `unknown`: it could not be compared.
   */
  readonly result: 'equal' | 'different' | 'restored' | 'unknown'
  /** Why it was not compared, or not restored. */
  readonly error?: string | undefined
}

/** What was found of the replicas of one shard. */
export interface ShardComparison {
  /** The shard whose replicas were compared. */
  readonly shard: ShardId
  /** The revision at which they were compared. */
  readonly revision: number
  /** Its replicas, in order of their hosts. */
  readonly replicas: readonly ComparedReplica[]
}

const whole = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0

/** Whether this is a request of a comparison. */
export function isComparing(value: object): value is DigestRequest | CompareRequest {
  const { op, shard, revision, restore } = value as Partial<Record<string, unknown>>
  if (!whole(shard)) return false
  return (
    op === 'mark' ||
    op === 'refill' ||
    (op === 'digest' && whole(revision)) ||
    (op === 'compare' && typeof restore === 'boolean')
  )
}
