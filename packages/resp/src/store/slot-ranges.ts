// Assigns the 16,384 slots to hosts, for the replies to cluster clients. Every host serves every key, so an
// outdated assignment only costs a network hop.
import type { ShardId } from '@quorate/core'
import { REDIS_SLOTS, redisSlot } from '@quorate/ring'

/** The first and the last slot of a range. */
export type SlotRange = readonly [first: number, last: number]

/** Another partitioner does not agree on so many keys by chance. */
const PROBES = Array.from({ length: 64 }, (_, at) => `${String.fromCodePoint(48 + at)}/${at}`)

function shardOfSlot(slot: number, shards: number): ShardId {
  return Math.floor((slot * shards) / REDIS_SLOTS)
}

/** Whether each shard of a store is a range of slots, as with `redisSlotHash`. */
export function hasSlotShards(
  shardOf: (key: string) => ShardId | undefined,
  shards: number,
): boolean {
  return PROBES.every((key) => shardOf(key) === shardOfSlot(redisSlot(key), shards))
}

/**
 * The slots of each host, where shards are ranges of slots: those of the shards that it leads.
 *
 * @param leaders - for each shard the index of its leader, or -1 if that is none of the hosts
 */
export function slotsOfLeaders(hosts: number, leaders: readonly number[]): readonly SlotRange[][] {
  const owners = leaders.map((leader, shard) => (leader < 0 ? shard % hosts : leader))
  const ranges = Array.from({ length: hosts }, (): [number, number][] => [])
  // Clients know only hosts that have a slot, and need the others when a leader fails.
  const idle = [...ranges.keys()].filter((host) => !owners.includes(host))
  for (let slot = 0; slot < REDIS_SLOTS; slot++) {
    const own = ranges[idle[slot] ?? (owners[shardOfSlot(slot, owners.length)] as number)]
    const last = own?.at(-1)
    if (last?.[1] === slot - 1) last[1] = slot
    else own?.push([slot, slot])
  }
  return ranges
}

/** The slots of each host with any other partitioner: one range, in proportion to the shards that it leads. */
export function slotsByShare(hosts: number, leaders: readonly number[]): readonly SlotRange[][] {
  // One more share for each host, so that each has a slot.
  const sharesBefore = (host: number): number =>
    host + leaders.filter((leader) => leader >= 0 && leader < host).length
  const firstOf = (host: number): number =>
    Math.floor((REDIS_SLOTS * sharesBefore(host)) / sharesBefore(hosts))
  return Array.from({ length: hosts }, (_, host) => [[firstOf(host), firstOf(host + 1) - 1]])
}
