// The state of hosts and shards for the commands and the dashboard: from the shard map, and from
// the hosts that answer.
import { jobsOf } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { KvClient, KvStatus, ShardMap } from '@quorate/kv'
import { lacksQuorum, votersOf } from './availability.ts'
import type { ClusterOverview, MemberOverview, MoveOverview } from './overview-types.ts'
import { serviceDataLeft, setReplicasLeft } from './sets.ts'

/** Combines the map and the status; without a map the status alone. */
export function overviewOf(
  status: KvStatus,
  placement: ShardMap | undefined,
  mapError?: string,
): ClusterOverview {
  const shards = status.shards
    .map((shard) => ({
      ...shard,
      voters: votersOf(shard),
      leader: lacksQuorum(status, shard) ? undefined : shard.leader,
    }))
    .filter(({ voters }) => voters.length > 0)
  const hosts = hostsOf(status, placement).map(({ id, reachable, suspect, address }) => ({
    id,
    state: stateOf(id, placement, status),
    reachable,
    suspect,
    address,
    shards: shards.filter(({ voters }) => voters.includes(id)).map(({ shard }) => shard),
    leads: shards.filter(({ leader }) => leader === id).map(({ shard }) => shard),
  }))
  const moves = (placement?.shards ?? []).flatMap(({ voters, move }, shard): MoveOverview[] => {
    if (move === undefined) return []
    const to = move.to.filter((id) => !voters.includes(id))
    const from = voters.filter((id) => !move.to.includes(id))
    return [{ shard, to, from, reason: move.reason }]
  })
  return {
    hosts,
    underReplicated: shards.filter((one) => one.underReplicated).map(({ shard }) => shard),
    leaderless: shards.filter(({ leader }) => leader === undefined).map(({ shard }) => shard),
    moves,
    jobs: allJobs(status, placement),
    rangeChanges: placement && rangeChangesOf(placement),
    paused: placement?.paused ?? false,
    mapHosts: placement?.map?.hosts ?? status.map?.voters,
    mapMove: placement?.map?.move,
    mapError,
  }
}

/** The host that returned the status can be behind the map, or run a release that reports no jobs. */
function allJobs(
  { jobs = [], hosts, shards }: KvStatus,
  placement: ShardMap | undefined,
): ClusterOverview['jobs'] {
  if (placement === undefined) return jobs
  const reports = new Map(
    hosts.filter(({ reachable }) => reachable).map(({ id }) => [id, undefined]),
  )
  const reported = new Set(jobs.map(({ subject }) => subject))
  return [
    ...jobs,
    ...jobsOf(placement, { reports, shards }).filter(({ subject }) => !reported.has(subject)),
  ]
}

function rangeChangesOf({ shards }: ShardMap): ClusterOverview['rangeChanges'] {
  const found = shards.flatMap(({ handover, forgetting }, shard) => {
    if (forgetting !== undefined) return { shard, step: 'deleting the keys that have moved' }
    if (handover === undefined) return []
    const kind = shards[handover.to]?.range === undefined ? 'split' : 'merge'
    return { shard, step: `${kind}: copying keys to shard ${handover.to}` }
  })
  return found.length === 0 ? undefined : found
}

/** The host that returned the status can be behind the map, which has the list of hosts. */
function hostsOf(
  { hosts }: KvStatus,
  placement: ShardMap | undefined,
): readonly Pick<MemberOverview, 'id' | 'reachable' | 'suspect' | 'address'>[] {
  if (placement === undefined) return hosts
  const unseen = { reachable: false, suspect: false }
  return Object.keys(placement.hosts).map(
    (id) => hosts.find((host) => host.id === id) ?? { id, ...unseen },
  )
}

function stateOf(
  id: string,
  placement: ShardMap | undefined,
  status: KvStatus,
): MemberOverview['state'] {
  const state = placement?.hosts[id] ?? 'unknown'
  if (state !== 'draining') return state
  return replicasLeft(placement, id) + serviceDataLeft(status, id).length === 0 ? 'drained' : state
}

/** How many replicas a host has or is about to get, including those of sets and of the shard map. */
export function replicasLeft(placement: ShardMap | undefined, host: string): number {
  return (
    shardsLeft(placement, host).length +
    setReplicasLeft(placement, host) +
    Number(holdsMap(placement, host))
  )
}

/** Whether a host has or is about to get a replica of the shard map. */
export function holdsMap(placement: ShardMap | undefined, host: string): boolean {
  const { hosts = [], move } = placement?.map ?? {}
  return hosts.includes(host) || move?.to.includes(host) === true
}

/** The shards that a host has or is about to get. */
export function shardsLeft(placement: ShardMap | undefined, host: string): readonly number[] {
  return (placement?.shards ?? []).flatMap(({ voters, move }, shard) =>
    voters.includes(host) || move?.to.includes(host) === true ? shard : [],
  )
}

/** Requests both at once; if no quorum returns the map, the status remains. */
export async function readOverview(
  store: Pick<KvClient, 'status'> & { readonly admin: Pick<KvClient['admin'], 'placement'> },
  timeoutMs: number,
): Promise<{ readonly status: KvStatus; readonly overview: ClusterOverview }> {
  let mapError: string | undefined
  const [status, placement] = await Promise.all([
    store.status({ timeoutMs }),
    store.admin.placement({ timeoutMs }).catch((error: unknown) => {
      if (!isQuorateError(error)) throw error
      mapError = `${error.code}: ${error.message}`
      return undefined
    }),
  ])
  return { status, overview: overviewOf(status, placement, mapError) }
}
