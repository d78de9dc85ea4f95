// The data of the console: types only, since the host and the page share them.
import type { ClusterOverview, MemberOverview } from '../../membership/overview-types.ts'

/** One replica. */
export interface ShardView {
  readonly shard: number
  /** What the replica is. */
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner'
  /** The epoch of its known leader. */
  readonly epoch: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly keys: number
}

/** The state of a host's process. */
export interface ProcessView {
  readonly pid: number
  /** How long it has run, in seconds. */
  readonly upSeconds: number
  /** Its resident memory, in bytes. */
  readonly memoryBytes: number
}

export interface HostView
  extends ProcessView, Pick<MemberOverview, 'id' | 'state' | 'reachable' | 'address'> {
  /** Its replicas; none where it does not answer. */
  readonly shards: readonly ShardView[]
  /** The shards of which it is a voter, whether or not it answers. */
  readonly holds: readonly number[]
  /** Set while it makes too little progress. */
  readonly verdict?: 'slow' | 'stalled' | undefined
  /** Its quota and the usage of it, if it has one. */
  readonly quotaBytes?: number | undefined
  readonly usedBytes?: number | undefined
  /** The memory of its custom stores, if they can reach their limit before the quota. */
  readonly stores?: { readonly bytes: number; readonly bytesMax?: number | undefined } | undefined
  /** The size and free space of its data volume, if it has one. */
  readonly diskBytes?: number | undefined
  readonly diskFreeBytes?: number | undefined
}

/** The whole cluster. */
export interface ClusterView extends Pick<
  ClusterOverview,
  'underReplicated' | 'leaderless' | 'moves' | 'jobs' | 'paused' | 'mapError'
> {
  readonly cluster: string
  readonly consensus: string
  readonly storage: string
  /** The hosts, in order. */
  readonly hosts: readonly HostView[]
  readonly shards: readonly ShardSummary[]
  readonly stores: readonly StoreView[]
  readonly replicationFactor?: number | undefined
  /** How many more hosts can fail without an outage; -1 if a quorum is lost. */
  readonly failuresTolerated?: number | undefined
  /** The most severe first. */
  readonly findings: readonly Finding[]
}

/** One shard, as its leader or its most advanced replica reports it. */
export interface ShardSummary {
  readonly shard: number
  /** Absent unless the leader has responded and has a quorum. */
  readonly leader?: string | undefined
  readonly hasQuorum: boolean
  readonly term: number
  /** Differs from the cluster's algorithm until the shard has changed. */
  readonly algorithm?: string | undefined
  readonly keys: number
  readonly bytes: number
  /** The highest commit index among the replicas. */
  readonly commitIndex: number
}

/** One custom store. */
export interface StoreView {
  readonly name: string
  readonly bytes: number
  readonly stateVersion: string
  readonly hosts: readonly { readonly id: string; readonly version: number }[]
  readonly shards: readonly {
    readonly leader?: string | undefined
    readonly voters: readonly string[]
    readonly version?: number | undefined
    readonly bytes: number
  }[]
  readonly unavailable: readonly number[]
  readonly underReplicated: readonly number[]
  readonly problems: readonly string[]
  /** Only in a store with `perKey`. */
  readonly records?: { readonly total: number } | undefined
  /** By command. */
  readonly failedTimers?: Readonly<Record<string, number>> | undefined
  /** By name. */
  readonly tasks?:
    | Readonly<Record<string, Readonly<Record<'pending' | 'failed', number>>>>
    | undefined
  /** Per second; absent without a recent view to compare with. */
  readonly rates?: Readonly<Record<'commands' | 'queries' | 'errors', number>> | undefined
}

/** A problem and its remedy. Backticks in `advice` enclose commands. */
export interface Finding {
  readonly level: 'unavailable' | 'degraded' | 'notice'
  readonly text: string
  readonly advice: string
}

/** The whole cluster during one sampling interval. Rates are per second; sizes are those of the highest host. */
export interface Point {
  readonly atMs: number
  readonly reads: number
  readonly writes: number
  readonly errors: number
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  readonly memoryBytes: number
  readonly dataBytes: number
  /** The used space of the data volume; `null` without one. */
  readonly diskBytes: number | null
  /** Set if this is no sample, but an outage during a swap in the demo. */
  readonly isGap?: boolean | undefined
  /** Marks a swap in the demo: the names of the new parts. */
  readonly swap?: string | undefined
}

/** A change of hosts, leaders or placement. */
export interface ClusterEvent {
  readonly atMs: number
  readonly level: 'bad' | 'good' | 'info'
  readonly text: string
}

/** The recent past, oldest first. */
export interface History {
  readonly points: readonly Point[]
  readonly events: readonly ClusterEvent[]
}

/** Who has signed in; nobody, if the cluster has no users. */
export interface Session {
  readonly user?: string | undefined
}

/** The response of `/api/console/state`. */
export interface ConsoleState extends History {
  /** The host that responds. */
  readonly host: string
  readonly user?: string | undefined
  /** Absent if the request named the current `viewId`. */
  readonly view?: ClusterView | undefined
  readonly viewId: string
  readonly viewAgeMs: number
}

/** One page of a list. */
export interface Listing<Row> {
  /** Absent if the service is not enabled on this host. */
  readonly rows?: readonly Row[]
  /** The `start` of the next page. */
  readonly next?: Bytes | undefined
  /** The prefixes of internal keys that were left out. */
  readonly hidden?: readonly string[]
  /** How long the page should wait before it reads the list again. */
  readonly refreshMs?: number
}

/** Well-formed UTF-8 as a string, other bytes as base64. */
export type Bytes = string | { readonly base64: string }

/** A key without its value. */
export interface KeyInfo {
  readonly key: Bytes
  readonly version: number
  readonly ttlMs?: number | undefined
}

export interface KeyRow extends KeyInfo {
  /** The start of the value; absent if the value is binary. */
  readonly preview?: string | undefined
  readonly bytes: number
}

/** The response of `/api/console/key`. */
export interface KeyDetail {
  readonly shard: number
  readonly entry?: KeyInfo & { readonly value: Bytes }
}

export interface TopicRow {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly records?: number
  readonly bytes?: number
  /** The lag of each group, by partition. */
  readonly groups?: readonly { readonly name: string; readonly lags: readonly number[] }[]
  /** Why the fields above are absent. */
  readonly problem?: string
}

export interface BlobRow {
  readonly name: string
  readonly sizeBytes: number
  readonly modifiedMs: number
  readonly type?: string | undefined
}

export interface LockRow {
  readonly name: string
  readonly holders: {
    readonly owner: string
    readonly fence: number
    readonly ttlMs?: number | undefined
  }[]
  waiting: number
}

/** A timer or task of a custom store. */
export interface TimerView {
  readonly kind: string
  readonly shard: number
  readonly id: string
  readonly key?: string
  readonly attempt?: number
  readonly state: 'waiting' | 'running' | 'failed'
  readonly name: string
  readonly atMs: number
  readonly user?: string
  readonly error?: string
  readonly cause?: string
  readonly canRetry?: true
  readonly args?: readonly unknown[]
  readonly result?: unknown
}
