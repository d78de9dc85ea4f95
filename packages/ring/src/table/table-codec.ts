// A table of shards as bytes: one or two for each replica.
import { checkInteger } from '@quorate/core/internal'
import { murmur3 } from '../hashes/murmur3.ts'
import { slotRule } from './redis-slots.ts'
import { partsOf, SHARDS_MAX, tableOf } from './shard-table.ts'
import type { ShardTable, ShardTableOptions } from './shard-table.ts'
import { equalArcs } from './table-parts.ts'
import { closeFrame, malformed, openFrame, readFrame } from '../snapshot-frame.ts'
import { REPLICAS_MAX } from '../zones.ts'

const KIND = 2

/**
 * Serializes a shard table to checksummed bytes for {@link decodeTable}.
 *
 * @throws `TypeError` if the table was not created by this package.
 *
 * @example
 * ```ts
 * import { encodeTable, shardTable } from '@quorate/ring'
 *
 * const bytes = encodeTable(shardTable({ members: ['a', 'b', 'c'] }))
 * ```
 */
export function encodeTable(table: ShardTable): Uint8Array {
  const parts = partsOf(table)
  const writer = openFrame(KIND, { ...parts, hash: parts.rule.name })
  writer.varint(parts.shards)
  writer.varint(parts.replicas)
  writer.varint(parts.rows.width)
  for (const owner of parts.rows.owners) writer.varint(owner)
  return closeFrame(writer)
}

/**
 * Restores a shard table from the output of {@link encodeTable}.
 *
 * @param options The original `hash` and `hashTags`, if they were not the defaults. A table of `redisSlots` needs none.
 * @throws `MALFORMED` if the bytes are corrupt, or were written with another `hash` or `hashTags`.
 *
 * @example
 * ```ts
 * import { decodeTable, encodeTable, shardTable } from '@quorate/ring'
 *
 * const table = shardTable({ members: ['a', 'b', 'c'] })
 * const copy = decodeTable(encodeTable(table))
 * console.log(copy.fingerprint === table.fingerprint) // → true
 * ```
 */
export function decodeTable(
  bytes: Uint8Array,
  options: Pick<ShardTableOptions, 'hash' | 'hashTags'> = {},
): ShardTable {
  const arcs = equalArcs(options.hash ?? murmur3, options.hashTags ?? true)
  const { head, body } = readFrame(bytes, KIND, arcs.name, slotRule.name)
  const rule = head.hash === arcs.name ? arcs : slotRule
  const shards = checkInteger('shards', body.varint(), 1, SHARDS_MAX)
  const replicas = checkInteger('replicas', body.varint(), 1, REPLICAS_MAX)
  const width = body.varint()
  if (width > replicas || shards * width > body.remaining) throw malformed('its rows are cut off')
  const owners = new Uint16Array(shards * width)
  for (let i = 0; i < owners.length; i++) {
    const owner = body.varint()
    const row = owners.subarray(i - (i % width), i)
    if (owner >= head.members.length || row.includes(owner)) {
      throw malformed(`shard ${Math.floor(i / width)} has a replica twice or without a member`)
    }
    owners[i] = owner
  }
  body.end()
  return tableOf({ ...head, shards, replicas, rule, rows: { width, owners } })
}
