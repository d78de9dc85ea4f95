// The commands by which operators add, drain and remove hosts, whatever stores the cluster runs.
import type { CallOptions, NodeId } from '@quorate/core'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { ClientOperation, Verification, VerifyOptions } from './status.ts'

/** Options of an admin command that changes the cluster. */
export interface OrderOptions extends CallOptions {
  /**
   * Idempotency key: 1 to 64 characters of `A-Z a-z 0-9 _ -`.
   *
   * A retry with the same key takes effect once and gets the same response, as long as the command
   * is among the last 128.
   *
   * @defaultValue A random key per call, reused by automatic retries.
   */
  readonly operation?: string | undefined
}

/** Options of {@link HostAdmin.join}. */
export interface JoinOptions extends OrderOptions {
  /**
   * The address at which the other hosts reach the host, such as `ws://10.0.0.4:7001`.
   *
   * The host must be running. For a host of the cluster, the call changes its address.
   *
   * @defaultValue The address that every host was given with `setPeer`. Addresses in `peers` are not stored.
   */
  readonly address?: string | undefined
}

/** Options of {@link HostAdmin.reshard}. */
export interface ReshardOptions extends OrderOptions {
  /**
   * The name of a custom store with `perKey`.
   *
   * @defaultValue The keys of the key-value store are resharded.
   */
  readonly store?: string | undefined
  /** Has no effect. */
  readonly force?: boolean | undefined
}

/** Admin commands for hosts and replication, which apply to all shard sets. */
export interface HostAdmin {
  /**
   * Reads the shard map: the hosts, the replicas of each shard, and the moves in progress.
   *
   * @example
   * ```ts
   * const { hosts, paused } = await cluster.admin.placement()
   * ```
   */
  placement(options?: CallOptions): Promise<ShardMap>
  /**
   * Adds a host to the cluster, or lets a cordoned or drained host receive replicas again.
   *
   * First start the new host with the cluster's options, and with the initial members as its peers.
   * Then make the call on any one host. All hosts store the address, so they restart with unchanged
   * options.
   *
   * @throws `TIMEOUT` if the host does not respond at `address`. The host is not added.
   * @throws `NOT_SUPPORTED` if `address` is given while the leader of the shard map runs an earlier
   *   release.
   *
   * @example
   * ```ts
   * await cluster.admin.join('d', { address: 'ws://10.0.0.4:7001' })
   * ```
   */
  join(host: NodeId, options?: JoinOptions): Promise<void>
  /**
   * Keeps new replicas off a host.
   *
   * An unknown host is added as cordoned, and stays until {@link HostAdmin.leave} removes it.
   *
   * @example
   * ```ts
   * await cluster.admin.cordon('c')
   * ```
   */
  cordon(host: NodeId, options?: OrderOptions): Promise<void>
  /**
   * Starts moving all replicas off a host.
   *
   * The host is empty once the shard map places no replica on it. An unknown host is not added.
   *
   * @example
   * ```ts
   * await cluster.admin.drain('c')
   * ```
   */
  drain(host: NodeId, options?: OrderOptions): Promise<void>
  /**
   * Removes a drained host from the cluster.
   *
   * @throws `CONFLICT` if the host still has a replica of a shard or of the shard map, or a service
   *   needs the host.
   *
   * @example
   * ```ts
   * await cluster.admin.leave('c') // once the drain has finished
   * ```
   */
  leave(host: NodeId, options?: OrderOptions): Promise<void>
  /**
   * Sets the replication factor.
   *
   * The promise resolves once the shard map has recorded the factor. Shards then gain or lose
   * replicas in the background. The factor overrides the partitioner's `replicas`, so hosts restart
   * with unchanged options.
   *
   * @throws `INVALID_ARGUMENT` if `replicas` is not a positive integer below `limits.membersMax`.
   * @throws `CONFLICT` if fewer than `replicas` hosts are in service.
   *
   * @example
   * ```ts
   * await cluster.admin.setReplicas(5)
   * ```
   */
  setReplicas(replicas: number, options?: OrderOptions): Promise<void>
  /**
   * Changes the consensus algorithm of all groups while they keep serving.
   *
   * The promise resolves once the shard map has recorded the algorithm. Groups then change in the
   * background, and `consensus` in the status shows their progress. Call it with the previous
   * algorithm to reverse a change, even an unfinished one.
   *
   * Hosts of `openStore` and `quorate serve` can change between `'raft'` and `'paxos'`. With
   * `createKv` or `createCluster`, pass `switchable(raft(), paxos())` as `consensus`.
   *
   * @throws `NOT_SUPPORTED` if a host cannot run the algorithm, or is down before the first change to
   *   that algorithm. The message names the host, and nothing has changed.
   * @throws `INVALID_ARGUMENT` if `algorithm` is not a name.
   *
   * @example
   * ```ts
   * await cluster.admin.setConsensus('paxos')
   * console.log((await cluster.status()).consensus)
   * ```
   */
  setConsensus(algorithm: string, options?: OrderOptions): Promise<void>
  /**
   * Changes the number of shards of a store while it keeps serving.
   *
   * The promise resolves once the shard map has recorded the reshard. The data then moves in the
   * background, and the status shows its progress. Hosts restart with the old or the new `shards`.
   *
   * @param shards The new number of shards, from 1 to 4,096.
   * @throws `NOT_SUPPORTED` if the store has `initial` or a custom partitioner, or a host is down.
   * @throws `CONFLICT` if another reshard or a migration of the store is running.
   * @throws `NO_SPACE` if a host has no room for the copy that a step makes.
   * @throws `INVALID_ARGUMENT` if `shards` is out of range, or the store does not exist.
   *
   * @example
   * ```ts
   * await cluster.admin.reshard(64, { store: 'orders' })
   * const { sets } = await cluster.status()
   * console.log(sets.find(({ name }) => name === 'orders')?.reshard)
   * ```
   */
  reshard(shards: number, options?: ReshardOptions): Promise<void>
  /**
   * Pauses automatic moves, and a reshard after its current step. Moves in progress still complete.
   *
   * @example
   * ```ts
   * await cluster.admin.pause()
   * ```
   */
  pause(options?: OrderOptions): Promise<void>
  /**
   * Resumes automatic moves after {@link HostAdmin.pause}.
   *
   * @example
   * ```ts
   * await cluster.admin.resume()
   * ```
   */
  resume(options?: OrderOptions): Promise<void>
}

