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
  readonly sources: readonly ShardId[]
  /** Only those that are not open yet. */
  readonly targets: readonly ShardId[]
  /** Waits for the move rate. It only counts the bytes if `isUrgent`. Throws once this host no longer leads the map. */
  limitRate(bytes: number, isUrgent: boolean): Promise<void>
}

/** What a reshard needs from the shards of keys, or from those of records. */
export interface ShardHandovers {
  /** Reads the stage from a quorum. */
  stageOf(shard: ShardId): Promise<ShardStage>
  copy(step: ReshardStep): ShardCopy
  /** Opens new shards with whatever they have, after a forced recovery has lost their sources. */
  openIncomplete(step: ReshardStep, floor: number): Promise<void>
  /** Deletes the data of a sealed shard. */
  clear(shard: ShardId): Promise<void>
  /** @throws QuorateError `NO_SPACE` unless the quota of each host has room for so many more bytes */
  checkQuota(growths: ReadonlyMap<NodeId, number>): Promise<void>
}

/** Resolves with the highest revision of the old shards. */
export async function handOver(copy: ShardCopy): Promise<number> {
  await copy.fence()
  await copy.copyWhileServed()
  const floor = await copy.seal()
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
