// The contract between the cluster and a kind of store: the cluster decides where replicas run, the kind opens them.
import type { CallOptions, GroupId, MaybePromise, NodeId, Replica, ShardId } from '@quorate/core'
import type { ReplicaOptions } from '@quorate/runtime'
import type { VerifyOptions, VerifyResult } from './status.ts'

/** A named set of shards, such as a topic. Each shard is one consensus group. */
export interface ShardSet {
  /** Unique in the cluster, and never reused. */
  readonly id: number
  /** The name of its {@link ShardKind}. */
  readonly kind: string
  /** Unique within its kind. */
  readonly name: string
  /** The number of shards, fixed for the life of the set. */
  readonly shards: number
  /** Its own replication factor; `undefined` if it follows the cluster's. */
  readonly replicas?: number | undefined
  /** JSON data of the kind. */
  readonly settings?: unknown
}

/** Describes a set to create. */
export interface SetOptions {
  /** 1 to 255 characters, without control characters. */
  readonly name: string
  /** The number of shards. All sets of a cluster together have at most 8,192. */
  readonly shards: number
  /** With fewer hosts, shards start with fewer replicas and grow as hosts join. Default: the cluster's replication factor. */
  readonly replicas?: number | undefined
  /** JSON data of the kind, at most 1,024 bytes. */
  readonly settings?: unknown
  /**
   * Names the consensus groups: `{set}` stands for the set's id and `{shard}` for the shard's number. Without `{set}`, the
   * caller must never use these names for another set, even after deleting this one. Default `'CLUSTER-s{set}-{shard}'`.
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
  /** Its consensus group. */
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
  /** The size of its state, for status and for the rate limit of moves. Default 0. */
  bytes?(): number
  /** Whether a rolling restart may continue with the next host, for `Cluster.hasCaughtUp`. Default `true`. */
  hasCaughtUp?(): boolean
  /** Handles a request of {@link KindHandle.call}. Throwing `NOT_LEADER`, as `propose` does, redirects the request. */
  answer?(request: Uint8Array, timeoutMs: number): MaybePromise<Uint8Array>
  /** Releases other resources, after the replica is closed. */
  close?(): Promise<void>
}

/** A kind of store whose shards the cluster places. Register it on every host that should hold them. */
export interface ShardKind<Open extends OpenShard = OpenShard> {
  /** 1 to 64 of `A-Z a-z 0-9 _ -`; unique among kinds and services. */
  readonly name: string
  /** Opens a replica. It is retried after an error, and must then have released what it opened. */
  open(shard: OpeningShard): Promise<Open>
  /**
   * Deletes the state that a shard keeps outside its log. Called after the log is deleted, and before a shard without a log
   * is opened. Must succeed if there is nothing to delete.
   */
  drop?(shard: SetShard): Promise<void>
  /** Checks all sets of the kind, on all hosts. Called on one host. */
  verify?(options: VerifyOptions): Promise<VerifyResult>
}

/** Where a shard is, as far as this host knows. */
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
  /** Whether the request changes state, so that a timeout is reported as `OUTCOME_UNKNOWN`. Default `false`. */
  readonly write?: boolean | undefined
  /** Whether it fails with `OUTCOME_UNKNOWN` instead of being sent again after it may have run. Default `false`. */
  readonly once?: boolean | undefined
  /** Sends the request once to this host's replica, instead of to the leader with retries. */
  readonly host?: NodeId | undefined
}

/** Options of a change of settings. */
export interface SettingsOptions extends CallOptions {
  /** Rejects the change with `CONFLICT` unless the current settings have the same JSON; `null` stands for none. */
  readonly expected?: unknown
}

/** The sets of a registered kind. Methods name a set by its id. */
export interface KindHandle<Open extends OpenShard = OpenShard> {
  /** The sets in this host's copy of the shard map. `Cluster.refresh` makes the copy current. */
  sets(): readonly ShardSet[]
  /**
   * Creates a set, or resolves with the existing set of that name, whatever its options.
   *
   * @throws QuorateError `NOT_SUPPORTED` until all hosts run a release with sets, `UNAVAILABLE` if too few hosts have
   * registered the kind within the timeout, `LIMIT_EXCEEDED`, `INVALID_ARGUMENT`, `CONFLICT` for group names in use
   */
  create(set: SetOptions, options?: CallOptions): Promise<ShardSet>
  /** Replaces the settings of a set. Rejects with `CONFLICT` if the set does not exist. */
  update(set: number, settings: unknown, options?: SettingsOptions): Promise<void>
  /** The settings of the kind itself, in this host's copy of the shard map. */
  settings(): unknown
  /** Replaces the settings of the kind: JSON data of at most 1,024 bytes. */
  configure(settings: unknown, options?: SettingsOptions): Promise<void>
  /** Deletes a set, if it exists. Hosts delete its data in the background, or when they return. */
  delete(set: number, options?: CallOptions): Promise<void>
  /** Where a shard is; `undefined` if this host knows no such shard. */
  locate(set: number, shard: ShardId): ShardLocation | undefined
  /** This host's running replica of a shard. */
  local(set: number, shard: ShardId): Open | undefined
  /** All running replicas of the kind on this host. */
  locals(): readonly Open[]
  /** Sends a request to {@link OpenShard.answer} on the leader, with retries: it must be safe to repeat. */
  call(
    set: number,
    shard: ShardId,
    request: Uint8Array,
    options?: ShardCallOptions,
  ): Promise<Uint8Array>
  /** Closes this host's replica and opens it again with its data, for example after a full disk has stopped it. */
  reopen(set: number, shard: ShardId): Promise<void>
  /**
   * Replaces this host's damaged replica with a copy from the others. A running replica gives up leadership and keeps its
   * vote. A stopped one is deleted, but only after the others have shown a quorum without it. Rejects if they cannot.
   */
  refetch(set: number, shard: ShardId, options?: CallOptions): Promise<void>
  /** Closes the replicas and unregisters the kind on this host. The sets and their data stay. */
  close(): Promise<void>
}
