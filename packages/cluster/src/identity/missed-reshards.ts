// Brings a surviving shard map up to date with the reshards that hosts have recorded beside it. Without them, a recovered map
// would route keys to shards that are permanently sealed.
import type { Reshard } from '../protocol/reshard.ts'
import { reshardsOf } from '../protocol/reshard.ts'
import type { PlacedSet, ShardMap } from '../protocol/shard-map.ts'
import { fingerprint } from '../routing/fingerprint.ts'
import { tableOf } from '../routing/layouts.ts'
import { canonicalSet } from '../map/canonical-map.ts'
import { liveSets, shardNumber } from '../map/shards.ts'

type Resharded = Pick<ShardMap, 'sets' | 'reshards'>

/**
 * Adds the reshards and steps that a map lacks. The shards of added sets have no voters, and `shards` is not extended.
 *
 * @param committed - from maps that a quorum has confirmed, with those of each store in order
 */
export function withMissedReshards<T extends Resharded>(map: T, committed: readonly Reshard[]): T {
  return committed.reduce((merged, reshard) => ({ ...merged, ...added(merged, reshard) }), map)
}

function added(map: Resharded, reshard: Reshard): Resharded {
  const { id, store, from, floors, isRetired } = reshard
  const { reshards = [], sets } = map
  const earlier = reshardsOf(map, store)
  const own = earlier.find((each) => each.from.first === from.first)
  if (own?.id === id) {
    const isAhead = floors.length > own.floors.length || isRetired === true
    return isAhead ? { reshards: reshards.with(reshards.indexOf(own), reshard) } : {}
  }
  // Another reshard of the same shards is at the end of a log, and was never committed.
  const next = [...reshards.filter((each) => each !== own), reshard]
  if (store === undefined) return { reshards: next }
  const old = liveSets(map).find((set) => shardNumber(set.id, 0) === from.first)
  if (old === undefined) return {}
  const others = (sets ?? []).filter((set) => set.id !== own?.id)
  return { reshards: next, sets: [...others, successorOf(old, reshard)] }
}

function successorOf(
  { kind, name, replicas, settings, group }: PlacedSet,
  { id, hash, to }: Reshard,
): PlacedSet {
  return canonicalSet({
    id,
    kind,
    name,
    replicas,
    settings: { ...(settings as object), hashing: ~fingerprint(tableOf(hash, to.shards)) >>> 0 },
    group: group.replace(/\d+-\{shard\}$/, `${id}-{shard}`),
    shards: Array.from({ length: to.shards }, () => ({ epoch: 1, voters: [] })),
  })
}
