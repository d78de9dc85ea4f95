// Checks that the hosts have room for a reshard, whose steps each hold their data twice for a moment.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { mebibytes } from '../hosts/memory-limits.ts'
import { placementOf } from '../map/shards.ts'
import { shardsIn } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { forEvery } from './handover.ts'

/** What the leader of the map knows of sizes and limits. */
export interface SpaceContext {
  bytesOf(shard: ShardId): Promise<number>
  /** Whether so much more data fits on the disk of a host. */
  fits(host: NodeId, bytes: number): boolean
  checkQuota(growths: ReadonlyMap<NodeId, number>): Promise<void>
}

/** @throws QuorateError `NO_SPACE` unless every host has room for the steps from `first` up to `until` */
export async function checkReshardSpace(
  { bytesOf, fits, checkQuota }: SpaceContext,
  map: ShardMap,
  reshard: Reshard,
  [first, until]: readonly [number, number],
): Promise<void> {
  const measured = shardsIn(reshard.from, reshard, first, until)
  const sizes = new Map(
    await forEvery(measured, async (shard) => [shard, await bytesOf(shard)] as const),
  )
  const [growths, peaks] = [new Map<NodeId, number>(), new Map<NodeId, number>()]
  const grow = (shard: ShardId, bytes: number): void => {
    for (const host of placementOf(map, shard)?.voters ?? []) {
      const growth = (growths.get(host) ?? 0) + bytes
      growths.set(host, growth)
      peaks.set(host, Math.ceil(Math.max(peaks.get(host) ?? 0, growth)))
    }
  }
  for (let step = first; step < until; step++) {
    const [sources, targets] = [
      shardsIn(reshard.from, reshard, step),
      shardsIn(reshard.to, reshard, step),
    ]
    const bytes = sources.reduce((sum, shard) => sum + (sizes.get(shard) ?? 0), 0)
    for (const shard of targets) grow(shard, bytes / targets.length)
    for (const shard of sources) grow(shard, -(sizes.get(shard) ?? 0))
  }
  for (const [host, bytes] of peaks) {
    if (bytes === 0 || fits(host, bytes)) continue
    const message = `the disk of host ${host} has no room for the ${mebibytes(bytes)} that a step copies: enlarge it, or delete data`
    throw new QuorateError('NO_SPACE', message)
  }
  await checkQuota(peaks)
}
