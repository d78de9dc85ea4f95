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
  /**
   * Placement state of a host.
   *
   * An `active` host receives new replicas, a `cordoned` host only keeps its replicas, and the
   * replicas of a `draining` host move to other hosts.
   */
  readonly state: 'active' | 'cordoned' | 'draining'
  /** Zone path, outermost first; empty if the host has no zone. */
  readonly zones: readonly string[]
  /** Whether the host has been unreachable for `suspectAfterMs`. */
  readonly isSuspect: boolean
  /** Whether the host has been unreachable for `replaceAfterMs`, and should be replaced. */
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
  /** This host's rate limit for moves; absent if there is no limit. */
  readonly moveBytesPerSecond?: number | undefined
}

/**
 * A service that places its own data outside consensus, such as a blob store.
 *
 * Each method reports on the whole cluster.
 */
export interface ClusterService {
  /** Name, unique among kinds and services: 1 to 64 characters of `A-Z a-z 0-9 _ -`. */
  readonly name: string
  /**
   * Reports the redundancy of the service's data.
   *
   * Should respond within a second, and must not request the cluster's status.
   */
  status(options: CallOptions): Promise<ServiceHealth>
  /** Returns why a host must not leave yet, with the remedy, or `undefined` if it may leave. */
  leaveObjection(host: NodeId, options: CallOptions): Promise<string | undefined>
  /** Returns the cause and remedy if this host finds that pending items are not being copied. */
  stuck?(): string | undefined
  /** Verifies the service's data, for `cluster.admin.verify`. */
  verify?(options: VerifyOptions): Promise<VerifyResult>
}

/**
 * A host's interface to cluster membership, shard placement and administration.
 *
 * Use `kv.cluster` of a managed store, or the result of `createCluster`.
 *
 * @example
 * ```ts
 * for (const { id, state } of cluster.view().hosts) console.log(id, state)
 * ```
 */
export interface Cluster {
  /** The name of the cluster's store, which prefixes its groups. */
  readonly name: string
  /** The local host. */
  readonly host: Host
  /** Admin commands, such as adding, draining and removing hosts. */
  readonly admin: ClusterAdmin
  /**
   * Returns the local copy of the membership, without contacting other hosts.
   *
   * @example
   * ```ts
   * const suspects = cluster.view().hosts.filter((member) => member.isSuspect)
   * ```
   */
  view(): ClusterView
  /**
   * Reads the shard map from a quorum, and updates the local view and sets.
   *
   * @example
   * ```ts
   * const { hosts, replicas } = await cluster.refresh()
   * ```
   */
  refresh(options?: CallOptions): Promise<ClusterView>
  /**
   * Calls `listener` after this host's copy of the shard map has changed.
   *
   * @returns A function that removes the listener.
   *
   * @example
   * ```ts
   * const stop = cluster.onChange(() => console.log(cluster.view().version))
   * ```
   */
  onChange(listener: () => void): Unsubscribe
  /**
   * Returns the time that a majority of the hosts agree on.
   *
   * @returns Milliseconds since 1970, or `undefined` while the hosts do not agree.
   *
   * @example
   * ```ts
   * const now = cluster.timeMs()
   * if (now !== undefined) console.log(new Date(now))
   * ```
   */
  timeMs(): number | undefined
  /**
   * Returns whether this host has all of its data in service, by the rule of `/readyz?strict`.
   *
   * Every replica of keys, the shard map, topics and custom stores must vote, and have a leader and
   * a quorum. Migrations and blob copies must be complete, and the host must not be stalled.
   *
   * In a rolling restart, wait for `true` before restarting the next host.
   *
   * @example
   * ```ts
   * const isReady = cluster.hasCaughtUp()
   * ```
   */
  hasCaughtUp(): boolean
  /**
   * Registers a shard kind on this host, and opens its replicas in the background.
   *
   * @throws `CONFLICT` if the name is already registered on this host.
   * @throws `INVALID_ARGUMENT` if the name is invalid.
   * @throws `CLOSED` if the cluster is closed.
   *
   * @example
   * ```ts
   * import type { Cluster } from '@quorate/cluster'
   * import type { StateMachine } from '@quorate/core'
   *
   * declare const cluster: Cluster
   * declare function newMachine(): StateMachine
   *
   * const queues = cluster.register({
   *   name: 'queues',
   *   async open({ createReplica }) {
   *     const replica = await createReplica({ stateMachine: newMachine() })
   *     const answer = (command: Uint8Array, timeoutMs: number) =>
   *       replica.propose(command, { timeoutMs })
   *     return { replica, answer }
   *   },
   * })
   * ```
   */
  register<Open extends OpenShard>(kind: ShardKind<Open>): KindHandle<Open>
  /**
   * Registers a service that places its own data.
   *
   * The shard map records the service, so no host can leave while the service runs nowhere. The
   * errors are those of {@link Cluster.register}.
   *
   * @returns A function that unregisters the service on this host.
   *
   * @example
   * ```ts
   * import type { Cluster, ClusterService } from '@quorate/cluster'
   *
   * declare const cluster: Cluster, thumbnails: ClusterService
   *
   * const unregister = cluster.registerService(thumbnails)
   * ```
   */
  registerService(service: ClusterService): Unsubscribe
  /**
   * Collects the redundancy of all sets and services from the hosts that respond.
   *
   * @example
   * ```ts
   * const { sets } = await cluster.status()
   * for (const set of sets) console.log(set.name, set.underReplicated)
   * ```
   */
  status(options?: CallOptions): Promise<ClusterStatus>
}
