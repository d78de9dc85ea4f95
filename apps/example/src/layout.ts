// Derives from the shard map which shards serve now, and which of them has a key.
// The partitioner in `compose.ts` gives only the shards of a new cluster.
import type { PlacedSet, ReshardProgress, ShardMap, ShardPlacement } from '@quorate/cluster'
import { hashRing, redisSlotHash } from '@quorate/ring'
import { partitioner } from './compose.ts'

export interface Shard extends ShardPlacement {
  /** The ID of the shard's consensus group. */
  group: string
  /** The shard's number in its set. During a reshard, an old and a new shard can have the same number. */
  number: number
  /** The shard's part of the ring, in shares of the full circle. */
  arc: [from: number, to: number]
  /** Whether the running reshard has created the shard. */
  isNew: boolean
}

export interface Layout {
  /** The shards that serve, in the order of the ring. `shardOf` returns a position in this list. */
  shards: Shard[]
  /** Shards that a reshard has yet to fill, or has replaced. The cluster deletes the latter after ten minutes. */
  idle: Shard[]
  /** Present while a reshard runs. */
  reshard: ReshardProgress | undefined
  shardOf: (key: string) => number
}

export function layoutOf({ sets = [], reshards = [] }: ShardMap): Layout {
  const last = reshards.at(-1)
  if (last === undefined) {
    const shardOf = (key: string): number => partitioner.shardOf(key)
    return { shards: shardsOf(sets[0]), idle: [], reshard: undefined, shardOf }
  }
  // Each reshard adds a set of shards, which gets the ID of the reshard.
  const newSet = sets.find(({ id }) => id === last.id)
  const oldSet = sets.find(({ id }) => id === reshards.at(-2)?.id) ?? sets[0]
  const [from, to, steps, stepsDone] = [
    last.from.shards,
    last.to.shards,
    last.steps,
    last.floors.length,
  ]
  const isRunning = stepsDone < steps
  // Each step replaces an equal part of the ring, clockwise from the top.
  const [replaced, filled] = [(from / steps) * stepsDone, (to / steps) * stepsDone]
  const shards = [
    ...shardsOf(newSet, isRunning).slice(0, filled),
    ...(isRunning ? shardsOf(oldSet).slice(replaced) : []),
  ]
  const serving = new Set(shards.map(({ group }) => group))
  const hash = last.hash === 'redis-slot' ? redisSlotHash : undefined
  const oldRing = hashRing({ shards: from, hash })
  const newRing = hashRing({ shards: to, hash })
  return {
    shards,
    idle: sets.flatMap((set) => shardsOf(set)).filter(({ group }) => !serving.has(group)),
    reshard: isRunning ? { from, to, steps, stepsDone } : undefined,
    shardOf(key) {
      const added = newRing.shardOf(key)
      return added < filled ? added : filled + oldRing.shardOf(key) - replaced
    },
  }
}

function shardsOf(set: PlacedSet | undefined, isNew = false): Shard[] {
  if (set === undefined || set.deletedFrom !== undefined) return []
  return set.shards.map((placement, at, { length }) => ({
    ...placement,
    group: set.group.replace('{shard}', String(at)),
    number: at,
    arc: [at / length, (at + 1) / length],
    isNew,
  }))
}
