// The slots of Redis Cluster: 16,384 of them, by CRC-16 of the hash tag. The table that places
// them is the same that places any shards.
import type { Key } from '@quorate/core'
import { crc16 } from '../hashes/crc16.ts'
import type { KeyHash } from '../hashes/hash.ts'
import { tagEnd, tagStart } from '../key.ts'
import { tableByRule, tableFromJson } from './shard-table.ts'
import type { ShardTable, ShardTableJson, ShardTableOptions } from './shard-table.ts'
import type { ShardRule } from './table-parts.ts'

/** How many slots a Redis Cluster has. */
export const REDIS_SLOTS = 16_384

function hashOfTag(key: Key): number {
  const start = tagStart(key)
  return crc16.hash(key, 0, start, tagEnd)
}

/** The slot of a key, 0 to 16,383, as `CLUSTER KEYSLOT` answers it: keys with equal hash tags share one. */
export function redisSlot(key: Key): number {
  return hashOfTag(key) % REDIS_SLOTS
}

/**
 * The slot of a key in the upper 14 of 32 bits. With `hashRing({ members, shards, hash: redisSlotHash })` each shard is a
 * range of slots of Redis Cluster. It has too few values for a ring of virtual nodes.
 */
export const redisSlotHash: KeyHash = {
  name: 'redis-slot',
  bits: 32,
  hash: (key, seed, from, to) => (crc16.hash(key, seed, from, to) << 18) >>> 0,
}

const rule: ShardRule = {
  name: 'crc16/tags',
  hash: hashOfTag,
  shardOf: (key, shards) => hashOfTag(key) % shards,
}

/** Options of {@link redisSlots}: those of a table, except for the ones that Redis fixes. */
export type RedisSlotsOptions = Omit<ShardTableOptions, 'shards' | 'hash' | 'hashTags'>

/**
 * Makes a table of the 16,384 slots of Redis Cluster: `shardOf` is the slot of a key, with hash
 * tags, as `CLUSTER KEYSLOT` answers it.
 *
 * @throws QuorateError `INVALID_MEMBERSHIP`, `INVALID_OPTIONS` or `LIMIT_EXCEEDED`
 */
export function redisSlots(options: RedisSlotsOptions): ShardTable {
  return tableByRule({ ...options, shards: REDIS_SLOTS }, rule)
}

/**
 * Restores a table of Redis slots.
 *
 * @throws QuorateError `MALFORMED` where the data is not one
 */
export function redisSlotsFrom(json: ShardTableJson): ShardTable {
  return tableFromJson(json, rule)
}
