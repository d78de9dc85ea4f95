// Compaction by key: rewrites closed segments without the records that later ones replace. Each replica does so by itself;
// offsets stay as they are.
import { ByteWriter } from '@quorate/core'
import { makeBatch, recordsOf, writeRecord } from '../wire/batch.ts'
import type { SegmentWriter } from './segment-writer.ts'
import type { Segment, SegmentFiles } from './segments.ts'
import { sizeOf } from './segments.ts'

/** The memory for the keys of one pass. Further records wait for the next one. */
const KEYS_BYTES_MAX = 33_554_432
const KEY_OVERHEAD_BYTES = 80

/** How far a replica is compacted. */
export interface Cleaned {
  /** Keys are unique before this offset. */
  readonly offset: number
  /** Tombstones before an offset have survived a pass at this time. */
  readonly tombstones?: { readonly offset: number; readonly sinceMs: number } | undefined
  /** The offset after the last tombstone that was removed. */
  readonly dropped?: number | undefined
}

export interface Pass {
  /** All closed segments, pinned. */
  readonly segments: readonly Segment[]
  readonly cleaned: Cleaned
  readonly nowMs: number
  readonly tombstoneMs: number
  /** The lowest offset of a consumer group. Tombstones from there on stay, however old. */
  readonly consumed?: number
  readonly signal: AbortSignal
  readonly keysBytesMax?: number
}

/** Tombstones before this offset have expired. */
function horizon({ cleaned: { tombstones }, nowMs, tombstoneMs }: Pass): number {
  return tombstones !== undefined && nowMs - tombstones.sinceMs >= tombstoneMs
    ? tombstones.offset
    : 0
}

/** A pass is due once half of the bytes are new, which bounds write amplification, or when tombstones have expired. */
export function isDue(pass: Pass): boolean {
  const dirty = sizeOf(pass.segments.filter(({ end }) => end > pass.cleaned.offset))
  return horizon(pass) > 0 || (dirty > 0 && dirty * 2 >= sizeOf(pass.segments))
}

function nameOf(key: Uint8Array | undefined): string {
  return key === undefined
    ? ''
    : Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}

/** The last offset of each key among the new records before `end`. */
async function latestOffsets(
  store: SegmentFiles,
  pass: Pass,
): Promise<{ latest: Map<string, number>; end: number }> {
  const latest = new Map<string, number>()
  let end = pass.cleaned.offset
  let room = pass.keysBytesMax ?? KEYS_BYTES_MAX
  for await (const batch of store.scan(pass.segments, { offset: end })) {
    pass.signal.throwIfAborted()
    for (const { key, offset } of recordsOf(batch)) {
      const name = nameOf(key)
      if (!latest.has(name)) room -= name.length + KEY_OVERHEAD_BYTES
      latest.set(name, offset)
    }
    end = batch.end
    if (room <= 0) break
  }
  return { latest, end }
}

/** Writes the surviving records to `output`; returns the segments that it replaces, and the progress. */
export async function compact(
  store: SegmentFiles,
  pass: Pass,
  output: SegmentWriter,
): Promise<{ replaced: readonly Segment[]; cleaned: Cleaned }> {
  const { latest, end } = await latestOffsets(store, pass)
  const replaced = pass.segments.filter((_, at) => (pass.segments[at - 1]?.end ?? 0) < end)
  const expired = horizon(pass)
  let tombstones = expired > 0 ? undefined : pass.cleaned.tombstones
  let { dropped } = pass.cleaned
  for await (const batch of store.scan(replaced, { offset: 0 })) {
    pass.signal.throwIfAborted()
    const kept = new ByteWriter()
    let next = batch.base
    for (const record of recordsOf(batch)) {
      const { key, value, offset } = record
      if ((latest.get(nameOf(key)) ?? 0) > offset) continue
      if (value === null && offset < expired && offset < (pass.consumed ?? Infinity)) {
        dropped = Math.max(dropped ?? 0, offset + 1)
        continue
      }
      if (value === null && offset < end) tombstones ??= { offset: end, sinceMs: pass.nowMs }
      writeRecord(kept, record, offset - next)
      next = offset + 1
    }
    if (kept.length > 0) await output.add(makeBatch({ ...batch, records: kept.view() }))
  }
  await output.sync()
  return { replaced, cleaned: { offset: end, tombstones, dropped } }
}