/** Admin commands for shard kinds and services. */
export interface SetAdmin {
  /**
   * Verifies the data of every shard kind and service.
   *
   * `timeoutMs` applies to each kind or service. Data that cannot be checked is reported as
   * `unknown`.
   *
   * @example
   * ```ts
   * const results = await cluster.admin.verify({ restore: false })
   * for (const { name, problems } of results) console.log(name, problems)
   * ```
   */
  verify(options?: VerifyOptions): Promise<readonly Verification[]>
  /**
   * Removes an unused shard kind or service, and permanently deletes the logs of its sets.
   *
   * Files that the kind or service manages itself are kept.
   *
   * @throws `CONFLICT` if a host runs the kind or service, or a host that has run it is down and
   *   not being drained.
   *
   * @example
   * ```ts
   * await cluster.admin.forget('store-seats')
   * ```
   */
  forget(name: string, options?: CallOptions): Promise<void>
  /**
   * Opens the data that an unfinished restore has closed, and stops that restore.
   *
   * What the restore has written stays, so the data may be incomplete. Repeat the restore instead,
   * if you can.
   *
   * @returns Whether a restore was unfinished.
   *
   * @example
   * ```ts
   * await cluster.admin.abandonRestore()
   * ```
   */
  abandonRestore(options?: CallOptions): Promise<boolean>
  /**
   * Shows an import, export, backup or restore in the status for five seconds.
   *
   * Repeat the call about once a second, and the status also has the remaining time. The `quorate` command does so by itself.
   *
   * @throws `INVALID_ARGUMENT` if a field of `operation` is invalid.
   *
   * @example
   * ```ts
   * await cluster.admin.reportProgress({ kind: 'import', subject: 'orders', step: 'writing', progress: 0.4 })
   * ```
   */
  reportProgress(operation: ClientOperation, options?: CallOptions): Promise<void>
}

/** The commands of `cluster.admin`. */
export interface ClusterAdmin extends HostAdmin, SetAdmin {}
