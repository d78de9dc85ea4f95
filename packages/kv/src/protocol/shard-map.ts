// The types of the shard map, which the placement code reads and the map's state machine changes.
import type { NodeId, ShardId } from '@quorate/core'
import type { RangeJson } from '../machine/key-range.ts'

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
  /** Whether no moves are planned by themselves. */
  readonly paused: boolean
  /** Where the map itself is. */
  readonly map?: MapGroup | undefined
  /** The version of the users of the store, which are kept beside the map; absent: there are none. */
  readonly users?: number | undefined
  /** The version with which all users were removed. */
  readonly usersRemoved?: number | undefined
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

/**
 * The earlier name of {@link ShardMap}.
 *
 * @deprecated Use `ShardMap`.
 */
export type Placement = ShardMap

/**
 * The earlier name of {@link MapGroup}.
 *
 * @deprecated Use `MapGroup`.
 */
export type MapPlacement = MapGroup
