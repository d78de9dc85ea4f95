// The dependencies that the parts of the reconciler share.
import type { NodeId, Replica, ShardId } from '@quorate/core'
import type { ShardMap } from '../../protocol/shard-map.ts'
import type { Store } from '../../replica/store.ts'
import type { HostMark } from '../host-mark.ts'
import type { Loss } from '../loss.ts'
import type { ShardMapMachine } from '../map/shard-map-machine.ts'

/** This host's replica of the shard map. */
export interface LocalMap {
  readonly replica: Replica
  readonly machine: ShardMapMachine
  /** Knows the lost hosts, while this replica leads. */
  readonly rebalancer?: { readonly lostHosts: ReadonlySet<NodeId> } | undefined
}

/** What a reconciler works with. */
export interface ReconcilerContext {
  readonly store: Store
  /** The hosts of the group that held the map at first, or when this host left it. */
  readonly mapHosts: readonly NodeId[]
  /** Hosts that may know more, besides those of a new store. */
  readonly known: readonly NodeId[]
  /**
   * Whether this host creates the map's group. Otherwise its replica of the map may be outdated,
   * and a shard that seems to be new may have been here, moved away and been removed.
   */
  readonly isFresh: boolean
  /** Whether, after a repair, only a quorum knows which shards are still here and whether clients have to sign in. */
  readonly waitsForMap: boolean
  /** What this host may have had before it lost its data. */
  readonly loss: Loss
  /** The placement of a new store. */
  readonly initial: ShardMap
  /** The record that the store has users. */
  readonly usersMark: HostMark
  /** This host's replica of the map's group, where it has one now. */
  map(): LocalMap | undefined
  /** Starts a replica of the map's group, which joins it, or ends and drops the one that there is. */
  holdMap(hold: boolean): Promise<void>
  /** Drops what a crash has left of a map that others hold by now. */
  dropMap(): Promise<void>
  /** How often the map is looked at where nothing else calls for it, in milliseconds. */
  readonly intervalMs: number
  /** Starts a replica: with its first members, or to join a group that exists. `isSplitOff`: a split made the shard. */
  startReplica(shard: ShardId, members?: readonly NodeId[], isSplitOff?: boolean): Promise<void>
  /** Starts a stored replica of which no map is known. */
  reopenReplica(shard: ShardId): Promise<void>
  /** Deletes the log and the state of a replica. */
  dropReplica(shard: ShardId): Promise<void>
}
