// What sets and services report to operators: their redundancy, and the results of verification.
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import type { ClientOperation } from '../protocol/client-operation.ts'

export type { ClientOperation }

/** The redundancy of one set. */
export interface SetStatus {
  /** The kind of the set. */
  readonly kind: string
  /** The name of the set. */
  readonly name: string
  /** The number of shards. */
  readonly shards: number
  /** The replication factor. */
  readonly replicas: number
  /** Size of one copy of the set, in bytes. */
  readonly bytes: number
  /** The shards with fewer voting replicas than the replication factor. */
  readonly underReplicated: readonly ShardId[]
  /** The shards without a leader or a quorum, or without a host that runs their version. */
  readonly unavailable: readonly ShardId[]
  /** How many more hosts can fail without an outage; -1 if a quorum is lost. */
  readonly failuresTolerated: number
  /** The number of replicas that each host has or is receiving. */
  readonly hosts: Readonly<Record<NodeId, number>>
  /** The number of shards that each host leads. */
  readonly leaders: Readonly<Record<NodeId, number>>
  /** Running hosts that should have replicas, but have not registered the kind. */
  readonly notRunningOn: readonly NodeId[]
  /** Present for a custom store. */
  readonly store?: StoreStatus | undefined
  /** Present while a custom store is resharded. The other fields then describe the shards that serve, old and new. */
  readonly reshard?: ReshardProgress | undefined
}

/** How far a custom store has got on its way to another number of shards. */
export interface ReshardProgress {
  /** The old number of shards. */
  readonly from: number
  /** The new number of shards. */
  readonly to: number
  /** The number of steps. Each moves an equal part of the keys. */
  readonly steps: number
  /** The number of finished steps. */
  readonly stepsDone: number
}

/** The versions and activity of a custom store. */
export interface StoreStatus {
  /** The responding hosts that run the store. */
  readonly hosts: readonly StoreHostStatus[]
  /** The shards, in order. */
  readonly shards: readonly StoreShardStatus[]
  /** Failed migrations, shards whose version no host runs, and tasks that no host implements, each with its remedy. */
  readonly problems: readonly string[]
  /** The records of a store with `perKey`; absent for other stores. */
  readonly records?: RecordCounts | undefined
  /** The secondary indexes that the responding hosts declare; absent if there are none. */
  readonly indexes?: readonly IndexStatus[] | undefined
  /** The part of the store's `bytes` that idempotency keys and their responses take; absent if there are none. */
  readonly idempotencyBytes?: number | undefined
  /**
   * The number of timers that have ended because their command threw, by command; absent if there are none.
   *
   * A shard keeps the last 10 for each command, until their id is scheduled again or cancelled.
   */
  readonly failedTimers?: Readonly<Record<string, number>> | undefined
  /**
   * The number of tasks by name; absent if there are none. Pending tasks wait or run.
   *
   * Failed tasks are kept like failed timers, unless a `failed` command has got their `ApplicationError`.
   */
  readonly tasks?:
    | Readonly<Record<string, Readonly<Record<'pending' | 'failed', number>>>>
    | undefined
}

/** The records of a store with `perKey`, in the shards that have responded. */
export interface RecordCounts {
  /** The number of keys. */
  readonly total: number
  /** Records that have yet to be migrated to the version of their shard, without the failed ones. */
  readonly migrating: number
  /** Records whose migration has failed. Their calls fail, and their timers wait. */
  readonly failed: number
}

/** A secondary index of a custom store. During a deployment, one name can appear with two lists of fields. */
export interface IndexStatus {
  /** The name of the index in the store's definition. */
  readonly name: string
  /** The fields of the index. */
  readonly fields: readonly string[]
  /** The responding hosts that declare the index. */
  readonly hosts: readonly NodeId[]
  /** The number of entries in one copy: one for each record, or for each distinct element of an array field. */
  readonly entries: number
  /** An estimate of the heap that one copy takes in memory. It is part of the store's `bytes`. */
  readonly bytes: number
  /** Whether every shard has a replica with the complete index. Until then, reads of the index can wait. */
  readonly isAvailable: boolean
  /** The hosts that are building the index. */
  readonly builds: readonly IndexBuildStatus[]
}

