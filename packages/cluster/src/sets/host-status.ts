// The part of the status that is about hosts and the shard map, with or without keys.
import type { NodeId } from '@quorate/core'
import type { Host, HostProgress } from '@quorate/runtime'
import type { JobStatus, OperationStatus, StoreUsage } from '../api/status.ts'
import type { JobReport } from '../hosts/administration.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { jobsOf } from './jobs.ts'
import type { JobFacts } from './jobs.ts'
import { operationsOf } from './operations.ts'

/** What a host reports about itself. */
export interface HostFacts {
  /** Whether it has a working replica of the map that is a voter. */
  readonly votesInMap?: boolean | undefined
  /** Why it has not started its replicas. */
  readonly notStarted?: string | undefined
  readonly jobs?: JobReport | undefined
  /** Its quota; absent if it has none. */
  readonly quotaBytes?: number | undefined
  readonly stores?: StoreUsage | undefined
  /** How far its clock is ahead of the median of all hosts, in milliseconds, if known. */
  readonly clockOffsetMs?: number | undefined
  /** Whether its disk is full or nearly full. */
  readonly spaceLow?: boolean | undefined
  readonly progress?: HostProgress | undefined
}

/** What the responding host knows about another host without its report. */
export interface HostStanding {
  readonly id: NodeId
  readonly version: string | undefined
  readonly suspect: boolean
  readonly neverJoined: boolean
  readonly address: string | undefined
  readonly leads: number
  readonly replicas: number
}

/** One host in the status. */
export interface ShownHost
  extends Omit<HostStanding, 'version' | 'neverJoined'>, Omit<HostFacts, 'votesInMap' | 'jobs'> {
  readonly version?: string
  readonly reachable: boolean
  readonly neverJoined?: boolean
  readonly usedBytes?: number
}

/** The voters of the shard map, and those that work. */
export interface MapVoters {
  readonly voters: readonly NodeId[]
  readonly available: readonly NodeId[]
}

/** The running jobs, and what keeps further ones from starting. */
export interface PlacementStatus {
  readonly jobs?: readonly JobStatus[]
  readonly operations?: readonly OperationStatus[] | undefined
  readonly paused?: boolean
  readonly cordoned?: readonly NodeId[]
}

/** The facts that follow from a host's health. */
export function healthFacts(host: Host): Pick<HostFacts, 'notStarted' | 'spaceLow' | 'progress'> {
  const { reasons, progress } = host.health()
  return {
    notStarted: reasons.find(({ code }) => code === 'NOT_OPEN')?.message,
    spaceLow: reasons.some(({ code }) => code === 'SPACE_LOW') || undefined,
    progress,
  }
}

/** `facts` is `undefined` if the host has not responded. `keyBytes` count against its quota, besides the custom stores. */
export function shownHost(
  { id, version, suspect, neverJoined, ...placed }: HostStanding,
  facts: HostFacts | undefined,
  keyBytes: number = 0,
): ShownHost {
  const { notStarted, quotaBytes, stores, clockOffsetMs, spaceLow, progress } = facts ?? {}
  return {
    id,
    ...(version !== undefined && { version }),
    reachable: facts !== undefined,
    suspect,
    ...(neverJoined && { neverJoined }),
    ...(notStarted !== undefined && { notStarted }),
    ...placed,
    ...(quotaBytes !== undefined && { quotaBytes, usedBytes: keyBytes + (stores?.bytes ?? 0) }),
    ...(stores && { stores }),
    ...(clockOffsetMs !== undefined && { clockOffsetMs }),
    ...(spaceLow === true && { spaceLow }),
    ...(progress && { progress }),
  }
}

export function mapVoters(
  voters: readonly NodeId[],
  factsOf: (host: NodeId) => HostFacts | undefined,
): MapVoters {
  const votes = (id: NodeId): boolean => {
    const facts = factsOf(id)
    return facts !== undefined && facts.votesInMap !== false
  }
  return { voters, available: voters.filter(votes) }
}

export function placementStatus(map: ShardMap, facts: JobFacts): PlacementStatus {
  const jobs = jobsOf(map, facts)
  const cordoned = Object.keys(map.hosts).filter((id) => map.hosts[id] === 'cordoned')
  return {
    ...(jobs.length > 0 && { jobs }),
    ...operationsOf(facts.reports.values()),
    ...(map.paused && { paused: true }),
    ...(cordoned.length > 0 && { cordoned }),
  }
}
