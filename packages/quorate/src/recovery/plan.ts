// Decides from the survivors' reports which replica of each group is kept. It is a pure function, so survivors on
// different machines arrive at the same plan.
import {
  conflictingSpans,
  groupOfShard,
  isInLayout,
  liveSets,
  reshardsOf,
  shardNumber,
  withMissedReshards,
} from '@quorate/cluster/internal'
import type { GroupId, NodeId } from '@quorate/core'
import { compareIds, membersOf, QuorateError } from '@quorate/core'
import type { KvRecoveryPlan, ShardMap } from '@quorate/kv'
import { planRangeRecovery } from '@quorate/kv'
import type { LogRecoveryPlan } from '@quorate/log'
import type { SurvivingReplica } from '@quorate/runtime'
import { chooseSurvivor } from '@quorate/runtime'
import { shownRange } from '../output/keys.ts'
import { areTopicsMigrated } from '../compat/topic-migration.ts'
import type { SurvivorReport } from './report.ts'
import { digestOf } from './report.ts'
import type { ShardRole } from './reshards.ts'
import { UNRECORDED_RESHARD, reshardWarnings, roleOf } from './reshards.ts'

/** The kind of the topics of a host. */
const TOPICS = 'topics'

/** The outcome of a recovery for one shard, partition or metadata group. */
export interface RecoveredGroup {
  /** Display name, such as `shard 3`, `shard map`, `topic catalog` or `topic orders partition 0`. */
  readonly name: string
  /**
   * The survivor that holds the group after recovery.
   *
   * Empty for `all topics` and for a key range, which are listed only if lost.
   */
  readonly host: NodeId
  /** The last log index on that survivor. */
  readonly lastIndex: number
  /**
   * Extent of the data loss.
   *
   * - `none`: all acknowledged writes survive.
   * - `possible`: the latest writes may be missing.
   * - `total`: no replica survives.
   */
  readonly loss: 'none' | 'possible' | 'total'
}

export interface RecoveryPlan {
  /** The ids of all recoveries of the cluster; the last is this one. */
  readonly recoveries: readonly string[]
  readonly isNeeded: boolean
  readonly groups: readonly RecoveredGroup[]
  readonly maySplitTransactions: boolean
  readonly warnings: readonly string[]
  readonly kv: KvRecoveryPlan
  readonly log: LogRecoveryPlan | undefined
}

type Loss = RecoveredGroup['loss']
type SurvivingMap = Partial<NonNullable<SurvivorReport['map']>>

interface Choice<Replica> {
  readonly group: RecoveredGroup
  readonly replica: Replica | undefined
  readonly hasQuorum: boolean
  /** Whether the group has no data that could be lost, so that the plan does not list it. */
  readonly isUnlisted?: boolean
}

/**
 * Plans a recovery.
 *
 * @throws QuorateError `INVALID_ARGUMENT` unless every host is either lost or has one report, `CLUSTER_MISMATCH` for
 * reports of different clusters, `STORAGE_CORRUPT` if all surviving replicas of a group are damaged
 */