/** The build of an index on one host. */
export interface IndexBuildStatus {
  /** The id of the host. */
  readonly host: NodeId
  /** An estimate from 0 to 1, over all replicas of the store on the host. */
  readonly progress: number
  /**
   * Present if the build has paused: until disk space is freed, the quota has room, a new migration
   * has passed its trial, or a record with too many entries is shortened or deleted.
   */
  readonly waitsFor?: 'disk space' | 'memory' | 'migration' | 'smaller records' | undefined
}

/** A custom store on one host. The counts are of the functions that the host has run since it opened the store. */
export interface StoreHostStatus {
  /** The id of the host. */
  readonly id: NodeId
  /** Version of the store definition that the host runs. */
  readonly version: number
  /** Number of commands, including the commands of timers. */
  readonly commands: number
  /** Number of queries, including reruns for subscriptions. */
  readonly queries: number
  /** Number of commands and queries that threw or were refused. */
  readonly errors: number
}

/** One shard of a custom store. */
export interface StoreShardStatus {
  /** ID of the shard's consensus group. */
  readonly group: string
  /** The shard's leader, if the leader has responded. */
  readonly leader?: NodeId | undefined
  /** Its voters in the shard map. */
  readonly voters: readonly NodeId[]
  /** Version of the shard's state; absent if the shard is unused or the version is unknown. */
  readonly version?: number | undefined
  /** An estimate of the heap that one copy takes. */
  readonly bytes: number
}

/** The memory and disk space of all custom stores on a host. */
export interface StoreUsage {
  /** Estimated heap usage, in bytes. */
  readonly bytes: number
  /**
   * Size at which the stores refuse to grow, even within the quota; absent if there is no limit.
   */
  readonly bytesMax?: number | undefined
  /** Present if the host keeps records on disk. Those do not count in `bytes`, unless they have tasks or failed work. */
  readonly disk?:
    | {
        /** The names of the stores whose records are on disk. */
        readonly stores: readonly string[]
        /** Free space on the fullest volume with a database, in bytes; absent if unknown. */
        readonly freeBytes?: number | undefined
        /** Whether commands that add data are refused for lack of that space. */
        readonly spaceLow: boolean
      }
    | undefined
}

/** The redundancy of data that a service places itself, counted in its own items. */
export interface ServiceHealth {
  /** Total number of items. */
  readonly total: number
  /** Items with too few available copies. */
  readonly underReplicated: number
  /** Items without an available copy. */
  readonly unavailable: number
  /** Items that have yet to be moved or repaired. They appear as a job in the status. */
  readonly pending?: number | undefined
  /** The number of items that depend on each host. A drain is complete at 0. */
  readonly hosts: Readonly<Record<NodeId, number>>
  /** How many more hosts can fail without an outage, if known. */
  readonly failuresTolerated?: number | undefined
}

/** The health report of a service, or the reason why there is no report. */
export interface ServiceStatus {
  /** The name of the service. */
  readonly name: string
  /** Redundancy of the service's data; absent if no host has reported it. */
  readonly health?: ServiceHealth | undefined
  /** Reason why `health` is absent. */
  readonly error?: string | undefined
}

/** Long-running work that copies data between hosts or shards. */
export interface JobStatus {
  /** Type of job. A `repair` restores missing copies. A reshard is a `split` or a `merge`. */
  readonly kind: 'move' | 'repair' | 'split' | 'merge'
  /** What is copied, such as `shard 3`, `shard map` or `blobs`. Unique among the jobs. */
  readonly subject: string
  /** Human-readable destination and reason; may be empty. */
  readonly detail: string
  /** Human-readable description of the current step. */
  readonly step: string
  /** An estimate from 0 to 1. It can fall, for example after a retry. */
  readonly progress: number
  /** The cause, if the job has missed its deadline. It is still retried. */
  readonly stuck?: string | undefined
}

/** The progress of a long operation on a whole store or host. */
export interface OperationStatus {
  /** The type of the operation. A `rebuild` or `move` copies replicas to `host`. Later releases may add types. */
  readonly kind: ClientOperation['kind'] | 'rebuild' | 'move' | 'reshard' | 'migration' | 'index'
  /** What the operation works on, such as `store "tickets"`. */
  readonly subject: string
  /** The host, if each host does this work for its own replicas. */
  readonly host?: NodeId | undefined
  /** Human-readable name of the current step, such as `copying` or `loading`. */
  readonly step: string
  /** The part of the step that is done, from 0 to 1; absent if it is unknown. It can fall, for example after a retry. */
  readonly progress?: number | undefined
  /** An estimate of the step's remaining time at its recent pace; absent during a pause, and until the pace is known. */
  readonly remainingMs?: number | undefined
}

