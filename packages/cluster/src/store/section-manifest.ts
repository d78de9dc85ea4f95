// The manifest of a custom store's section in a backup. The export writes it, and a restore checks it.
import { fingerprint } from '../routing/fingerprint.ts'
import { tableOf } from '../routing/layouts.ts'
import { protocolOf } from './form-protocol.ts'
import type { StoreAccess } from './store-access.ts'

export const PER_KEY_FORMAT = 3
/**
 * Added to the manifest's `version` if any shard has the tables of idempotency keys and per-user
 * byte counts. The sum is the format number of snapshots with these tables.
 */
export const WITH_CALLERS = 2

export interface Manifest {
  /**
   * The number of the section's format. For a store with `initial`, it is the highest format number
   * among the snapshots, which is 1 or 2. For a store with `perKey`, it is 3. In both cases,
   * `WITH_CALLERS` may have been added to the number.
   */
  readonly version: number
  /**
   * The highest version of the store's definition that any shard has been migrated to. If this
   * field is absent, the version is 1.
   */
  readonly storeVersion: number
  readonly shards: number
  /** The fingerprint of the partitioner. */
  readonly hashing: number
  /** The size of each shard as the quota counts it, in bytes. */
  readonly sizes?: readonly number[]
}

/**
 * Returns the store's number of shards and the fingerprint of its partitioner. While a reshard is
 * running, these are the values from before the reshard, because the new shards do not cover all
 * keys yet.
 */
export function layoutOf({ spec, routes }: StoreAccess): Pick<Manifest, 'shards' | 'hashing'> {
  const layouts = routes.layouts()
  const table = layouts ? tableOf(layouts.hash, layouts.complete.shards) : spec.partitioner
  return { shards: table.shards, hashing: protocolOf(spec).storedHashing(fingerprint(table)) }
}
