// Restores a store from its section of a backup. The section holds one snapshot for each shard. If
// the store still assigns keys to shards as it did at the time of the backup, each snapshot is
// restored whole. Otherwise each key is sent to the shard that it now belongs to.
import { ByteWriter, encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { Repartition, isMovedError } from '@quorate/runtime/internal'
import { PAGE_BYTES } from '../backup/records.ts'
import { SHARD_END } from '../protocol/sections.ts'
import type { ShardUpload } from './shard-upload.ts'
import type { StoreSpec } from './spec.ts'

/**
 * A store's backup section is a sequence of binary records, whose first byte is one of these types.
 * Each snapshot consists of a `begin`, any number of `data` records, and an `end`. A snapshot
 * without an `end` was interrupted, and the next `begin` starts that shard's snapshot again.
 *
 * The section of a store with `perKey` starts with a `layout` record, which holds the number of
 * shards and the partitioner's fingerprint. The backup's manifest also holds these values, but the
 * importing code has no access to the manifest.
 */
export const RECORDS: Readonly<Record<'begin' | 'data' | 'end' | 'layout', number>> = {
  begin: 0,
  data: 1,
  end: SHARD_END,
  layout: 3,
}
/**
 * An import uploads its buffered text once that text exceeds this many characters, counted over all
 * shards.
 */
const BUFFER_LENGTH_MAX = 4_194_304
const PARALLEL_SHARDS = 16

type Records = AsyncIterable<Uint8Array>
type Open = (shard: ShardId) => ShardUpload

/**
 * Restores the first snapshot into shard 0, the second into shard 1, and so on. Each snapshot is
 * restored unchanged, including its client sessions. Its lines are joined into pages, because each
 * page costs a log entry and two synced writes.
 */
export async function importSnapshots(records: Records, open: Open): Promise<void> {
  let shard = 0
  let upload: ShardUpload | undefined
  const page = new ByteWriter(PAGE_BYTES)
  try {
    for await (const record of records) {
      if (record[0] !== RECORDS.data || page.length + record.length > PAGE_BYTES) {
        await upload?.write(page.finish())
        page.reset()
      }
      if (record[0] === RECORDS.begin) upload = open(shard)
      else if (record[0] === RECORDS.data) page.raw(record.subarray(1))
      else if (record[0] === RECORDS.end) {
        await upload?.commit()
        shard++
      }
    }
  } finally {
    await upload?.close()
  }
}

/**
 * Restores each key into the shard that `partitioner` assigns to it. All keys are uploaded before
 * the first shard commits its new state.
 */
export async function importRepartitioned(
  records: Records,
  partitioner: StoreSpec['partitioner'],
  open: Open,
): Promise<void> {
  const uploads = Array.from({ length: partitioner.shards }, (_, shard) => open(shard))
  const repartition = new Repartition(partitioner)
  const flush = (): Promise<void> =>
    inGroups(repartition.take(), async ([shard, text]) => uploads[shard]?.write(encodeUtf8(text)))
  try {
    await inGroups(uploads, (upload) => upload.write(encodeUtf8(repartition.firstLine())))
    for (const upload of uploads) upload.keep()
    for await (const record of records) {
      feed(repartition, record)
      if (record[0] === RECORDS.begin) for (const upload of uploads) upload.undo()
      if (record[0] === RECORDS.end || repartition.bufferedLength > BUFFER_LENGTH_MAX) await flush()
      if (record[0] === RECORDS.end) for (const upload of uploads) upload.keep()
    }
    const lastLine = encodeUtf8(repartition.lastLine())
    await inGroups(uploads, (upload) => upload.write(lastLine))
    // Commit one shard at a time to save memory. During a commit, a replica holds both its old and
    // its new state.
    for (const upload of uploads) await upload.commit()
  } finally {
    await Promise.all(uploads.map((upload) => upload.close()))
  }
}

/**
 * Returns the size in bytes that each shard would have after {@link importRepartitioned}. The sizes
 * are measured in the same way as for a host's quota.
 */
export async function repartitionedSizes(
  records: Records,
  partitioner: StoreSpec['partitioner'],
): Promise<readonly number[]> {
  const repartition = new Repartition(partitioner)
  for await (const record of records) {
    feed(repartition, record)
    repartition.take()
  }
  return repartition.sizes
}

function feed(repartition: Repartition, record: Uint8Array): void {
  if (record[0] === RECORDS.begin) repartition.begin()
  else if (record[0] === RECORDS.data) repartition.read(record.subarray(1))
  else if (record[0] === RECORDS.end) repartition.end()
}

/**
 * Calls `run` for each item, concurrently in groups of `PARALLEL_SHARDS`. If a call fails, this
 * function waits for the rest of the group before it throws. The caller can then safely discard its
 * uploads, because nothing is still writing to them.
 */
export async function inGroups<T>(
  items: readonly T[],
  run: (item: T) => Promise<void>,
): Promise<void> {
  for (let from = 0; from < items.length; from += PARALLEL_SHARDS) {
    const running = items.slice(from, from + PARALLEL_SHARDS).map(run)
    const failures = (await Promise.allSettled(running)).flatMap((end) =>
      end.status === 'rejected' ? [end.reason as Error] : [],
    )
    // A "moved" error means that a reshard has replaced the shard, and the caller may react to it
    // by retrying. If there is also a different error, throw that error, so that the retry does not
    // hide it.
    const failure = failures.find((error) => !isMovedError(error)) ?? failures[0]
    if (failure !== undefined) throw failure
  }
}
