// Applies the planner to sets. Each kind is balanced by itself, since shards of different kinds differ in size and load.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { liveSets, registrationOf, setOf, shardsOfSet } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { nextMoves } from './planner.ts'
import type { PlanOptions, PlannedMove } from './planner.ts'
import { spreadByRank, zonesOf } from './zones.ts'
import type { HostZones } from './zones.ts'

/** Some shards of a map, as a map of their own for the planner. */
export interface MapPart {
  readonly map: ShardMap
  /** The number of each of its shards in the whole map. */
  readonly numbers: readonly ShardId[]
}

/** The shards of a kind. The planner takes the first shard that fits, so the sets are interleaved. */
export function partOfKind(map: ShardMap, kind: string): MapPart {
  const all = liveSets(map, kind)
    .flatMap((set) =>
      shardsOfSet(set).map(([shard, held], at) => ({
        shard,
        held,
        rank: (at + 0.5) / set.shards.length,
      })),
    )
    .sort((a, b) => a.rank - b.rank)
  return {
    map: { ...map, shards: all.map(({ held }) => held) },
    numbers: all.map(({ shard }) => shard),
  }
}

/** The moves to begin now for one kind. Hosts that have not registered the kind get no replicas. */
export function nextSetMoves(
  whole: ShardMap,
  kind: string,
  options: PlanOptions & { readonly movesMax: number },
): readonly PlannedMove[] {
  const { map, numbers } = partOfKind(whole, kind)
  const numberOf = (at: number): ShardId => numbers[at] as ShardId
  const failed = new Map<ShardId, ReadonlySet<NodeId>>()
  for (const [at, shard] of numbers.entries()) {
    const hosts = options.failed?.get(shard)
    if (hosts !== undefined) failed.set(at, hosts)
  }
  const lacking = Object.keys(map.hosts).filter((id) => registrationOf(map, kind, id) === undefined)
  return nextMoves(map, {
    ...options,
    failed,
    unsound: new Set([...(options.unsound ?? []), ...lacking]),
    isUnreached: (id, at) => options.isUnreached?.(id, numberOf(at)) === true,
    replicasOf: (at) => setOf(whole, numberOf(at))?.replicas,
  }).map((move) => ({ ...move, shard: numberOf(move.shard) }))
}

/**
 * The first voters of a new set, or without `kind` of new shards for the keys.
 *
 * Hosts that are down or have not registered the kind fill up the groups, so that a set
 * never acknowledges writes with fewer copies only because a host is still starting.
 *
 * @throws QuorateError `UNAVAILABLE` if the hosts with the kind would be no majority
 */
export function placeSet(
  map: ShardMap,
  {
    kind,
    shards,
    replicas,
  }: { readonly kind: string | undefined; readonly shards: number; readonly replicas: number },
  configured: HostZones | undefined,
  isReachable: (id: NodeId) => boolean,
): readonly (readonly NodeId[])[] {
  const zones = zonesOf(map, configured)
  const hosts = Object.keys(map.hosts)
  const lacking = hosts.filter((id) => kind !== undefined && !registrationOf(map, kind, id))
  const size = Math.min(replicas, hosts.length)
  if ((hosts.length - lacking.length) * 2 <= size) {
    throw new QuorateError(
      'UNAVAILABLE',
      `too few hosts run "${kind}" for ${size} replicas: enable it on ${lacking.join(', ')}`,
    )
  }
  const rankOf = (id: NodeId): number => {
    if (lacking.includes(id)) return 4
    return isReachable(id) ? ['active', 'cordoned', 'draining'].indexOf(map.hosts[id] as string) : 3
  }
  const loads = new Map<NodeId, number>()
  const loadOf = (id: NodeId): number => loads.get(id) ?? 0
  const count = (voters: readonly NodeId[]): void => {
    for (const id of voters) loads.set(id, loadOf(id) + 1)
  }
  for (const set of liveSets(map, kind)) for (const { voters } of set.shards) count(voters)
  return Array.from({ length: shards }, () => {
    const voters = spreadByRank(
      zones,
      hosts.toSorted((a, b) => loadOf(a) - loadOf(b)),
      size,
      rankOf,
    )
    count(voters)
    return voters
  })
}
