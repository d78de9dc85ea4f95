// One numbering for all shards of a map, so that moves and repairs need not know about sets. "The store's own shards" are
// those of the key-value store, and keep their numbers. The shards of a topic or a custom store form a set, whose shard `n`
// has the number `id * 2^20 + n`.
import type { GroupId, NodeId, ShardId } from '@quorate/core'
import { memoized } from '../memoized.ts'
import { isInLayout } from '../protocol/reshard.ts'
import type { KindHost, PlacedSet, ShardMap, ShardPlacement } from '../protocol/shard-map.ts'

const STRIDE = 2 ** 20

/** A shard's number in the map, and its placement. */
export type NumberedShard = readonly [ShardId, ShardPlacement]

const setsById = memoized((sets: readonly PlacedSet[]) => new Map(sets.map((set) => [set.id, set])))

/** The placements of a set, with their numbers in the map. */
export const shardsOfSet: (set: PlacedSet) => readonly NumberedShard[] = memoized(
  ({ id, shards }: PlacedSet) =>
    shards.map((held, shard) => [shardNumber(id, shard), held] as const),
)

const shardsOfSets = memoized((sets: readonly PlacedSet[]) => {
  const all: NumberedShard[] = []
  for (const set of sets) for (const shard of shardsOfSet(set)) all.push(shard)
  return all
})

/** The shards of all sets, in order of number. Those of deleted sets have no voters. */
export function setShards({ sets }: ShardMap): readonly NumberedShard[] {
  return sets === undefined ? [] : shardsOfSets(sets)
}

/** The store's own shards, then those of all sets. */
export function allShards(map: ShardMap): readonly NumberedShard[] {
  return [...map.shards.entries(), ...setShards(map)]
}

/** The number in the map of a set's shard; `NaN`, which no shard has, if the arguments name none. */
export function shardNumber(set: number, shard: ShardId): ShardId {
  return Number.isInteger(set) && set >= 1 && shard >= 0 && shard < STRIDE
    ? set * STRIDE + shard
    : NaN
}

export function isSetShard(shard: ShardId): boolean {
  return shard >= STRIDE
}

/** The number of a shard within its set. */
export function indexInSet(shard: ShardId): ShardId {
  return shard % STRIDE
}

/** The default group IDs of a cluster's sets, which all custom stores have. */
export function groupTemplate(cluster: string): string {
  return `${cluster}-s{set}-{shard}`
}

export function setIdOf(shard: ShardId): number {
  return Math.floor(shard / STRIDE)
}

/** The set of a shard, also if it is deleted. */
export function setOf({ sets }: ShardMap, shard: ShardId): PlacedSet | undefined {
  return sets && setsById(sets).get(setIdOf(shard))
}

/** The sets that are not deleted. */
export function liveSets(
  { sets = [] }: Pick<ShardMap, 'sets'>,
  kind?: string,
): readonly PlacedSet[] {
  return sets.filter((set) => set.deletedFrom === undefined && set.kind === (kind ?? set.kind))
}

export function placementOf(map: ShardMap, shard: ShardId): ShardPlacement | undefined {
  return isSetShard(shard) ? setOf(map, shard)?.shards[indexInSet(shard)] : map.shards[shard]
}

/** The map with another placement of an existing shard. */
export function withShard(map: ShardMap, shard: ShardId, next: ShardPlacement): ShardMap {
  const set = setOf(map, shard)
  if (set === undefined) return { ...map, shards: map.shards.with(shard, next) }
  return withSet(map, { ...set, shards: set.shards.with(indexInSet(shard), next) })
}

/** The map with a new version of an existing set. */
export function withSet(map: ShardMap, next: PlacedSet): ShardMap {
  return { ...map, sets: map.sets?.map((set) => (set.id === next.id ? next : set)) }
}

/** Names a shard for operators. */
export function shardName(map: ShardMap, shard: ShardId): string {
  const set = setOf(map, shard)
  if (set === undefined) return `shard ${shard}`
  const isOld = map.reshards?.some(({ from }) => isInLayout(from, shard)) === true
  const part = isOld ? ` of the old ${set.shards.length}` : ''
  return `shard ${indexInSet(shard)}${part} of ${set.kind} ${JSON.stringify(set.name)}`
}

/** The consensus group of a set's shard. */
export function groupOfShard({ group }: Pick<PlacedSet, 'group'>, shard: ShardId): GroupId {
  return group.replace('{shard}', String(indexInSet(shard)))
}

/** The consensus groups of a set. */
export const groupsOf: (set: PlacedSet) => ReadonlySet<GroupId> = memoized(
  (set: PlacedSet) => new Set(set.shards.map((_, shard) => groupOfShard(set, shard))),
)

/** Whether a host has a replica of a shard, or is receiving one. */
export function isHolder(held: ShardPlacement | undefined, id: NodeId): boolean {
  return held?.voters.includes(id) === true || held?.move?.to.includes(id) === true
}

/** The hosts that have a replica of a shard, or are receiving one. */
export function holdersOf({ voters, move }: ShardPlacement): readonly NodeId[] {
  return move === undefined ? voters : [...new Set([...voters, ...move.to])]
}

/** The hosts that have a replica of a shard or of the map, or are receiving one. */
export const hostsWithReplicas: (map: ShardMap) => readonly NodeId[] = memoized((map: ShardMap) => {
  const holders = allShards(map).flatMap(([, held]) => holdersOf(held))
  return [...new Set([...(map.map?.hosts ?? []), ...(map.map?.move?.to ?? []), ...holders])]
})

/** The hosts that have replicas, or may receive some. */
export const hostsInUse: (map: ShardMap) => readonly NodeId[] = memoized((map: ShardMap) => {
  const states = Object.entries(map.hosts)
  const active = states.flatMap(([id, state]) => (state === 'active' ? id : []))
  return [...new Set([...active, ...hostsWithReplicas(map)])]
})

/** What the map records of a kind on a host. */
export function registrationOf(
  { kinds }: ShardMap,
  kind: string,
  host: NodeId,
): KindHost | undefined {
  return kinds?.find(({ name }) => name === kind)?.hosts.find(({ id }) => id === host)
}

/** Whether something about a shard is being changed, so that nothing else may be. */
export function isBusy(held: ShardPlacement): boolean {
  const { move, handover, receiving, forgetting } = held
  return [move, handover, receiving, forgetting].some((one) => one !== undefined)
}
