// What the keys add to a recovery: their shards in a survivor's report, and the choice among those reports.
import type { RangeJson, RecoveredGroup } from '@quorate/cluster'
import type {
  Choice,
  ClusterReport,
  MapPlan,
  PlanPart,
  SurvivingMap,
} from '@quorate/cluster/internal'
import { choose, inRole, lostGroup, reportMap, reshardsOf, roleOf } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import type { OfflineGroups, SurvivingReplica } from '@quorate/runtime'
import type { KvDatabase } from '@quorate/runtime/internal'
import type { KvRecoveryPlan, OfflineKv } from './offline-kv.ts'
import type { HeldRange } from './range-plan.ts'
import { planRangeRecovery } from './range-plan.ts'

const UNRECORDED_RESHARD =
  'the survivors have shards of a reshard that none of them has recorded; the recovery deletes those shards, with the keys that have moved there: restore a backup instead, or run the reshard again afterwards to serve the other keys'

/**
 * The replicas of a stopped host of a key-value store. It has no keys but the bounds of sorted ranges.
 *
 * @internal
 */
export interface KvReport extends ClusterReport {
  /** Its replica of each shard of the keys. */
  readonly shards: readonly (SurvivingReplica | null)[]
  /** The initial number of hash shards, if `shards` has more. */
  readonly initialShards?: number | undefined
  /** What each of `shards` holds, in a store of sorted ranges. */
  readonly ranges?: readonly (readonly HeldRange[])[] | undefined
  /** Its replica of the shard map. */
  readonly map?:
    | (SurvivingMap & {
        /** The old shards of the keys that a reshard or a recovery has deleted. */
        readonly deletedShards?: readonly ShardId[] | undefined
      })
    | undefined
}

/**
 * The part of a recovery plan that concerns the keys.
 *
 * @internal
 */
export interface KeyPlan extends PlanPart {
  /** What {@link OfflineKv.apply} carries out. */
  readonly kv: KvRecoveryPlan
  /** Whether a shard may lose its part of a transaction while other shards keep theirs. */
  readonly maySplitTransactions: boolean
}

/**
 * Reports the shards and the shard map of a stopped host.
 *
 * @param initial - the number of shards that the store was created with
 * @param withDatabase - runs its argument on a disposable copy of the host's database, if it has one
 * @internal
 */
export async function reportKeys(
  groups: OfflineGroups,
  kv: OfflineKv,
  initial: number | 'ranges',
  withDatabase: <T>(work: (database?: KvDatabase) => Promise<T>) => Promise<T> = (work) => work(),
): Promise<Omit<KvReport, 'host' | 'layout' | 'peers' | 'partitions'>> {
  const shards = await Promise.all(
    kv.shardGroups.map(async (group) => (await groups.inspect(group)) ?? null),
  )
  const replica = await groups.inspect(kv.mapGroup)
  const map = replica?.lacksEntries === false ? await kv.readMap() : undefined
  async function readRanges(database?: KvDatabase): Promise<KvReport['ranges']> {
    const ranges: (readonly HeldRange[])[] = []
    // One at a time, since each replay holds a shard in memory.
    for (const [shard, held] of shards.entries())
      ranges.push(held?.lacksEntries === false ? await kv.readRanges(shard, database) : [])
    return ranges
  }
  return {
    ...(initial !== 'ranges' && shards.length > initial && { initialShards: initial }),
    ...(await kv.readState()),
    shards,
    map: replica && {
      ...reportMap(replica, map),
      deletedShards:
        map?.reshards &&
        map.shards.flatMap(({ voters }, shard) => (voters.length === 0 ? shard : [])),
    },
    ...(initial === 'ranges' && { ranges: await withDatabase(readRanges) }),
  }
}

/**
 * Chooses a replica for each shard of the keys.
 *
 * @param shown - names a lost range of keys
 * @internal
 */
export function planKeys<Report extends KvReport>(
  { reports, latest, map, placed, placement }: MapPlan<Report>,
  shown: (range: RangeJson) => string,
): KeyPlan {
  const shards = planShards(reports, placed, map.group.loss)
  const ranged = latest.ranges && planRanges(reports, shards, shown)
  const choices = ranged?.choices ?? shards
  const strays = new Set(
    reports.flatMap((report) =>
      report.shards.flatMap((held, shard) => (held && shard >= shards.length ? shard : [])),
    ),
  )
  return {
    choices,
    lost: [...strays].map((shard) => `shard ${shard} (not in the surviving shard map)`),
    warnings: strays.size > 0 ? [UNRECORDED_RESHARD] : [],
    // A finished transaction leaves no record, so the survivors cannot tell which ones a shard has missed.
    maySplitTransactions:
      Math.max(shards.length, choices.length) > 1 &&
      choices.some(({ group }) => group.loss !== 'none'),
    kv: {
      ...placement,
      shards: shards.map(({ group }) => group.host),
      ...ranged?.kv,
      usersLost:
        map.group.loss !== 'none' &&
        map.replica?.hasUsers !== true &&
        reports.some(({ hasUsers }) => hasUsers),
    },
  }
}

function planShards(
  reports: readonly KvReport[],
  map: MapPlan<KvReport>['placed'],
  mapLoss: RecoveredGroup['loss'],
): readonly Choice[] {
  const reshards = reshardsOf(map, undefined)
  const { to } = reshards.at(-1) ?? {}
  const initial = reports.find(({ initialShards }) => initialShards !== undefined)?.initialShards
  const length = to
    ? to.first + to.shards
    : (initial ?? Math.max(...reports.map((report) => report.shards.length)))
  return Array.from({ length }, (_, shard) => {
    const role = map.deletedShards?.includes(shard) === true ? 'retired' : roleOf(reshards, shard)
    const choice = choose(
      role === 'retired' ? [] : reports,
      `shard ${shard}${role === 'replaced' ? ' (replaced)' : ''}`,
      (report) => report.shards[shard] ?? undefined,
      // An old shard that started empty would serve its keys a second time.
      role === 'retired' || role === 'replaced'
        ? ''
        : (reports[shard % reports.length] as KvReport).host,
    )
    return inRole(choice, role, mapLoss)
  })
}

/** With sorted ranges, a shard without survivors may have been merged long ago. What is lost is a range of keys. */
function planRanges(
  reports: readonly KvReport[],
  shards: readonly Choice[],
  shown: (range: RangeJson) => string,
): {
  readonly kv: Pick<KvRecoveryPlan, 'shards' | 'ranges'>
  readonly choices: readonly Choice[]
} {
  const { ranges, reclaiming, gaps } = planRangeRecovery(
    shards.map(
      ({ group }, shard) => reports.find(({ host }) => host === group.host)?.ranges?.[shard] ?? [],
    ),
  )
  const choices = shards.flatMap((choice, shard): Choice[] => {
    if (ranges[shard] === undefined) return []
    return reclaiming.includes(shard)
      ? [{ ...choice, group: { ...choice.group, loss: 'possible' } }]
      : [choice]
  })
  for (const gap of gaps) {
    const group = lostGroup(`keys ${shown(gap)}`)
    choices.push({ group, replica: undefined, hasQuorum: false })
  }
  const hosts = shards.map(({ group, replica }, shard) =>
    (replica ?? ranges[shard]) ? group.host : '',
  )
  return { kv: { shards: hosts, ranges }, choices }
}