export function planRecovery(
  unsorted: readonly SurvivorReport[],
  lost: readonly NodeId[],
): RecoveryPlan {
  const reports = unsorted.toSorted((a, b) => compareIds(a.host, b.host))
  const hosts = reports.map(({ host }) => host)
  const latest = reports.reduce((a, b) => (b.recoveries.length > a.recoveries.length ? b : a))
  checkSameCluster(reports, latest)
  checkOneHistory(reports)
  const map = choose(reports, 'shard map', (report) => report.map, latest.host)
  checkHosts(reports, lost, map.replica?.hosts ?? [])
  const behind = reports.filter(({ recoveries }) => recoveries.length < latest.recoveries.length)
  const excluded = behind.find(({ host }) => map.replica?.hosts.includes(host) === false)
  if (excluded !== undefined) {
    throw new QuorateError(
      'CLUSTER_MISMATCH',
      `the cluster was already recovered without host ${excluded.host}; name it as lost`,
    )
  }
  const committed = reports.flatMap(({ reshards = [] }) => reshards)
  const placed = withMissedReshards<SurvivingMap>(map.replica ?? {}, committed)
  const shards = planShards(reports, placed, map.group.loss)
  const ranged = latest.ranges && planRanges(reports, shards)
  const sets = planSets(reports, placed, map.group.loss)
  const topics = areTopicsMigrated(map.replica ?? {}) ? undefined : planTopics(reports, sets)
  const keys = ranged?.choices ?? shards
  const all = [map, ...keys, ...sets.values(), ...(topics?.choices ?? [])]
  const recoveries = [...latest.recoveries, digestOf(reports)]
  const groups = all.flatMap(({ group, isUnlisted }) => (isUnlisted === true ? [] : group))
  const unlisted = map.group.loss === 'none' ? [] : unlistedGroups(reports, placed, topics?.plan)
  for (const group of unlisted)
    groups.push({
      name: `group ${group} (not in the surviving shard map)`,
      host: '',
      lastIndex: 0,
      loss: 'total',
    })
  const strays = new Set(
    reports.flatMap((report) =>
      report.shards.flatMap((held, shard) => (held && shard >= shards.length ? shard : [])),
    ),
  )
  for (const shard of strays)
    groups.push({
      name: `shard ${shard} (not in the surviving shard map)`,
      host: '',
      lastIndex: 0,
      loss: 'total',
    })
  // The kind gets its settings once the shard map lists all topics.
  const mapHasTopics = map.replica?.kinds?.some(
    ({ name, settings }) => name === TOPICS && settings !== undefined,
  )
  if (topics === undefined && !mapHasTopics && reports.some(({ hasTopics }) => hasTopics)) {
    groups.push({ name: 'all topics', host: '', lastIndex: 0, loss: 'total' })
  }
  return {
    recoveries,
    isNeeded:
      behind.length > 0 ||
      reports.some(({ isRecovering, isHalted }) => isRecovering || isHalted) ||
      all.some(({ hasQuorum }) => !hasQuorum),
    groups,
    // A finished transaction leaves no record, so the survivors cannot tell which ones a shard has missed.
    maySplitTransactions:
      Math.max(shards.length, keys.length) > 1 && keys.some(({ group }) => group.loss !== 'none'),
    warnings: [
      ...reshardWarnings(placed.reshards ?? []),
      ...(strays.size > 0 ? [UNRECORDED_RESHARD] : []),
    ],
    kv: {
      generation: recoveries.length,
      hosts,
      map: map.group.host,
      shards: shards.map(({ group }) => group.host),
      ...ranged?.kv,
      sets: [...sets].map(([id, { group }]) => [id, group.host] as const),
      ...(committed.length > 0 && { reshards: committed }),
      usersLost:
        map.group.loss !== 'none' &&
        map.replica?.hasUsers !== true &&
        reports.some(({ hasUsers }) => hasUsers),
    },
    log: topics?.plan,
  }
}

/** Chooses a replica for each shard of the keys. */
function planShards(
  reports: readonly SurvivorReport[],
  map: SurvivingMap,
  mapLoss: Loss,
): readonly Choice<unknown>[] {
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
        : (reports[shard % reports.length] as SurvivorReport).host,
    )
    return inRole(choice, role, mapLoss)
  })
}

/** A shard that serves no keys takes none with it. Those of a filling shard are copied again. */
function inRole(choice: Choice<unknown>, role: ShardRole, mapLoss: Loss): Choice<unknown> {
  if (role === 'serving' || choice.replica !== undefined) return choice
  // The lost hosts may have recorded the step, and served the shard.
  if (role === 'filling' && mapLoss !== 'none')
    return { ...choice, group: { ...choice.group, loss: 'possible' } }
  const group = { ...choice.group, loss: 'none' } as const
  return { ...choice, group, hasQuorum: role === 'retired', isUnlisted: true }
}

