// The types of a cluster overview; the dashboard page shares them, so there is no code here.

/** One host. */
export interface MemberOverview {
  readonly id: string
  /**
   * What it is to the placement: `drained` once nothing is left on a host that is being drained,
   * `unknown` where the map cannot be read.
   */
  readonly state: 'active' | 'cordoned' | 'draining' | 'drained' | 'unknown'
  /** Whether it answers. */
  readonly reachable: boolean
  /** Whether it has not been reached for `--suspect-after`. */
  readonly suspect: boolean
  /** Its address for clients, if it is known. */
  readonly address?: string | undefined
  /** The shards of which it is a voter. */
  readonly shards: readonly number[]
  /** The shards that it leads. */
  readonly leads: readonly number[]
}

/** A current move. */
export interface MoveOverview {
  readonly shard: number
  /** The hosts that get a replica. */
  readonly to: readonly string[]
  /** The hosts that lose theirs. */
  readonly from: readonly string[]
  readonly reason: string
}

/** A running split or merge. */
export interface RangeChangeOverview {
  readonly shard: number
  /** What happens to the shard, in words. */
  readonly step: string
}

/** A `JobStatus`, which the console page cannot import. */
export interface JobOverview {
  readonly kind: 'move' | 'repair' | 'split' | 'merge'
  readonly subject: string
  readonly detail: string
  readonly step: string
  readonly progress: number
  readonly stuck?: string | undefined
}

/** The whole cluster. */
export interface ClusterOverview {
  /** Absent if there are none. */
  readonly rangeChanges?: readonly RangeChangeOverview[] | undefined
  /** All long-running work, with progress. */
  readonly jobs?: readonly JobOverview[] | undefined
  /** The hosts, in order. */
  readonly hosts: readonly MemberOverview[]
  /** The shards with fewer replicas that answer than they should have. */
  readonly underReplicated: readonly number[]
  /** The shards without a leader. */
  readonly leaderless: readonly number[]
  /** The current moves. */
  readonly moves: readonly MoveOverview[]
  /** Whether nothing is planned by itself. */
  readonly paused: boolean
  /** The voters of the shard map, if they are known. */
  readonly mapHosts?: readonly string[] | undefined
  /** The voters that the shard map is moving to. */
  readonly mapMove?: { readonly to: readonly string[]; readonly reason: string } | undefined
  /** Why the map could not be read; moves and states are unknown then. */
  readonly mapError?: string | undefined
}
