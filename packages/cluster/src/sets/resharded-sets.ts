// Shows a resharded store as one set, made of the shards that serve its keys now.
import type { GroupId, ShardId } from '@quorate/core'
import type { SetStatus } from '../api/status.ts'
import { groupOfShard, liveSets, placementOf, setOf, shardsOfSet } from '../map/shards.ts'
import type { NumberedShard } from '../map/shards.ts'
import { isRunning, reshardsOf, servingShards } from '../protocol/reshard.ts'
import type { PlacedSet, ShardMap, ShardPlacement } from '../protocol/shard-map.ts'
import { isStoreSet } from './store-report.ts'
import type { StoreReport } from './store-report.ts'

/** A set as operators see it. They know a shard by its position in `shards`. */
export interface ShownSet {
  readonly set: PlacedSet
  readonly shards: readonly NumberedShard[]
  /** The consensus group of a shard. */
  groupOf(shard: ShardId): GroupId
  /** Present if the store has been resharded. */
  readonly resharded?: Pick<SetStatus, 'reshard'>
}

export function wholeSet(set: PlacedSet): ShownSet {
  return { set, shards: shardsOfSet(set), groupOf: (shard) => groupOfShard(set, shard) }
}

export function shownSets(map: ShardMap): readonly ShownSet[] {
  return liveSets(map).flatMap((set): ShownSet[] => {
    const last = isStoreSet(set) ? reshardsOf(map, set.name).at(-1) : undefined
    if (last === undefined) return [wholeSet(set)]
    if (setOf(map, last.to.first) !== set) return []
    const shards = servingShards(last).map(
      (shard) => [shard, placementOf(map, shard) as ShardPlacement] as const,
    )
    const { from, to, steps, floors } = last
    const reshard = { from: from.shards, to: to.shards, steps, stepsDone: floors.length }
    const groupOf = (shard: ShardId): GroupId => groupOfShard(setOf(map, shard) as PlacedSet, shard)
    return [{ set, shards, groupOf, resharded: isRunning(last) ? { reshard } : {} }]
  })
}

/** The report of a resharded store names shards by their numbers in the map. Returns it with their positions instead. */
export function byPosition(report: StoreReport, shards: readonly NumberedShard[]): StoreReport {
  const positions = new Map(shards.map(([shard], at) => [shard, at]))
  const rows = <Row extends readonly [ShardId, ...unknown[]]>(all: readonly Row[]): Row[] =>
    all
      .filter(([shard]) => positions.has(shard))
      .map((row) => row.with(0, positions.get(row[0])) as never)
  const { replicas, failedTimers = [], tasks = [], receipts = [], records, failure } = report
  return {
    ...report,
    replicas: rows(replicas),
    failedTimers: rows(failedTimers),
    tasks: rows(tasks),
    receipts: rows(receipts),
    indexes: report.indexes?.map((index) => ({ ...index, replicas: rows(index.replicas) })),
    records: records
      ?.filter(({ shard }) => positions.has(shard))
      .map((counts) => ({ ...counts, shard: positions.get(counts.shard) as ShardId })),
    failure: failure && {
      ...failure,
      shards: failure.shards.flatMap((shard) => positions.get(shard) ?? []),
    },
  }
}
