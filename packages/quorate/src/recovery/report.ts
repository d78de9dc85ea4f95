// What a surviving host holds, as text that is carried to the other survivors. It contains no values or credentials,
// and no keys but the bounds of sorted ranges.
import { createHash } from 'node:crypto'
import type { Reshard } from '@quorate/cluster'
import type { GroupId, NodeId, ShardId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { HeldRange, KvRecoveryState, ShardMap } from '@quorate/kv'
import type { StoredPartition } from '@quorate/log'
import type { SurvivingReplica } from '@quorate/runtime'

const FORMAT = 'quorate-recovery-report-1'

/** The replicas of one stopped host. */
export interface SurvivorReport extends KvRecoveryState {
  readonly host: NodeId
  /** Equal on all hosts of a cluster, also on those that have no cluster id yet. */
  readonly layout: string
  /** The hosts in its address table. */
  readonly peers: readonly NodeId[]
  /** Whether the cluster has topics, on any host. */
  readonly hasTopics: boolean
  readonly shards: readonly (SurvivingReplica | null)[]
  /** The initial number of hash shards, if `shards` has more. */
  readonly initialShards?: number | undefined
  /** What each of `shards` holds, in a store of sorted ranges. */
  readonly ranges?: readonly (readonly HeldRange[])[] | undefined
  readonly map?:
    | (SurvivingReplica & {
        readonly hosts: readonly NodeId[]
        readonly hasUsers: boolean
        /** The old shards of the keys that a reshard or a recovery has deleted. */
        readonly deletedShards?: readonly ShardId[] | undefined
      } & Pick<ShardMap, 'kinds' | 'sets' | 'reshards'>)
    | undefined
  /** The reshards in its address table. They survive even if no replica of the map does. */
  readonly reshards?: readonly Reshard[] | undefined
  readonly catalog?:
    | (SurvivingReplica & { readonly partitions: readonly StoredPartition[] })
    | undefined
  /** The stored groups that are named like the shards of topics and custom stores. */
  readonly setGroups?: readonly GroupId[] | undefined
  /** Its replicas of all other groups. Only the surviving map tells which of them belong to sets. */
  readonly partitions: Readonly<Record<GroupId, SurvivingReplica | undefined>>
}

/** Identifies JSON data. */
export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 32)
}

/** One line with a checksum: a plan from an edited report could delete the only current replica of a shard. */
export function encodeReports(reports: readonly SurvivorReport[]): string {
  return JSON.stringify({ format: FORMAT, checksum: digestOf(reports), reports })
}

/**
 * Reads what {@link encodeReports} wrote.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function decodeReports(text: string, source: string): readonly SurvivorReport[] {
  try {
    const { format, checksum, reports } = JSON.parse(text) as Record<string, unknown>
    if (format === FORMAT && Array.isArray(reports) && checksum === digestOf(reports))
      return reports as SurvivorReport[]
  } catch {
    // Reported below, like JSON of another form.
  }
  throw new QuorateError(
    'INVALID_ARGUMENT',
    `${source} is incomplete, edited or not a recovery report; create it again with "quorate recover --report"`,
  )
}
