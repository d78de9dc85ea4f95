// A host's view of its cluster, on which stores register their kinds of shards and their services.
import type { CallOptions, NodeId, Unsubscribe } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { ClusterAdmin } from './admin.ts'
import type { KindHandle, OpenShard, ShardKind } from './sets.ts'
import type { ClusterStatus, ServiceHealth, VerifyOptions, VerifyResult } from './status.ts'

/** A host of the cluster, as this host sees it. */
export interface ClusterMember {
  /** The name of the host. */
  readonly id: NodeId
  /** `active` hosts get new data, `cordoned` hosts keep theirs, `draining` hosts lose theirs. */
  readonly state: 'active' | 'cordoned' | 'draining'
  /** Its zones, outermost first; empty if it has none. */
  readonly zones: readonly string[]
  /** Whether it has been unreachable for `suspectAfterMs`. */
  readonly isSuspect: boolean
  /** Whether it has been unreachable for `replaceAfterMs`, so that its data should be replaced. */
  readonly isDead: boolean
}

/** This host's copy of the membership. */
export interface ClusterView {
  /** The version of the shard map. */
  readonly version: number
  /** Whether a quorum has confirmed the map since this host started. Until then the view may come from the options. */
  readonly isConfirmed: boolean
  /** The hosts, in order of name. */
  readonly hosts: readonly ClusterMember[]
  /** The replication factor. */
  readonly replicas: number
  /** Whether automatic moves are paused. */
  readonly paused: boolean
  /** The option of that name on this host; absent if moves have no rate limit. */
  readonly moveBytesPerSecond?: number | undefined
}

/** A service that places its data itself, outside consensus. Each method answers for the whole cluster. */
export interface ClusterService {
  /** 1 to 64 of `A-Z a-z 0-9 _ -`; unique among kinds and services. */
  readonly name: string
  /** Its redundancy. Should respond within a second, and must not ask for the status of the cluster. */
  status(options: CallOptions): Promise<ServiceHealth>
  /** Why a host must not leave yet, with the remedy; `undefined` if no data depends on it. */
  leaveObjection(host: NodeId, options: CallOptions): Promise<string | undefined>
  /** The cause and remedy, if this host has found that its pending items are not being copied. */
  stuck?(): string | undefined
  /** Checks its data. */
  verify?(options: VerifyOptions): Promise<VerifyResult>
}

/** One host's part of a cluster: `kv.cluster` of a managed store, or the result of `createCluster`. */
export interface Cluster {
  /** The name of the cluster's store, which prefixes its groups. */
  readonly name: string
  /** The host that it runs on. */
  readonly host: Host
  /** Hosts and redundancy, for operators. */
  readonly admin: ClusterAdmin
  /** The membership, without a request to other hosts. */
  view(): ClusterView
  /** Reads the shard map from a quorum. Views and sets are at least as new afterwards. */
  refresh(options?: CallOptions): Promise<ClusterView>
  /** Calls `listener` after this host's copy of the shard map has changed. */
  onChange(listener: () => void): Unsubscribe
  /** The time that a majority of the hosts agree on, in milliseconds since 1970; `undefined` while there is none. */
  timeMs(): number | undefined
  /** Whether every replica of a set that belongs on this host runs, votes and has a leader. Wait for it in a rolling restart. */
  hasCaughtUp(): boolean
  /** Whether all hosts are known to run a release that has sets and services. */
  supportsSets(): boolean
  /**
   * Runs a kind of set on this host. Its replicas open in the background.
   *
   * @throws QuorateError `CONFLICT` if the name is registered here, `INVALID_ARGUMENT`, `CLOSED`
   */
  register<Open extends OpenShard>(kind: ShardKind<Open>): KindHandle<Open>
  /**
   * Runs a service on this host, until the returned function is called. The shard map records the service, so no host can
   * leave while the service runs nowhere. Throws like {@link Cluster.register}.
   */
  registerService(service: ClusterService): Unsubscribe
  /** The redundancy of all sets and services, from the hosts that respond. */
  status(options?: CallOptions): Promise<ClusterStatus>
}
