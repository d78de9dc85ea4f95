// The types of the shard map, which the placement code reads and the map's state machine changes.
import type { NodeId, ShardId } from '@quorate/core'
import type { Reshard } from './reshard.ts'

/**
 * Placement state of a host.
 *
 * An `active` host receives new replicas, a `cordoned` host only keeps its replicas, and the
 * replicas of a `draining` host move to other hosts.
 */
export type HostState = 'active' | 'cordoned' | 'draining'

/** A shard move in progress. */
export interface ShardMove {
  /** Move ID: the log index of the entry that planned the move. */
  readonly id: number
  /** The voters after the move. */
  readonly to: readonly NodeId[]
  /** Human-readable reason for the move. */
  readonly reason: string
  /** The host whose failure caused the move. The move is abandoned if the host returns in time. */
  readonly dead?: NodeId | undefined
}

/** The voters, key range and pending changes of one shard. */
export interface ShardPlacement {
  /** Shard version, which grows when the shard moves or its range changes. */
  readonly epoch: number
  /** The hosts whose replicas vote. */
  readonly voters: readonly NodeId[]
  /** The move in progress, if any. */
  readonly move?: ShardMove | undefined
  /** Key range, in a store of sorted ranges; absent if the shard has no range. */
  readonly range?: RangeJson | undefined
  /** Initial members of the shard's group, if a split created the shard. */
  readonly founders?: readonly NodeId[] | undefined
  /**
   * Initial members of a shard that was created at bootstrap.
   *
   * Present from the second shard version on. A stored map may lack them.
   */
  readonly firstVoters?: readonly NodeId[] | undefined
  /** Hosts that have given up a replica of the shard, and so never bootstrap its group. */
  readonly left?: readonly NodeId[] | undefined
  /** The outgoing range transfer in progress, if any. */
  readonly handover?: ShardHandover | undefined
  /** ID of the incoming range transfer, if any. */
  readonly receiving?: number | undefined
  /** ID of the range transfer whose keys the shard must still delete. */
  readonly forgetting?: number | undefined
}

/** A transfer of a key range to another shard: a split, or a merge if the whole range moves. */
export interface ShardHandover extends RangeJson {
  /** Transfer ID: the log index of the entry that planned the transfer. */
  readonly id: number
  /** The shard that receives the keys. */
  readonly to: ShardId
}

/** The replicated record of the cluster's hosts, and of each shard's voters and key range. */
export interface ShardMap {
  /** A number that grows with each change of the shard map. */
  readonly version: number
  /** The replication factor that the store was bootstrapped with. */
  readonly replicas?: number | undefined
  /** The replication factor that `setReplicas` has set. It overrides `replicas` and the options of all hosts. */
  readonly replicationFactor?: number | undefined
  /** The algorithm that `setConsensus` has chosen for all groups; absent if it was never changed. */
  readonly consensus?: string | undefined
  /** The shards, by number. */
  readonly shards: readonly ShardPlacement[]
  /** The hosts, in order of name. */
  readonly hosts: Readonly<Record<NodeId, HostState>>
  /** The zones that hosts have recorded. Present once any host has. */
  readonly zones?: Readonly<Record<NodeId, string>> | undefined
  /** Whether automatic moves are paused. */
  readonly paused: boolean
  /** Placement of the shard map's own group. */
  readonly map?: MapGroup | undefined
  /** Version of the store's user list, which is kept beside the map; absent without users. */
  readonly users?: number | undefined
  /** The version with which all users were removed. */
  readonly usersRemoved?: number | undefined
  /** The kinds and services that hosts have registered. Present once any was. */
  readonly kinds?: readonly RecordedKind[] | undefined
  /** The sets of shards besides the store's own, in order of id. */
  readonly sets?: readonly PlacedSet[] | undefined
  /** The past and running reshards, oldest first; absent if there has been none. */
  readonly reshards?: readonly Reshard[] | undefined
}

/** A set of shards in the shard map. */
export interface PlacedSet {
  /** Set ID: the log index of the entry that created the set. */
  readonly id: number
  /** The name of its kind. */
  readonly kind: string
  /** Set name, unique among the kind's sets that are not deleted. Only the old and new sets of a reshard share one. */
  readonly name: string
  /** Replication factor; `undefined` if the set follows the cluster's factor. */
  readonly replicas?: number | undefined
  /** JSON settings whose meaning the kind defines. */
  readonly settings?: unknown
  /** Template of the set's group IDs, with `{shard}` for the shard number. */
  readonly group: string
  /** Whether the groups existed before the set was created, and must never be bootstrapped. */
  readonly isAdopted?: boolean | undefined
  /** The shards, by number. */
  readonly shards: readonly ShardPlacement[]
  /** Present once the set is deleted: the hosts that may still have its data. */
  readonly deletedFrom?: readonly NodeId[] | undefined
}

/** A kind of set or a service in the shard map. */
export interface RecordedKind {
  /** The name of the kind or service. */
  readonly name: string
  /** Whether this is a service, which places its own data. */
  readonly isService?: boolean | undefined
  /** JSON settings whose meaning the kind defines. */
  readonly settings?: unknown
  /** The hosts that have registered it. */
  readonly hosts: readonly KindHost[]
}

/** The registration of a kind on one host. */
export interface KindHost {
  /** The name of the host. */
  readonly id: NodeId
  /** ID of the host's current disk. */
  readonly disk: string
  /**
   * Lowest set ID whose groups this disk may bootstrap.
   *
   * An earlier disk may have voted in sets with lower IDs.
   */
  readonly since: number
}

/** The consensus group that replicates the shard map. */
export interface MapGroup {
  /** The voters of the shard map. */
  readonly hosts: readonly NodeId[]
  /** The move in progress, if any. */
  readonly move?: MapMove | undefined
}

/** A change of the hosts that hold the map. */
export interface MapMove {
  /** Move ID: the log index of the entry that planned the move. */
  readonly id: number
  /** The voters after the move. */
  readonly to: readonly NodeId[]
  /** Human-readable reason for the move. */
  readonly reason: string
  /** The host whose failure caused the move. The move is abandoned if the host returns in time. */
  readonly dead?: NodeId | undefined
}

/** A key range in JSON, with hexadecimal bounds. */
export interface RangeJson {
  /** Start key, inclusive; empty for the first range. */
  readonly start: string
  /** End key, exclusive; absent for the last range. */
  readonly end?: string | undefined
}

/** Whether something is a range in JSON. */
export function isRangeJson(value: unknown): value is RangeJson {
  if (typeof value !== 'object' || value === null) return false
  const { start, end } = value as Partial<RangeJson>
  const isHex = (digits: unknown): digits is string =>
    typeof digits === 'string' && digits.length <= 8_192 && /^([0-9a-f]{2})*$/.test(digits)
  return isHex(start) && (end === undefined || (isHex(end) && end > start))
}

/** Whether a value can name a zone. Every non-empty Kubernetes label value can. */
export function isZone(value: unknown): value is string {
  return typeof value === 'string' && /^[\w.-]{1,64}$/.test(value)
}

/** Whether a value can name a consensus algorithm. */
export function isAlgorithmName(value: unknown): value is string {
  return typeof value === 'string' && value.length >= 1 && value.length <= 64
}
