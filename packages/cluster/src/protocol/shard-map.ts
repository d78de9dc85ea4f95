// The types of the shard map, which the placement code reads and the map's state machine changes.
import type { NodeId, ShardId } from '@quorate/core'

/** What a host is to the placement: `active` may get replicas, `cordoned` keeps its own, `draining` loses them. */
export type HostState = 'active' | 'cordoned' | 'draining'

/** A current move of one shard. */
export interface ShardMove {
  /** Names the move: the index of the entry that planned it. */
  readonly id: number
  /** The voters that the shard is to have. */
  readonly to: readonly NodeId[]
  /** Why, in words. */
  readonly reason: string
  /** The host whose failure caused it; the move is abandoned if that host returns in time. */
  readonly dead?: NodeId | undefined
}

/** Where one shard is. */
export interface ShardPlacement {
  /** Grows with each completed move. */
  readonly epoch: number
  /** The hosts whose replicas vote. */
  readonly voters: readonly NodeId[]
  /** What is being changed about it. */
  readonly move?: ShardMove | undefined
  /** The keys in it, in a store of sorted ranges; absent where it has none. */
  readonly range?: RangeJson | undefined
  /** The founding members of its group, if the shard was created by a split. */
  readonly founders?: readonly NodeId[] | undefined
  /** The same for a shard that the store began with, from its second epoch on; earlier releases do not record them. */
  readonly firstVoters?: readonly NodeId[] | undefined
  /** Hosts that have given their replica of it up at some time, and so never found its group. */
  readonly left?: readonly NodeId[] | undefined
  /** Keys on their way from it to another shard. */
  readonly handover?: ShardHandover | undefined
  /** The range transfer by which it gets keys. */
  readonly receiving?: number | undefined
  /** The range transfer whose keys it still has to delete. */
  readonly forgetting?: number | undefined
}

/** Keys on their way from one shard to another: a split, or a merge where they are all that it has. */
export interface ShardHandover extends RangeJson {
  /** Names the range transfer: the index of the entry that planned it. */
  readonly id: number
  /** The shard that gets them. */
  readonly to: ShardId
}

/** Where everything is. */
export interface ShardMap {
  /** Grows with each change. */
  readonly version: number
  /** The replication factor that the store was bootstrapped with. */
  readonly replicas?: number | undefined
  /** The replication factor that `setReplicas` has set. It overrides `replicas` and the options of all hosts. */
  readonly replicationFactor?: number | undefined
  /** The shards, by number. */
  readonly shards: readonly ShardPlacement[]
  /** The hosts, in order of name. */
  readonly hosts: Readonly<Record<NodeId, HostState>>
  /** The zones that hosts have recorded. Present once any host has, which needs the feature `zones`. */
  readonly zones?: Readonly<Record<NodeId, string>> | undefined
  /** Whether no moves are planned by themselves. */
  readonly paused: boolean
  /** Where the map itself is. */
  readonly map?: MapGroup | undefined
  /** The version of the users of the store, which are kept beside the map; absent: there are none. */
  readonly users?: number | undefined
  /** The version with which all users were removed. */
  readonly usersRemoved?: number | undefined
  /** The kinds and services that hosts have registered. Present once any was, which needs the feature `sets`. */
  readonly kinds?: readonly RecordedKind[] | undefined
  /** The sets of shards besides the store's own, in order of id. */
  readonly sets?: readonly PlacedSet[] | undefined
}

/** A set of shards in the shard map. */
export interface PlacedSet {
  /** The index of the entry that created it. */
  readonly id: number
  /** The name of its kind. */
  readonly kind: string
  /** Unique among the sets of its kind that are not deleted. */
  readonly name: string
  /** Its own replication factor. */
  readonly replicas?: number | undefined
  /** JSON data of the kind. */
  readonly settings?: unknown
  /** The name of its groups, with `{shard}` for the shard's number. */
  readonly group: string
  /** Whether its groups existed before the map named them, so that no host must bootstrap one. */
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
  /** Whether it places its data itself. */
  readonly isService?: boolean | undefined
  /** JSON data of the kind. */
  readonly settings?: unknown
  /** The hosts that have registered it. */
  readonly hosts: readonly KindHost[]
}

/** The registration of a kind on one host. */
export interface KindHost {
  /** The name of the host. */
  readonly id: NodeId
  /** Identifies its current disk. */
  readonly disk: string
  /** An earlier disk may have voted in the sets with lower ids, so this disk must not bootstrap their groups. */
  readonly since: number
}

/** Where the map is. */
export interface MapGroup {
  /** The voters of its group. */
  readonly hosts: readonly NodeId[]
  /** What is being changed about them. */
  readonly move?: MapMove | undefined
}

/** A change of the hosts that hold the map. */
export interface MapMove {
  /** Names it: the index of the entry that planned it. */
  readonly id: number
  /** The voters that the group is to have. */
  readonly to: readonly NodeId[]
  /** Why, in words. */
  readonly reason: string
  /** The host whose failure caused it; it is abandoned if that host returns in time. */
  readonly dead?: NodeId | undefined
}

/** A range in JSON: its bounds in hexadecimal digits. */
export interface RangeJson {
  /** The first key; empty: from the beginning. */
  readonly start: string
  /** The first key after it; absent: there is none. */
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
