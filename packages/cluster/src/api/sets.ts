// The contract between the cluster and a kind of store: the cluster decides where replicas run, the kind opens them.
import type {
  AbortOptions,
  CallOptions,
  GroupId,
  MaybePromise,
  NodeId,
  Replica,
  ShardId,
} from '@quorate/core'
import type { ReplicaOptions } from '@quorate/runtime'
import type { VerifyOptions, VerifyResult } from './status.ts'

/** A named set of shards, such as a topic. Each shard is one consensus group. */
export interface ShardSet {
  /** Set ID, which is unique in the cluster and never reused. */
  readonly id: number
  /** The name of its {@link ShardKind}. */
  readonly kind: string
  /** Set name, unique within its kind. */
  readonly name: string
  /** The number of shards, fixed for the life of the set. */
  readonly shards: number
  /** Replication factor; `undefined` if the set follows the cluster's factor. */
  readonly replicas?: number | undefined
  /** JSON settings whose meaning the kind defines. */
  readonly settings?: unknown
}

/** Describes a set to create. */
export interface SetOptions {
  /** Set name: 1 to 255 characters, without control characters. */
  readonly name: string
  /** The number of shards. All sets of a cluster together have at most 8,192. */
  readonly shards: number
  /**
   * Replication factor of the set.
   *
   * With fewer hosts, shards start with fewer replicas and gain replicas as hosts join.
   *
   * @defaultValue The cluster's replication factor.
   */
  readonly replicas?: number | undefined
  /** JSON settings whose meaning the kind defines, at most 1,024 bytes. */
  readonly settings?: unknown
  /**
   * Template for consensus group IDs, with `{set}` for the set ID and `{shard}` for the shard.
   *
   * Without `{set}`, the group IDs must never be used for another set, even after this set is
   * deleted.
   *
   * @defaultValue `'CLUSTER-s{set}-{shard}'`
   */
  readonly group?: string | undefined
  /** The voters of each shard, if the groups exist already. Adopted groups are never bootstrapped. */
  readonly adopt?: readonly (readonly NodeId[])[] | undefined
}

/** Tells a kind which replica to open or drop. */
export interface SetShard {
  /** The set, as of the time when this object was made. */
  readonly set: ShardSet
  /** The number of the shard, from 0. */
  readonly shard: ShardId
  /** ID of the shard's consensus group. */
  readonly group: GroupId
}

/** A shard that is being opened on this host. */
export interface OpeningShard extends SetShard {
  /** Starts the replica. The cluster decides whether it bootstraps the group or joins it. A `consensus` must be the cluster's algorithm. */
  createReplica(
    options: Omit<ReplicaOptions, 'group' | 'members' | 'isNew' | 'consensus'> &
      Partial<Pick<ReplicaOptions, 'consensus'>>,
  ): Promise<Replica>
}

/** This host's replica of a shard. */
export interface OpenShard {
  /** The replica; the cluster closes it. */
  readonly replica: Replica
  /**
   * Returns the size of the state in bytes, for status and the rate limit of moves.
   *
   * @defaultValue `0`
   */
  bytes?(): number
  /**
   * Whether a rolling restart may continue with the next host, for `Cluster.hasCaughtUp`.
   *
   * @defaultValue `true`
   */
  hasCaughtUp?(): boolean
  /** Handles a request of {@link KindHandle.call}. Throwing `NOT_LEADER`, as `propose` does, redirects the request. */
  answer?(request: Uint8Array, timeoutMs: number): MaybePromise<Uint8Array>
  /** Releases other resources, after the replica is closed. */
  close?(): Promise<void>
}

/** A kind of store whose shards the cluster places. Register it on every host that should hold them. */
export interface ShardKind<Open extends OpenShard = OpenShard> {
  /** Name, unique among kinds and services: 1 to 64 characters of `A-Z a-z 0-9 _ -`. */
  readonly name: string
  /**
   * Opens this host's replica of a shard.
   *
   * A failed call is retried, and must release what it opened.
   */
  open(shard: OpeningShard): Promise<Open>
  /**
   * Deletes the state that a shard keeps outside its log.
   *
   * Called after the log is deleted, and before a shard without a log is opened. Must succeed if
   * there is nothing to delete.
   */
  drop?(shard: SetShard): Promise<void>
  /** Checks all sets of the kind, on all hosts. Called on one host. */
  verify?(options: VerifyOptions): Promise<VerifyResult>
}

/** The hosts and leader of a shard, as last known to this host. */
export interface ShardLocation {
  /** The voters in the shard map. */
  readonly voters: readonly NodeId[]
  /** The voters, and the hosts that the shard is moving to. */
  readonly hosts: readonly NodeId[]
  /** The last known leader. */
  readonly leader: NodeId | undefined
}

