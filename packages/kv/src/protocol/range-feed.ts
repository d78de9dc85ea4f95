// The request by which a split or merge gets the keys that have changed while it copies a range, and its response.
import { ByteReader, ByteWriter } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { RangeJson } from '../machine/key-range.ts'
import { readSentEntry, writeSentEntry } from '../machine/range-transfer-command.ts'
import type { SentEntry } from '../machine/range-transfer-command.ts'

/** To the leader of the source shard. */
export interface FeedRequest {
  readonly op: 'range-feed'
  readonly shard: ShardId
  /** The keys to track. */
  readonly range: RangeJson
  /** The keys strictly between these bounds are dropped, since the copy has yet to read them. */
  readonly unread?: RangeJson | undefined
  /** The `position` of the previous page. Without it, a new feed begins. */
  readonly after?: string | undefined
}

/** The current entries of keys that have changed. */
export interface FeedPage {
  readonly position: string
  readonly entries: readonly SentEntry[]
  readonly more: boolean
}

export function encodeFeedPage({ position, entries, more }: FeedPage): Uint8Array {
  const writer = new ByteWriter()
  writer.text(position)
  writer.uint8(Number(more))
  for (const entry of entries) writeSentEntry(writer, entry)
  return writer.finish()
}

/** @throws QuorateError `MALFORMED` */
export function decodeFeedPage(bytes: Uint8Array): FeedPage {
  const reader = new ByteReader(bytes)
  const [position, more] = [reader.text(), reader.uint8() === 1]
  const entries: SentEntry[] = []
  while (reader.remaining > 0) entries.push(readSentEntry(reader))
  return { position, entries, more }
}