/** With sorted ranges, a shard without survivors may have been merged long ago. What is lost is a range of keys. */
function planRanges(
  reports: readonly SurvivorReport[],
  shards: readonly Choice<unknown>[],
): {
  readonly kv: Pick<KvRecoveryPlan, 'shards' | 'ranges'>
  readonly choices: readonly Choice<unknown>[]
} {
  const { ranges, reclaiming, gaps } = planRangeRecovery(
    shards.map(
      ({ group }, shard) => reports.find(({ host }) => host === group.host)?.ranges?.[shard] ?? [],
    ),
  )
  const choices = shards.flatMap((choice, shard): Choice<unknown>[] => {
    if (ranges[shard] === undefined) return []
    return reclaiming.includes(shard)
      ? [{ ...choice, group: { ...choice.group, loss: 'possible' } }]
      : [choice]
  })
  for (const gap of gaps) {
    const group = {
      name: `keys ${shownRange(gap)}`,
      host: '',
      lastIndex: 0,
      loss: 'total',
    } as const
    choices.push({ group, replica: undefined, hasQuorum: false })
  }
  const hosts = shards.map(({ group, replica }, shard) =>
    (replica ?? ranges[shard]) ? group.host : '',
  )
  return { kv: { shards: hosts, ranges }, choices }
}

/** Chooses a replica for each shard of each set, by group. */
function planSets(
  reports: readonly SurvivorReport[],
  map: SurvivingMap,
  mapLoss: Loss,
): ReadonlyMap<GroupId, Choice<unknown>> {
  const { reshards = [] } = map
  const choices = new Map<GroupId, Choice<unknown>>()
  for (const set of liveSets(map)) {
    const running = map.kinds?.find(({ name }) => name === set.kind)?.hosts ?? []
    const fallback =
      reports.find(({ host }) => running.some(({ id }) => id === host)) ??
      (reports[0] as SurvivorReport)
    for (const shard of set.shards.keys()) {
      const group = groupOfShard(set, shard)
      const number = shardNumber(set.id, shard)
      const isOld = reshards.some(({ from }) => isInLayout(from, number))
      const name =
        set.kind === TOPICS
          ? `topic ${set.name} partition ${shard}`
          : `set ${set.name} shard ${shard}${isOld ? ` of the old ${set.shards.length}` : ''}`
      const choice = choose(reports, name, ({ partitions }) => partitions[group], fallback.host)
      choices.set(group, inRole(choice, roleOf(reshards, number), mapLoss))
    }
  }
  return choices
}

/** The surviving shards of sets whose creation only the lost hosts had in their map. Nothing opens them again. */
function unlistedGroups(
  reports: readonly SurvivorReport[],
  { sets = [] }: Pick<ShardMap, 'sets'>,
  log: LogRecoveryPlan | undefined,
): readonly GroupId[] {
  const unlisted = new Set(reports.flatMap(({ setGroups = [] }) => setGroups))
  for (const set of sets)
    for (const shard of set.shards.keys()) unlisted.delete(groupOfShard(set, shard))
  for (const { group } of log?.partitions ?? []) unlisted.delete(group)
  return [...unlisted]
}

/** Plans the topics that have not been migrated to the shard map. */
function planTopics(
  reports: readonly SurvivorReport[],
  migrated: ReadonlyMap<GroupId, unknown>,
): { readonly plan: LogRecoveryPlan; readonly choices: readonly Choice<unknown>[] } | undefined {
  const catalog = choose(reports, 'topic catalog', (report) => report.catalog, '')
  if (catalog.replica === undefined) return undefined
  const choices: Choice<unknown>[] = [catalog]
  const own = catalog.replica.partitions.filter(({ group }) => !migrated.has(group))
  const partitions = own.map((stored) => {
    const name = `topic ${stored.topic} partition ${stored.partition}`
    const choice = choose(
      reports,
      name,
      (report) => report.partitions[stored.group],
      catalog.group.host,
    )
    choices.push(choice)
    return { ...stored, hosts: ledBy(choice.group.host, stored.hosts) }
  })
  return {
    choices,
    plan: {
      catalog: ledBy(catalog.group.host, membersOf(catalog.replica.memberships[1])),
      partitions,
    },
  }
}

/** As many hosts, with `first` in front. */
function ledBy(first: NodeId, hosts: readonly NodeId[]): readonly NodeId[] {
  return [...new Set([first, ...hosts])].slice(0, hosts.length)
}

