// Asks the hosts what they run, and compares that with the shard map.
import type { ShardMap } from '@quorate/cluster'
import { hostIds, record } from './deployment.ts'
import { layoutOf, type Shard } from './layout.ts'
import { addresses, call, type Result } from './processes.ts'
import type { StorageName } from './setup.ts'

export type Role = 'leader' | 'follower' | 'copying' | 'down'

export interface HostState {
  id: string
  state: 'up' | 'joining' | 'draining' | 'down'
  storage: StorageName
}

/** A consensus group: a shard, or the shard map. */
export interface GroupState {
  /** The voters in the shard map. */
  voters: string[]
  /** What each host does for the group, including hosts that are receiving a copy. */
  roles: Record<string, Role>
  algorithms: string[]
  hasQuorum: boolean
}

export type ShardState = GroupState & Pick<Shard, 'group' | 'number' | 'arc' | 'isNew'>

export interface Survey {
  hosts: HostState[]
  /** The shards that serve. */
  shards: ShardState[]
  /** The shards that a reshard has yet to fill, or has replaced. */
  idle: ShardState[]
  map: GroupState
}

type Reports = Map<string, Result<'status'> | undefined>

/** With `without`, returns the state that the loss of that host would cause. */
export async function survey(placement: ShardMap, without?: string): Promise<Survey> {
  const reports: Reports = new Map()
  const storages = { ...record.hosts }
  const running = hostIds().filter((id) => addresses.has(id) && id !== without)
  await Promise.all(
    running.map(async (id) => reports.set(id, await call(id, 'status').catch(() => undefined))),
  )
  const stateOf = (id: string): HostState['state'] => {
    const report = reports.get(id)
    if (!report) return 'down'
    if (placement.hosts[id] === 'draining') return 'draining'
    return report.isJoining || !placement.hosts[id] ? 'joining' : 'up'
  }
  const shardState = ({ group, number, arc, isNew, voters, move }: Shard): ShardState => ({
    group,
    number,
    arc,
    isNew,
    ...groupState(reports, group, voters, move?.to),
  })
  const { shards, idle } = layoutOf(placement)
  const map = placement.map!
  return {
    hosts: Object.entries(storages).map(([id, storage]) => ({ id, storage, state: stateOf(id) })),
    shards: shards.map(shardState),
    idle: idle.map(shardState),
    map: groupState(reports, 'cluster-map', map.hosts, map.move?.to),
  }
}

function groupState(
  reports: Reports,
  group: string,
  voters: readonly string[],
  target: readonly string[] = voters,
): GroupState {
  const roles: Record<string, Role> = {}
  const algorithms = new Set<string>()
  for (const id of new Set([...voters, ...target])) {
    const replica = reports.get(id)?.replicas.find((each) => each.group === group)
    if (replica?.algorithm) algorithms.add(replica.algorithm)
    if (!reports.get(id)) roles[id] = 'down'
    else if (!replica || replica.isJoining || replica.role === 'learner') roles[id] = 'copying'
    else roles[id] = replica.role === 'leader' ? 'leader' : 'follower'
  }
  const votes = (id: string): boolean => roles[id] === 'leader' || roles[id] === 'follower'
  const hasQuorum = voters.filter(votes).length > voters.length / 2
  return { voters: [...voters], roles, algorithms: [...algorithms], hasQuorum }
}
