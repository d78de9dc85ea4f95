// Merges the entries of several shards into one page. It reads only the entries of the page, and one more key per shard.
import type { ByteWriter } from '@quorate/core'
import type { KeyCursor } from '@quorate/runtime/internal'
import { rawKey, writeRawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { KeyHeap } from '../key-heap.ts'
import { kvLimits } from '../limits.ts'
import { beginAnswer, decodeAnswer } from '../machine/query.ts'
import type { FoundEntry } from '../machine/query.ts'
import type { FoundValue } from '../machine/result.ts'
import { encodeMergedPage } from '../protocol/merged-page.ts'
import type { MergedQuery } from '../protocol/merged-page.ts'

const NO_BYTES = new Uint8Array(0)
/** Most bytes that the response needs for a shard, or for an entry besides its key and value. */
const OVERHEAD_BYTES = 24

type Cursor = KeyCursor<FoundValue> & {
  /** Whether the range continues after the cursor's last entry. */
  readonly isPartial?: boolean
}

/** The range of one shard at one revision. */
export interface PageSource {
  readonly revision: number
  readonly cursor: Cursor
}

/** The source for a shard's response to an ordinary query; `undefined` if that is no page. */
export function loadedSource(body: Uint8Array): PageSource | undefined {
  const page = decodeAnswer(body)
  if (page.type !== 'range' && page.type !== 'lasting') return undefined
  let at = 0
  const keyAt = (): RawKey | undefined =>
    page.entries[at] && rawKey((page.entries[at] as FoundEntry).key)
  const cursor = {
    isPartial: page.more,
    key: keyAt(),
    read: () => page.entries[at] as FoundEntry,
    next(): void {
      at++
      cursor.key = keyAt()
    },
  }
  return { revision: page.revision, cursor }
}

/**
 * The response to a merged query. It leaves out the shards without a source, and all shards if the result does not fit:
 * continuing after a part would read a shard at two revisions where its own page has one.
 */
export function mergePage(
  merged: MergedQuery,
  sources: readonly (PageSource | undefined)[],
  bytesMax: number,
): { readonly body: Uint8Array; readonly copiedBytes: number } {
  const cursors: Cursor[] = []
  for (const source of sources) if (source !== undefined) cursors.push(source.cursor)
  let writer = beginAnswer(merged.query.type, 0)
  const isComplete = writeEntries(
    writer,
    merged,
    cursors,
    bytesMax - OVERHEAD_BYTES * sources.length,
  )
  const copiedBytes = writer.length
  if (!isComplete) writer = beginAnswer(merged.query.type, 0)
  // No page follows.
  writer.uint8(0)
  const revisions = sources.map((source) => (isComplete ? source?.revision : undefined))
  return { body: encodeMergedPage(revisions, writer.view()), copiedBytes }
}

/** Returns whether it has written all that the query asks for. */
function writeEntries(
  writer: ByteWriter,
  { query, isWhole }: MergedQuery,
  cursors: readonly Cursor[],
  bytesMax: number,
): boolean {
  const heap = new KeyHeap(cursors, query.reverse)
  let left = Math.min(query.limit, kvLimits.pageEntriesMax)
  for (let { top } = heap; top !== undefined; top = heap.reorder()) {
    const key = top.key as RawKey
    const found = top.read()
    const value = query.keysOnly ? NO_BYTES : found.value
    if (left === 0 || writer.length + key.length + value.length + OVERHEAD_BYTES > bytesMax)
      return false
    writeRawKey(writer, key)
    writer.varint(found.version)
    if (query.type === 'lasting') writer.varint(found.ttlMs ?? 0)
    writer.bytes(value)
    if (--left === 0 && !isWhole) break
    top.next()
    if (top.key === undefined && top.isPartial === true) return false
  }
  return true
}
