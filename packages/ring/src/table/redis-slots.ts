// The slots of Redis Cluster: 16,384 of them, by CRC-16 of the hash tag. The table that places
// them is the same that places any shards.
import type { Key } from '@quorate/core'
import { crc16 } from '../hashes/crc16.ts'
import type { KeyHash } from '../hashes/hash.ts'
import { tagEnd, tagStart } from '../key.ts'
import { tableByRule, tableFromJson } from './shard-table.ts'
import type { ShardTable, ShardTableJson, ShardTableOptions } from './shard-table.ts'
import type { ShardRule } from './table-parts.ts'
import { checkPlacementOptions } from '../options.ts'

/** Number of hash slots in Redis Cluster. */
export const REDIS_SLOTS = 16_384

function hashOfTag(key: Key): number {
  const start = tagStart(key)
  return crc16.hash(key, 0, start, tagEnd)
}

/**
 * Returns the Redis Cluster hash slot of a key, as `CLUSTER KEYSLOT` does.
 *
 * Slots range from 0 to 16,383. Keys with equal hash tags share a slot.
 *
 * @example
 * ```ts
 * import { redisSlot } from '@quorate/ring'
 *
 * console.log(redisSlot('foo'), redisSlot('{foo}/bar')) // → 12182 12182
 * ```
 */
export function redisSlot(key: Key): number {
  return hashOfTag(key) % REDIS_SLOTS
}

/**
 * A hash function that makes each shard of a table a range of Redis Cluster slots.
 *
 * The slot is in the upper 14 of the 32 bits, which gives too few values for a ring of virtual
 * nodes.
 *
 * @example
 * ```ts
 * import { hashRing, redisSlotHash } from '@quorate/ring'
 *
 * const table = hashRing({ members: ['a'], shards: 16, hash: redisSlotHash })
 * ```
 */
export const redisSlotHash: KeyHash = {
  name: 'redis-slot',
  bits: 32,
  hash: (key, seed, from, to) => (crc16.hash(key, seed, from, to) << 18) >>> 0,
}

/** Maps a key to its slot. */
export const slotRule: ShardRule = {
  name: 'crc16/tags',
  hash: hashOfTag,
  shardOf: (key, shards) => hashOfTag(key) % shards,
}

/** Options of {@link redisSlots}: those of a table, except for the ones that Redis fixes. */
export type RedisSlotsOptions = Omit<ShardTableOptions, 'shards' | 'hash' | 'hashTags'>

/**
 * Creates a shard table with one shard for each of Redis Cluster's 16,384 hash slots.
 *
 * `shardOf` honours hash tags, and returns the same slot as `CLUSTER KEYSLOT`.
 *
 * @throws `INVALID_MEMBERSHIP` if a member's ID, weight or zone is invalid, or an ID is repeated.
 * @throws `INVALID_OPTIONS` if an option is out of range.
 * @throws `LIMIT_EXCEEDED` if there are more than 1,024 members.
 *
 * @example
 * ```ts
 * import { redisSlots } from '@quorate/ring'
 *
 * const table = redisSlots({ members: ['a', 'b', 'c'], replicas: 1 })
 * console.log(table.shardOf('foo')) // → 12182
 * ```
 */
export function redisSlots(options: RedisSlotsOptions): ShardTable {
  checkPlacementOptions('redisSlots', options, ['replicas'])
  return tableByRule({ ...options, shards: REDIS_SLOTS }, slotRule)
}

/**
 * Restores a table of Redis slots from its JSON form.
 *
 * @throws `MALFORMED` if the JSON has another kind, format or hash, or its owners are inconsistent.
 *
 * @example
 * ```ts
 * import { redisSlots, redisSlotsFrom } from '@quorate/ring'
 *
 * const saved = JSON.stringify(redisSlots({ members: ['a'], replicas: 1 }))
 * const table = redisSlotsFrom(JSON.parse(saved))
 * ```
 */
export function redisSlotsFrom(json: ShardTableJson): ShardTable {
  return tableFromJson(json, slotRule)
}
