// What a store does about its placement, from the moment that other hosts can ask for it.
import { QuorateError } from '@quorate/core'
import type { CallOptions, LogIndex, NodeId, ShardId } from '@quorate/core'
import type { ClusterStatus, ConsensusProgress, LeaderZoneStatus } from '../api/status.ts'
import type { ConsensusReport } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

/** What one host knows of the running jobs. */
export interface JobReport extends Pick<ClusterStatus, 'operations'> {
  /** The applied index of each local replica whose group is being moved, by the id of the move. */
  readonly applied: readonly (readonly [number, LogIndex])[]
  /** The number of groups of which the host is a voter, and of those in which it cannot vote yet. */
  readonly replicas: number
  readonly rebuilding: number
  /** The bytes that running splits and merges have copied, by source shard. */
  readonly copied: readonly (readonly [ShardId, number])[]
  readonly stuck: readonly (readonly [subject: string, cause: string])[]
  /** The zone to which the host wants leaders to move. */
  readonly leaderZone?: string | undefined
  readonly consensus?: ConsensusReport | undefined
}

/** Answers for the placement of a store on this host. */
export interface Administration {
  /** This host's version of the shard map, in a managed store. */
  readonly placement?: ShardMap | undefined
  /** Whether this host has a working replica of the map that is a voter. */
  readonly votesInMap?: boolean | undefined
  answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array>
  /** The status of sets and services; `undefined` if the map records none. */
  setStatus?(options: CallOptions): Promise<ClusterStatus> | undefined
  jobReport?(): JobReport | undefined
  /** The preferred zone for leaders, from the reports of all hosts that respond. */
  leaderZone?(reports: ReadonlyMap<NodeId, JobReport | undefined>): LeaderZoneStatus | undefined
  consensus?(reports: ReadonlyMap<NodeId, JobReport | undefined>): ConsensusProgress | undefined
  /** The routes seem to be outdated. */
  refresh(): void
  /** Called before the map is sent to others, which may know of a newer one. */
  beforeMap(): Promise<void>
}

/** The administration of a managed store, which has to read the map before it can answer. */
export class StartingAdministration implements Administration {
  readonly #host: string
  #started: Administration | undefined

  constructor(host: string) {
    this.#host = host
  }

  get placement(): ShardMap | undefined {
    return this.#started?.placement
  }

  get votesInMap(): boolean {
    return this.#started?.votesInMap === true
  }

  /** Leaves everything to `administration` from now on. */
  start(administration: Administration): void {
    this.#started = administration
  }

  answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    if (this.#started !== undefined) return this.#started.answer(payload, timeoutMs)
    // A request for the leader of the map goes on to another host.
    return Promise.reject(new QuorateError('NOT_LEADER', `host ${this.#host} is still starting`))
  }

  setStatus(options: CallOptions): Promise<ClusterStatus> | undefined {
    return this.#started?.setStatus?.(options)
  }

  jobReport(): JobReport | undefined {
    return this.#started?.jobReport?.()
  }

  leaderZone(reports: ReadonlyMap<NodeId, JobReport | undefined>): LeaderZoneStatus | undefined {
    return this.#started?.leaderZone?.(reports)
  }

  consensus(reports: ReadonlyMap<NodeId, JobReport | undefined>): ConsensusProgress | undefined {
    return this.#started?.consensus?.(reports)
  }

  refresh(): void {
    this.#started?.refresh()
  }

  async beforeMap(): Promise<void> {
    await this.#started?.beforeMap()
  }
}