/** Options of a request to a shard. */
export interface ShardCallOptions extends CallOptions {
  /**
   * Whether the request changes state, so that a timeout is reported as `OUTCOME_UNKNOWN`.
   *
   * @defaultValue `false`
   */
  readonly write?: boolean | undefined
  /**
   * Whether a request that may have run fails with `OUTCOME_UNKNOWN` instead of being retried.
   *
   * @defaultValue `false`
   */
  readonly once?: boolean | undefined
  /** Sends the request once to the given host's replica, instead of to the leader with retries. */
  readonly host?: NodeId | undefined
}

/** Options of a change of settings. */
export interface SettingsOptions extends CallOptions {
  /** Rejects the change with `CONFLICT` unless the current settings have the same JSON; `null` stands for none. */
  readonly expected?: unknown
}

/**
 * Creates, calls and deletes the sets of a registered shard kind.
 *
 * The `set` parameter of a method is a set ID, except in `create`.
 */
export interface KindHandle<Open extends OpenShard = OpenShard> {
  /** The sets in this host's copy of the shard map. `Cluster.refresh` makes the copy current. */
  sets(): readonly ShardSet[]
  /**
   * Creates a set, or returns the existing set of that name even if its options differ.
   *
   * @throws `NOT_SUPPORTED` if a host runs a release without sets.
   * @throws `UNAVAILABLE` if too few hosts register the kind within the timeout.
   * @throws `LIMIT_EXCEEDED` if the set exceeds a limit, such as 8,192 shards in all sets.
   * @throws `INVALID_ARGUMENT` if the set's options are invalid.
   * @throws `CONFLICT` if the group IDs are in use.
   *
   * @example
   * ```ts
   * import type { KindHandle } from '@quorate/cluster'
   *
   * declare const queues: KindHandle
   *
   * const mail = await queues.create({ name: 'mail', shards: 8 })
   * ```
   */
  create(set: SetOptions, options?: CallOptions): Promise<ShardSet>
  /**
   * Replaces the settings of a set.
   *
   * @throws `CONFLICT` if the set does not exist, or its settings differ from `expected`.
   *
   * @example
   * ```ts
   * import type { KindHandle, ShardSet } from '@quorate/cluster'
   *
   * declare const queues: KindHandle, mail: ShardSet
   *
   * const expected = mail.settings ?? null
   * await queues.update(mail.id, { attempts: 5 }, { expected })
   * ```
   */
  update(set: number, settings: unknown, options?: SettingsOptions): Promise<void>
  /** The settings of the kind itself, in this host's copy of the shard map. */
  settings(): unknown
  /**
   * Replaces the settings of the kind: JSON data of at most 1,024 bytes.
   *
   * @throws `CONFLICT` if the current settings differ from `expected`.
   */
  configure(settings: unknown, options?: SettingsOptions): Promise<void>
  /** Deletes a set, if it exists. Hosts delete its data in the background, or when they return. */
  delete(set: number, options?: CallOptions): Promise<void>
  /** Returns the hosts and leader of a shard, or `undefined` if this host does not know it. */
  locate(set: number, shard: ShardId): ShardLocation | undefined
  /** This host's running replica of a shard. */
  local(set: number, shard: ShardId): Open | undefined
  /** All running replicas of the kind on this host. */
  locals(): readonly Open[]
  /**
   * Sends a request to {@link OpenShard.answer} on a shard's leader.
   *
   * The request is retried, so it must be idempotent unless `once` or `host` is set.
   *
   * @example
   * ```ts
   * import type { KindHandle, ShardSet } from '@quorate/cluster'
   *
   * declare const queues: KindHandle, mail: ShardSet
   *
   * const command = new TextEncoder().encode('pop')
   * const response = await queues.call(mail.id, 0, command, { once: true })
   * ```
   */
  call(
    set: number,
    shard: ShardId,
    request: Uint8Array,
    options?: ShardCallOptions,
  ): Promise<Uint8Array>
  /** Closes this host's replica and opens it again with its data, for example after a full disk has stopped it. */
  reopen(set: number, shard: ShardId): Promise<void>
  /**
   * Replaces this host's corrupt replica with a copy from its peers.
   *
   * A running replica gives up leadership and keeps its vote. A stopped replica is deleted only
   * after the other replicas have confirmed a quorum without it; otherwise the call rejects.
   */
  refetch(set: number, shard: ShardId, options?: CallOptions): Promise<void>
  /** Closes the replicas and unregisters the kind on this host. The sets and their data stay. */
  close(options?: AbortOptions): Promise<void>
}
