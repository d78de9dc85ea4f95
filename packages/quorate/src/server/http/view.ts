// The data of the dashboard: types only, since the host and the page share them.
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
}

/** The whole cluster. */
export interface ClusterView extends Pick<
  ClusterOverview,
  'underReplicated' | 'leaderless' | 'moves' | 'paused' | 'mapError'
> {
  readonly cluster: string
  readonly consensus: string
  readonly storage: string
  /** The hosts, in order. */
  readonly hosts: readonly HostView[]
}
