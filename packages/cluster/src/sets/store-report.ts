// What hosts tell each other about their custom stores, for the status and the quota.
import type { ShardId } from '@quorate/core'
import type { IndexBuildStatus, RecordCounts, StoreHostStatus } from '../api/status.ts'
import type { PlacedSet } from '../protocol/shard-map.ts'

/** One custom store on one host. Once it has been resharded, its shards have their numbers in the map here. */
export interface StoreReport extends Omit<StoreHostStatus, 'id'> {
  readonly name: string
  /** Its running replicas. Version 0: unused. */
  readonly replicas: readonly (readonly [shard: ShardId, version: number, bytes: number])[]
  /** The failed timers of its replicas. */
  readonly failedTimers?: readonly (readonly [shard: ShardId, command: string, count: number])[]
  /** The bytes of idempotency keys in those of its replicas that have any. */
  readonly receipts?: readonly (readonly [shard: ShardId, bytes: number])[]
  /** The records of its replicas, in a store with `perKey`. */
  readonly records?: readonly RecordReport[] | undefined
  /** The indexes that the host declares. */
  readonly indexes?: readonly IndexReport[] | undefined
  /** The tasks of its replicas. */
  readonly tasks?: readonly (readonly [
    shard: ShardId,
    name: string,
    pending: number,
    failed: number,
  ])[]
  /** The tasks that the host implements. */
  readonly implemented?: readonly string[]
  /** The shards whose migration has failed here, with the first cause. */
  readonly failure?: { readonly shards: readonly ShardId[]; readonly cause: string } | undefined
}

/** The records of one replica. */
export interface RecordReport extends RecordCounts {
  readonly shard: ShardId
  /** One of the failed records. */
  readonly example?: { readonly key: string; readonly error: string } | undefined
}

/** One index on one host. */
export interface IndexReport extends Pick<IndexBuildStatus, 'waitsFor'> {
  readonly name: string
  readonly fields: readonly string[]
  /** The index in each replica that serves. Progress 1: built. */
  readonly replicas: readonly (readonly [
    shard: ShardId,
    entries: number,
    bytes: number,
    progress: number,
  ])[]
}

/** The limits of a host. An absent limit is infinite. */
export interface StoreLimits {
  /** For keys and custom stores together. */
  readonly quotaBytes?: number | undefined
  /** For the heap of custom stores alone, wherever the keys are. */
  readonly bytesMax?: number | undefined
  /** The stores whose records are on disk, and do not count. */
  readonly onDisk?: readonly string[] | undefined
}

/** What limits the stores that a host has on disk. */
export interface DiskReport {
  /** The heap of their records with tasks or failed work. */
  readonly pinnedBytes: number
  /** Those whose volume is nearly full. */
  readonly low: readonly string[]
  /** The free bytes of the fullest volume; absent if unknown. */
  readonly freeBytes?: number | undefined
}

/** Whether a set holds the shards of a custom store. */
export function isStoreSet({ kind, name }: Pick<PlacedSet, 'kind' | 'name'>): boolean {
  return kind === `store-${name}`
}
