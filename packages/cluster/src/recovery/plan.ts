// Decides from the survivors' reports which replica of each group is kept. It is pure, so survivors on different
// machines arrive at the same plan. Keys and topics add their groups between `planMap` and `completePlan`.
import type { GroupId, NodeId } from '@quorate/core'
import { compareIds, QuorateError } from '@quorate/core'
import type { SurvivingReplica } from '@quorate/runtime'
import { chooseSurvivor } from '@quorate/runtime'
import { conflictingSpans } from '@quorate/runtime/internal'
import { withMissedReshards } from '../identity/missed-reshards.ts'
import { groupOfShard, liveSets, shardNumber } from '../map/shards.ts'
import { isInLayout } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { MapRecoveryPlan } from './apply.ts'
import type { ClusterReport, SurvivingMap } from './report.ts'
import { digestOf } from './report.ts'
import type { ShardRole } from './reshards.ts'
import { reshardWarnings, roleOf } from './reshards.ts'

/** The kind of the topics of a host. */
const TOPICS = 'topics'

/** The outcome of a recovery for one shard, partition or metadata group. */
export interface RecoveredGroup {
  /** Display name, such as `shard map`, `set orders shard 1`, `shard 3` or `topic orders partition 0`. */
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
  readonly survivors: readonly NodeId[]
  readonly isNeeded: boolean
  readonly groups: readonly RecoveredGroup[]
  readonly warnings: readonly string[]
}

type Loss = RecoveredGroup['loss']

/** The replica that a group is recovered from. */
export interface Choice<Replica = unknown> {
  readonly group: RecoveredGroup
  readonly replica: Replica | undefined
  readonly hasQuorum: boolean
  /** Whether the group has no data that could be lost, so that the plan does not list it. */
  readonly isUnlisted?: boolean
}

/** The choices for the shard map and its sets. */
export interface MapPlan<Report extends ClusterReport> {
  /** Sorted by host. */
  readonly reports: readonly Report[]
  /** A report with the most recoveries. */
  readonly latest: Report
  readonly map: Choice<NonNullable<Report['map']>>
  /** The chosen map, with the reshards that it has missed. */
  readonly placed: Partial<NonNullable<Report['map']>>
  readonly sets: ReadonlyMap<GroupId, Choice>
  readonly placement: MapRecoveryPlan
}

/** What keys or topics add to a plan. */
export interface PlanPart {
  readonly choices: readonly Choice[]
  /** The names of further data that is lost completely. */
  readonly lost?: readonly string[]
  /** The groups among `setGroups` that this part recovers. */
  readonly covers?: readonly GroupId[]
  readonly warnings?: readonly string[]
}

/**
 * Checks the reports, and plans the shard map and its sets.
 *
 * @throws QuorateError `INVALID_ARGUMENT` unless every host is either lost or has one report, `CLUSTER_MISMATCH` for
 * reports of different clusters, `STORAGE_CORRUPT` if all surviving replicas of a group are damaged
 */
export function planMap<Report extends ClusterReport>(
  unsorted: readonly Report[],
  lost: readonly NodeId[],
): MapPlan<Report> {
  const reports = unsorted.toSorted((a, b) => compareIds(a.host, b.host))
  const hosts = reports.map(({ host }) => host)
  const latest = reports.reduce((a, b) => (b.recoveries.length > a.recoveries.length ? b : a))
  checkSameCluster(reports, latest)
  checkOneHistory(reports)
  const map = choose<Report, NonNullable<Report['map']>>(
    reports,
    'shard map',
    (report) => report.map,
    latest.host,
  )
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
  const placed = withMissedReshards<MapPlan<Report>['placed']>(map.replica ?? {}, committed)
  const sets = planSets(reports, placed, map.group.loss)
  const placement = {
    generation: latest.recoveries.length + 1,
    hosts,
    map: map.group.host,
    sets: [...sets].map(([id, { group }]) => [id, group.host] as const),
    ...(committed.length > 0 && { reshards: committed }),
  }
  return { reports, latest, map, placed, sets, placement }
}

