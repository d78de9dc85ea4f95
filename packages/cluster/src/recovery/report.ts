// What a surviving host holds, as text that is carried to the other survivors. It contains no values or credentials.
// Its digest identifies a recovery on hosts of every release, so the fields and their order must not change.
import type { GroupId, NodeId } from '@quorate/core'
import { sha256 } from '@quorate/runtime/internal'
import { encodeUtf8, isQuorateError, QuorateError } from '@quorate/core'
import type { OfflineGroups, SurvivingReplica } from '@quorate/runtime'
import type { KvRecoveryState } from '../identity/offline.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

const FORMAT = 'quorate-recovery-report-1'

/** What a host knows of its cluster without a replica of the shard map. */
export interface ReportHead {
  readonly host: NodeId
  /** Equal on all hosts of a cluster, also on those that have no cluster id yet. */
  readonly layout: string
  /** The current hosts. Each must be lost or have a report. */
  readonly peers: readonly NodeId[]
  /** All hosts that it has ever known. Those that are not current may be named as lost too. */
  readonly seen?: readonly NodeId[] | undefined
  /** The committed reshards. They survive even if no replica of the map does. */
  readonly reshards?: readonly Reshard[] | undefined
}

/** A replica of the shard map, with what a plan needs of its content. */
export interface SurvivingMap
  extends SurvivingReplica, Pick<ShardMap, 'kinds' | 'sets' | 'reshards'> {
  readonly hosts: readonly NodeId[]
  readonly hasUsers: boolean
}

/** The replicas of one stopped host. */
export interface ClusterReport extends ReportHead, KvRecoveryState {
  readonly map?: SurvivingMap | undefined
  /** The stored groups that are named like the shards of topics and custom stores. */
  readonly setGroups?: readonly GroupId[] | undefined
  /** Its replicas of all other groups. Only the surviving map tells which of them belong to sets. */
  readonly partitions: Readonly<Record<GroupId, SurvivingReplica | undefined>>
}

/** @param map - `undefined` if the replica lacks entries */
export function reportMap(replica: SurvivingReplica, map: ShardMap | undefined): SurvivingMap {
  return {
    ...replica,
    hosts: Object.keys(map?.hosts ?? {}),
    hasUsers: map?.users !== undefined,
    kinds: map?.kinds,
    sets: map?.sets?.map((set) => ({ ...set, settings: undefined })),
    reshards: map?.reshards,
  }
}

/** Inspects all groups but the shard map and those in `known`, which the caller reports. */
export async function reportSets(
  groups: OfflineGroups,
  mapGroup: GroupId,
  known: readonly GroupId[],
): Promise<Pick<ClusterReport, 'partitions'> & { readonly setGroups: readonly GroupId[] }> {
  const skipped = new Set([mapGroup, ...known])
  const partitions = new Map<GroupId, SurvivingReplica>()
  for (const { id } of groups.storage.groups()) {
    if (skipped.has(id)) continue
    const replica = await groups.inspect(id).catch((error: unknown) => {
      // Such as the host record. Sets use the cluster's algorithm.
      if (!isQuorateError(error, 'STORAGE_ALGORITHM_MISMATCH')) throw error
      return undefined
    })
    if (replica !== undefined) partitions.set(id, replica)
  }
  return {
    partitions: Object.fromEntries(partitions),
    setGroups: [...partitions.keys()].filter((id) => id.replace(/s\d+-\d+$/, 'map') === mapGroup),
  }
}

/** Identifies JSON data. */
export function digestOf(value: unknown): string {
  return sha256(encodeUtf8(JSON.stringify(value))).slice(0, 32)
}

/** One line with a checksum: a plan from an edited report could delete the only current replica of a shard. */
export function encodeReports(reports: readonly ClusterReport[]): string {
  return JSON.stringify({ format: FORMAT, checksum: digestOf(reports), reports })
}

/**
 * Reads what {@link encodeReports} wrote.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function decodeReports<Report extends ClusterReport>(
  text: string,
  source: string,
): readonly Report[] {
  try {
    const { format, checksum, reports } = JSON.parse(text) as Record<string, unknown>
    if (format === FORMAT && Array.isArray(reports) && checksum === digestOf(reports))
      return reports as Report[]
  } catch {
    // Reported below, like JSON of another form.
  }
  throw new QuorateError(
    'INVALID_ARGUMENT',
    `${source} is incomplete, edited or not a recovery report; create it again on its host, with "quorate recover --report" or the function that returned it`,
  )
}
