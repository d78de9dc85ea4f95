// Finds the hash shards that can hold keys of a range: one, if all its keys start with the same complete {tag}.
import { compareBytes } from '@quorate/core/internal'
import type { Partitioner, ShardId } from '@quorate/core'
import { prefixEnd } from '../key.ts'
import type { ByteRange } from '../machine/range-transfer-command.ts'
import type { Router } from './router.ts'

const OPEN = 0x7b
const CLOSE = 0x7d
const PROBES = 32

/** Whether the tag of a key alone decides its shard. Only the tables of the ring package declare that. */
export function usesHashTags(
  partitioner: Pick<Partitioner, 'shardOf'> & { readonly hash?: unknown },
): boolean {
  if (typeof partitioner.hash !== 'string' || !partitioner.hash.endsWith('/tags')) return false
  // A custom hash function may ignore the bounds of the tag.
  for (let at = 0; at < PROBES; at++) {
    if (partitioner.shardOf(`{${at}}`) !== partitioner.shardOf(`{${at}}/${at}`)) return false
  }
  return true
}

/** The shards that a scan of a range must read, in ascending order. */
export function shardsOfRange(router: Router, range: ByteRange): readonly ShardId[] {
  const prefix = router.hashTags === true ? taggedPrefix(range) : undefined
  const only = prefix && router.shardOf(prefix)
  return only === undefined ? router.routes.serving.map(({ shard }) => shard) : [only]
}

/** A prefix of all keys of the range that ends with their tag. An empty `{}` is no tag. */
function taggedPrefix({ start, end }: ByteRange): Uint8Array | undefined {
  const open = start.indexOf(OPEN)
  const close = open < 0 ? -1 : start.indexOf(CLOSE, open)
  if (close <= open + 1 || end.length === 0) return undefined
  const prefix = start.subarray(0, close + 1)
  return compareBytes(end, prefixEnd(prefix)) <= 0 ? prefix : undefined
}
