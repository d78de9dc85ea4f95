// Hands the keys of some shards over to others, whatever the shards store (ADR 112). Every phase depends only on the state
// of the shards, so another leader of the map can repeat a handover from any point.
//
// One shard serves each key: no new shard opens before all old shards are sealed and copied, and a seal is permanent.
import type { NodeId, ShardId } from '@quorate/core'
import type { ShardStage } from '../protocol/record-handover.ts'
import type { Reshard } from '../protocol/reshard.ts'

/** One attempt to fill new shards. */
export interface ShardCopy {
  /** Makes the new shards refuse the pieces of all earlier attempts. */
  fence(): Promise<void>
  /** Copies the data while it changes, until few changes are left. */
  copyWhileServed(): Promise<void>
  /** Ends the service of the old shards, and resolves with their highest revision. */
  seal(): Promise<number>
  /** Copies all changes up to the seals. */
  copyRest(): Promise<void>
  /** Lets the new shards serve, with revisions above `floor`. */
  open(floor: number): Promise<void>
}

/** The shards of one step. */
export interface ReshardStep {
  readonly reshard: Reshard
  /** Only those that still have their data. */
  readonly sources: readonly ShardId[]
  /** Whether a forced recovery has undone a complete step. The targets may then have the only copies, and delete nothing. */
  readonly wasComplete: boolean
  /** Whether an earlier attempt has sealed an old shard, so that calls are waiting. */
  readonly hasSealed: boolean
  /** Only those that are not open yet. */
  readonly targets: readonly ShardId[]
  /** Waits for the move rate. It only counts the bytes if `isUrgent`. Throws once this host no longer leads the map. */
  limitRate(bytes: number, isUrgent: boolean): Promise<void>
}

/** What a reshard needs from the shards of keys, or from those of records. */
export interface ShardHandovers {
  /**
   * Reads the stage from a quorum.
   *
   * @param isAdded - whether a reshard has added the shard. The initial shards have served without being filled.
   */
  stageOf(shard: ShardId, isAdded: boolean): Promise<ShardStage>
  copy(step: ReshardStep): ShardCopy
  /** Ends the service of an old shard unless it has ended, and resolves with its highest revision. */
  seal(reshard: Reshard, shard: ShardId): Promise<number>
  /** Deletes the data of a sealed shard. */
  clear(shard: ShardId): Promise<void>
  /** @throws QuorateError `NO_SPACE` unless the quota of each host has room for so many more bytes */
  checkQuota(growths: ReadonlyMap<NodeId, number>, reshard: Reshard): Promise<void>
}

/** Resolves with the highest revision of the old shards, which is at least `floorMin`. */
export async function handOver(copy: ShardCopy, floorMin: number = 0): Promise<number> {
  await copy.fence()
  await copy.copyWhileServed()
  const floor = Math.max(floorMin, await copy.seal())
  await copy.copyRest()
  await copy.open(floor)
  return floor
}

/** Like `Promise.all`, but leaves no work running after a failure. */
export async function forEvery<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const running = items.map(work)
  await Promise.allSettled(running)
  return Promise.all(running)
}