/** Chooses the replica of one group; without any, the group starts empty on `fallback`. */
function choose<Replica extends SurvivingReplica>(
  reports: readonly SurvivorReport[],
  name: string,
  replicaOf: (report: SurvivorReport) => Replica | undefined,
  fallback: NodeId,
): Choice<Replica> {
  const replicas = reports.flatMap((report) => {
    const replica = replicaOf(report)
    // An earlier recovery may have reached only some survivors. Their replicas may have accepted writes since.
    const completed = report.recoveries.length - Number(report.isRecovering)
    if (replica === undefined) return []
    // A rejected disk may lack what its successor acknowledged, so it counts towards no quorum.
    const isJoining = replica.isJoining || report.isRejected
    return [{ ...replica, isJoining, rank: [completed, ...replica.rank] }]
  })
  if (replicas.length === 0) {
    return {
      group: { name, host: fallback, lastIndex: 0, loss: 'total' },
      replica: undefined,
      hasQuorum: false,
    }
  }
  const choice = chooseSurvivor(replicas)
  if (choice === undefined) {
    throw new QuorateError(
      'STORAGE_CORRUPT',
      `every surviving replica of ${name} is damaged (on ${replicas.map(({ host }) => host).join(', ')}); run "quorate store verify" there, or restore a backup`,
    )
  }
  const { host, lastIndex } = choice.replica
  // After a rollback, a majority no longer has every committed entry.
  const isComplete = choice.isComplete && !reports.some(({ isHalted }) => isHalted)
  return {
    group: { name, host, lastIndex, loss: isComplete ? 'none' : 'possible' },
    replica: replicas.find((replica) => replica.host === host),
    hasQuorum: choice.hasQuorum,
  }
}

/** Each group would keep its later side, and delete what may be the only copy of the other. */
function checkOneHistory(reports: readonly SurvivorReport[]): void {
  for (const { host, committed } of reports) {
    const own = new Map(committed)
    const other = reports.find((report) =>
      report.committed?.some(
        ([group, spans]) => conflictingSpans(own.get(group) ?? [], spans) !== undefined,
      ),
    )
    if (other === undefined) continue
    const message = `hosts ${host} and ${other.host} have conflicting histories; keep one side and name the other as lost, as in docs/troubleshoot/history-conflict.md`
    throw new QuorateError('CLUSTER_MISMATCH', message)
  }
}

function checkSameCluster(reports: readonly SurvivorReport[], latest: SurvivorReport): void {
  const named = reports.find(({ cluster }) => cluster.length > 0) ?? latest
  for (const { host, cluster, layout, recoveries } of reports) {
    const isForeign = cluster.length > 0 && !cluster.some((id) => named.cluster.includes(id))
    if (isForeign || layout !== named.layout) {
      throw new QuorateError(
        'CLUSTER_MISMATCH',
        `hosts ${named.host} and ${host} belong to different clusters; use the reports of one cluster`,
      )
    }
    if (recoveries.some((id, at) => id !== latest.recoveries[at])) {
      throw new QuorateError(
        'CLUSTER_MISMATCH',
        `hosts ${latest.host} and ${host} were recovered separately; keep one and name the other as lost`,
      )
    }
  }
}

/** A forgotten survivor may hold the only replica of a shard, so the operator must account for every host. */
function checkHosts(
  reports: readonly SurvivorReport[],
  lost: readonly NodeId[],
  placed: readonly NodeId[],
): void {
  const named = [...reports.map(({ host }) => host), ...new Set(lost)]
  const known = [...new Set([...placed, ...reports.flatMap(({ peers }) => peers)])].toSorted(
    compareIds,
  )
  const twice = named.find((id, at) => named.indexOf(id) !== at)
  if (twice !== undefined)
    throw invalid(`host ${twice} is named twice; each host must either be lost or have one report`)
  const unknown = lost.find((id) => !known.includes(id))
  if (unknown !== undefined)
    throw invalid(
      `the cluster has no host ${JSON.stringify(unknown)}; its hosts are ${known.join(', ')}`,
    )
  const missing = known.filter((id) => !named.includes(id))
  if (missing.length > 0) {
    throw invalid(
      `hosts not accounted for: ${missing.join(', ')}; name each as lost, or pass the reports of all survivors`,
    )
  }
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
