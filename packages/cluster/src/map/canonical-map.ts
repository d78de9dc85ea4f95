// Gives the fields of a shard map one order, so that equal maps have equal snapshots. Insertion order differs between
// replicas: a field set to `undefined` keeps its position in memory, but loses it when a snapshot is restored.
import type { PlacedSet, ShardMap } from '../protocol/shard-map.ts'

/** The fields of an initial map, in the order that every release writes them. */
const LEADING_FIELDS: readonly (keyof ShardMap)[] = [
  'version',
  'replicas',
  'shards',
  'hosts',
  'paused',
  'map',
]

/** A shallow copy for serialisation. The contents of `settings` keep their order, because they are compared as JSON text. */
export function canonicalMap(map: ShardMap): object {
  return sortFields({ ...map, sets: map.sets?.map(canonicalSet) }, LEADING_FIELDS)
}

/** The same for one set. */
export function canonicalSet(set: PlacedSet): PlacedSet {
  return sortFields({ ...set }) as PlacedSet
}

function sortFields(
  value: Readonly<Record<string, unknown>>,
  leading: readonly string[] = [],
): object {
  const names = new Set([...leading, ...Object.keys(value).sort()])
  return Object.fromEntries([...names].map((name) => [name, value[name]]))
}