/** The status of all sets and services. */
export interface ClusterStatus {
  /** The zones that hosts have recorded with the option `zone`, in order of name; absent if there are none. */
  readonly zones?: readonly ZoneStatus[] | undefined
  /** The preferred zone for leaders; absent if no responding host has the option `leaderZone`. */
  readonly leaderZone?: LeaderZoneStatus | undefined
  /** The consensus algorithm, and the progress of a change; absent if the responding host cannot change it. */
  readonly consensus?: ConsensusProgress | undefined
  /** The sets, in order of creation. */
  readonly sets: readonly SetStatus[]
  /** The services that place their data themselves, such as blobs. */
  readonly services: readonly ServiceStatus[]
  /** How many more hosts can fail without an outage of a set, a service or the shard map; -1 during an outage. */
  readonly failuresTolerated: number
  /** The long operations that the responding hosts know of; absent if there are none. */
  readonly operations?: readonly OperationStatus[] | undefined
  /** The first 11 groups of `replicate` or `createReplica`, which status, verification and backups omit; absent if there is none. */
  readonly omittedGroups?: readonly string[] | undefined
  /** Says what an unfinished restore has closed; absent if there is none. */
  readonly restoring?: string | undefined
}

/** The consensus algorithm of a cluster, and how many groups have yet to change to it. */
export interface ConsensusProgress {
  /** The algorithm that `admin.setConsensus` has chosen, or else the initial one. */
  readonly algorithm: string
  /** The number of groups: the shard map, and the shards of keys, topics and custom stores. */
  readonly groups: number
  /** The number of groups that are not known to run `algorithm` on all of their responding voters. */
  readonly pending: number
  /** Why a pending group cannot change now. The change is retried. */
  readonly waitingFor?: string | undefined
}

/** Options of a verification. */
export interface VerifyOptions extends CallOptions {
  /**
   * Whether damaged copies are replaced.
   *
   * @defaultValue `true`
   */
  readonly restore?: boolean | undefined
}

/** A copy that is not known to be intact. */
export interface VerifyProblem {
  /** What is affected, such as `orders/3`. */
  readonly item: string
  /** The host of the copy. */
  readonly host?: NodeId | undefined
  /**
   * Outcome of the check.
   *
   * - `different`: the copy is corrupt, or differs from the other copies.
   * - `restored`: a corrupt or different copy was replaced.
   * - `unknown`: the copy was not checked.
   */
  readonly result: 'different' | 'restored' | 'unknown'
  /** The cause. */
  readonly error?: string | undefined
}

/** What a kind or service has verified. */
export interface VerifyResult {
  /** The number of shards or items checked. */
  readonly checked: number
  /** The copies that are not known to be intact. */
  readonly problems: readonly VerifyProblem[]
}

/** The verification of one kind or service. */
export interface Verification extends VerifyResult {
  /** The name of the kind or service. */
  readonly name: string
}

/** A zone, and the groups that would lose their quorum with it even if all other hosts run. */
export interface ZoneStatus {
  /** The option `zone` of its hosts. */
  readonly name: string
  /** Its hosts, whether or not they respond. */
  readonly hosts: readonly NodeId[]
  /** The key shards with at least half of their voters in this zone. */
  readonly shardsAtRisk: readonly number[]
  /** The sets, such as topics, that have such a shard. */
  readonly setsAtRisk: readonly Pick<SetStatus, 'kind' | 'name'>[]
  /** Whether at least half of the shard map's voters are in this zone. */
  readonly isMapAtRisk: boolean
}

/** The combined effect of the option `leaderZone` of all responding hosts. */
export interface LeaderZoneStatus {
  /**
   * Whether the preference is in effect.
   *
   * - `active`: leaders move to the zone `name` whenever its hosts can lead.
   * - `conflict`: hosts prefer different zones, so leaders stay where they are.
   * - `unknown`: no host is in a requested zone, so the option is ignored.
   */
  readonly state: 'active' | 'conflict' | 'unknown'
  /** The zone in effect; present only if the state is `active`. */
  readonly name?: string | undefined
  /** Each value of the option, in order of name. */
  readonly requested: readonly {
    /** The requested zone. */
    readonly name: string
    /** The hosts that request the zone. */
    readonly by: readonly NodeId[]
    /** The hosts in the zone; empty if its name is misspelt. */
    readonly hosts: readonly NodeId[]
  }[]
}
