// The dependencies that the parts of the reconciler share.
import type { ConsensusFactory, NodeId, Replica, ShardId } from '@quorate/core'
import type { JobReport } from '../hosts/administration.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import type { MapMachine } from '../map/map-machine.ts'
import type { PlacementRequest, ReshardCheck, ShardWeights } from '../protocol/admin.ts'
import type { HostZones } from '../plan/zones.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import type { Loss } from './loss.ts'

/** This host's replica of the shard map. */
export interface LocalMap {
  readonly replica: Replica
  readonly machine: MapMachine
  /** Knows the lost hosts, the jobs and the sizes of shards, while this replica leads. */
  readonly rebalancer?:
    | {
        readonly lostHosts: ReadonlySet<NodeId>
        fits?(host: NodeId, bytes: number): boolean
        /** Rejects with `NO_SPACE` unless the hosts have room for a reshard of a planned map. */
        checkSpace?(map: ShardMap, reshard: Reshard): Promise<void>
        readonly weights?: ShardWeights | undefined
        readonly jobs?: Pick<JobReport, 'copied' | 'stuck'>
      }
    | undefined
}

/** What a reconciler works with. */
export interface ReconcilerContext {
  readonly store: PlacedStore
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
  /** Guards and records the addition of hosts. */
  readonly growth?: Pick<HostIdentity, 'checkGrowth' | 'recordGrowth'> | undefined
  /** The placement of a new store. */
  readonly initial: ShardMap
  /** The kinds, services and replicas of sets on this host. */
  readonly sets: LocalSets
  /** The algorithm of the cluster's groups. */
  readonly consensus: ConsensusFactory
  /** Every algorithm that the cluster has used; `undefined` until its first change. */
  usedAlgorithms(): readonly string[] | undefined
  recordAlgorithm(name: string): void
  /** Whether a connected host runs a store of this name that is not part of this cluster. */
  isSeparate(host: NodeId, timeoutMs: number): Promise<boolean>
  /** Changes whenever this host may have lost votes. */
  readonly disk: string
  /** The zone to record for this host. */
  readonly zone?: string | undefined
  /** The zones of all hosts according to the options. */
  readonly zones?: HostZones | undefined
  /** The zone that this host prefers for leaders. */
  readonly leaderZone?: string | undefined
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
  /** Deletes the log and the state of a replica. */
  dropReplica(shard: ShardId): Promise<void>
}

/** What a store adds to the reconciler: its routes, its users, its quota and its own requests. */
export interface ReconcilerHooks {
  /** A committed map is in use. */
  installed(placement: ShardMap): void
  /** A quorum has confirmed a map, in a read that began at `askedMs`. */
  confirmed?(placement: ShardMap, askedMs: number): void
  /** A background read of the map has failed. `others`: the hosts that may know routes. */
  unavailable?(others: readonly NodeId[]): void
  /** Called at every interval; returns whether the map must be read from a quorum. */
  poll?(): boolean
  /** Whether the store's routes show that a newer map may exist. */
  isMapStale?(): boolean
  /** Called before one of its own shards gets a new replica here. */
  beforeCreate?(): Promise<void>
  /** Throws if one of its own shards must not move here. */
  checkRoom?(shard: ShardId, timeoutMs: number): Promise<void>
  /** The incoming shards that do not fit here, and whether this host is full. */
  room?(): { readonly refused: readonly ShardId[]; readonly isFull: boolean }
  /** Proposes the command of an operator to the map. */
  propose(
    request: PlacementRequest & { readonly op: 'change' },
    timeoutMs: number,
  ): Promise<Uint8Array>
  /** Whether a parsed request is one that the store adds. */
  readonly isStoreRequest?: (value: object) => boolean
  /** Answers those requests, and the requests to the leaders of its own shards. */
  answer(request: PlacementRequest, timeoutMs: number): Promise<Uint8Array>
  /** Whether the store's own shards can be resharded. */
  reshardCheck?(): ReshardCheck
}