/** Lists the losses, and decides whether a recovery is needed. */
export function completePlan<Report extends ClusterReport>(
  { reports, latest, map, placed, sets, placement }: MapPlan<Report>,
  keys: PlanPart = { choices: [] },
  topics: PlanPart = { choices: [] },
): RecoveryPlan {
  const all = [map, ...keys.choices, ...sets.values(), ...topics.choices]
  const unlisted = map.group.loss === 'none' ? [] : unlistedGroups(reports, placed, topics.covers)
  const lost = [
    ...unlisted.map((group) => `group ${group} (not in the surviving shard map)`),
    ...[keys, topics].flatMap((part) => part.lost ?? []),
  ]
  return {
    recoveries: [...latest.recoveries, digestOf(reports)],
    survivors: placement.hosts,
    isNeeded:
      reports.some(({ recoveries }) => recoveries.length < latest.recoveries.length) ||
      reports.some(({ isRecovering, isHalted }) => isRecovering || isHalted) ||
      all.some(({ hasQuorum }) => !hasQuorum),
    groups: [
      ...all.flatMap(({ group, isUnlisted }) => (isUnlisted === true ? [] : group)),
      ...lost.map(lostGroup),
    ],
    warnings: [...reshardWarnings(placed.reshards ?? []), ...(keys.warnings ?? [])],
  }
}

/** Data that has no replica, and no host after the recovery. */
export function lostGroup(name: string): RecoveredGroup {
  return { name, host: '', lastIndex: 0, loss: 'total' }
}

/** A shard that serves no keys takes none with it. Those of a filling shard are copied again. */
export function inRole(choice: Choice, role: ShardRole, mapLoss: Loss): Choice {
  if (role === 'serving' || choice.replica !== undefined) return choice
  // The lost hosts may have recorded the step, and served the shard.
  if (role === 'filling' && mapLoss !== 'none')
    return { ...choice, group: { ...choice.group, loss: 'possible' } }
  const group = { ...choice.group, loss: 'none' } as const
  return { ...choice, group, hasQuorum: role === 'retired', isUnlisted: true }
}

/** Chooses a replica for each shard of each set, by group. */
function planSets(
  reports: readonly ClusterReport[],
  map: Partial<SurvivingMap>,
  mapLoss: Loss,
): ReadonlyMap<GroupId, Choice> {
  const { reshards = [] } = map
  const choices = new Map<GroupId, Choice>()
  for (const set of liveSets(map)) {
    const running = map.kinds?.find(({ name }) => name === set.kind)?.hosts ?? []
    const fallback =
      reports.find(({ host }) => running.some(({ id }) => id === host)) ??
      (reports[0] as ClusterReport)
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
  reports: readonly ClusterReport[],
  { sets = [] }: Pick<ShardMap, 'sets'>,
  covered: readonly GroupId[] = [],
): readonly GroupId[] {
  const unlisted = new Set(reports.flatMap(({ setGroups = [] }) => setGroups))
  for (const set of sets)
    for (const shard of set.shards.keys()) unlisted.delete(groupOfShard(set, shard))
  for (const group of covered) unlisted.delete(group)
  return [...unlisted]
}

/** Chooses the replica of one group; without any, the group starts empty on `fallback`. */
export function choose<Report extends ClusterReport, Replica extends SurvivingReplica>(
  reports: readonly Report[],
  name: string,
  replicaOf: (report: Report) => Replica | undefined,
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
function checkOneHistory(reports: readonly ClusterReport[]): void {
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

function checkSameCluster(reports: readonly ClusterReport[], latest: ClusterReport): void {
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
  reports: readonly ClusterReport[],
  lost: readonly NodeId[],
  placed: readonly NodeId[],
): void {
  const named = [...reports.map(({ host }) => host), ...new Set(lost)]
  const seen = reports.flatMap((report) => report.seen ?? [])
  // Without a map, a host that has left cannot be told from one that `peers` does not list yet.
  const listed = placed.length > 0 ? placed : seen
  const known = [...new Set([...listed, ...reports.flatMap(({ peers }) => peers)])].toSorted(
    compareIds,
  )
  const twice = named.find((id, at) => named.indexOf(id) !== at)
  if (twice !== undefined)
    throw invalid(`host ${twice} is named twice; each host must either be lost or have one report`)
  const unknown = lost.find((id) => !known.includes(id) && !seen.includes(id))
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
