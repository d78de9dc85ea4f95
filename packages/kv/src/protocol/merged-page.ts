// One query for a range in several shards of a host, and its response. Each wraps the ordinary form for one shard.
import { ByteReader, ByteWriter, QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { decodeAnswer, decodeQuery } from '../machine/query.ts'
import type { FoundEntry, RangeQuery } from '../machine/query.ts'
import { transientBytes } from '../transient-bytes.ts'

/** Takes the place of the query version. */
const MERGED_VERSION = 0x4d
/** Most shards of one query. */
export const MERGED_SHARDS_MAX = 256

const writer = new ByteWriter(4_096)

/** The query for a page of a scan. */
export type PageQuery = RangeQuery & { readonly type: 'range' | 'lasting' }

/** A shard, and what the caller has seen of it. */
export interface MergedShard {
  readonly shard: ShardId
  readonly epoch: number
  readonly revisionMin: number
}

/** A decoded merged query. */
export interface MergedQuery {
  /** Whether the caller needs the whole range, and has no use for its first `limit` entries. */
  readonly isWhole: boolean
  /** In ascending order. The request is routed to the first. */
  readonly shards: readonly MergedShard[]
  readonly query: PageQuery
}

/** A decoded response. */
export interface MergedPage {
  /** For each shard of the query; `undefined`: it was left out, and must be read separately. */
  readonly revisions: readonly (number | undefined)[]
  /** Everything that the scan needs of the other shards, in its order. */
  readonly entries: readonly FoundEntry[]
}

/** Whether a query or a response is a merged one. */
export function isMerged(bytes: Uint8Array): boolean {
  return bytes[0] === MERGED_VERSION
}

/** Wraps an encoded {@link PageQuery}. */
export function encodeMergedQuery(
  shards: readonly MergedShard[],
  isWhole: boolean,
  query: Uint8Array,
): Uint8Array {
  writer.reset()
  writer.uint8(MERGED_VERSION)
  writer.uint8(isWhole ? 1 : 0)
  writer.varint(shards.length)
  for (const { shard, epoch, revisionMin } of shards) {
    writer.varint(shard)
    writer.varint(epoch)
    writer.varint(revisionMin)
  }
  writer.raw(query)
  return transientBytes.copy(writer.view())
}

/** @throws QuorateError `MALFORMED` */
export function decodeMergedQuery(bytes: Uint8Array): MergedQuery {
  const reader = new ByteReader(bytes)
  reader.uint8()
  const [flags, count] = [reader.uint8(), reader.count(3)]
  if (flags > 1) throw malformed(`unknown flags ${flags}`)
  if (count < 1 || count > MERGED_SHARDS_MAX)
    throw malformed(`it must have 1 to ${MERGED_SHARDS_MAX} shards, got ${count}`)
  const shards: MergedShard[] = []
  for (let previous = -1; shards.length < count;) {
    const shard = reader.varint()
    if (shard <= previous) throw malformed('its shards must ascend')
    shards.push({ shard, epoch: reader.varint(), revisionMin: reader.varint() })
    previous = shard
  }
  const query = decodeQuery(reader.raw(reader.remaining))
  if ((query.type !== 'range' && query.type !== 'lasting') || query.countOnly === true)
    throw malformed('it must list a range')
  return { isWhole: flags === 1, shards, query }
}

/** Wraps an encoded page. */
export function encodeMergedPage(revisions: MergedPage['revisions'], page: Uint8Array): Uint8Array {
  writer.reset()
  writer.uint8(MERGED_VERSION)
  for (const revision of revisions) writer.varint(revision === undefined ? 0 : revision + 1)
  writer.raw(page)
  return writer.finish()
}

/** @throws QuorateError `MALFORMED` */
export function decodeMergedPage(bytes: Uint8Array, shards: number): MergedPage {
  const reader = new ByteReader(bytes)
  if (reader.uint8() !== MERGED_VERSION) throw malformed('the host does not merge shards')
  const revisions: (number | undefined)[] = []
  while (revisions.length < shards) {
    const code = reader.varint()
    revisions.push(code === 0 ? undefined : code - 1)
  }
  const page = decodeAnswer(reader.raw(reader.remaining))
  if (page.type !== 'range' && page.type !== 'lasting')
    throw malformed('the response must be a page')
  return { revisions, entries: page.entries }
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed merged query: ${what}`)
}
