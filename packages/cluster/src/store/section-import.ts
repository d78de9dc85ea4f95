// Imports the snapshots in a store's backup section: each into its own shard, or record by record into other shards.
import { encodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { Repartition, isMovedError } from '@quorate/runtime/internal'
import type { ShardUpload } from './shard-upload.ts'
import type { StoreSpec } from './spec.ts'

/**
 * The first byte of a record of the section. A snapshot without an `end` is superseded by the next `begin`. The section of a
 * store with `perKey` starts with its `layout`, because an import does not get the manifest.
 */
export const RECORDS = { begin: 0, data: 1, end: 2, layout: 3 } as const
/** The maximum number of buffered characters, for all shards together. */
const BUFFER_LENGTH_MAX = 4_194_304
const PARALLEL_SHARDS = 16

type Records = AsyncIterable<Uint8Array>
type Open = (shard: ShardId) => ShardUpload

/** Restores each snapshot as it is, with its sessions. */
export async function importSnapshots(records: Records, open: Open): Promise<void> {
  let shard = 0
  let upload: ShardUpload | undefined
  try {
    for await (const record of records) {
      if (record[0] === RECORDS.begin) upload = open(shard)
      else if (record[0] === RECORDS.data) await upload?.write(record.subarray(1))
      else if (record[0] === RECORDS.end) {
        await upload?.commit()
        shard++
      }
    }
  } finally {
    await upload?.close()
  }
}

/** Restores each key into the shard that `partitioner` gives it. No shard changes until all have their keys. */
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
    // Commit one shard at a time, because a replica holds both its old and its new state during a commit.
    for (const upload of uploads) await upload.commit()
  } finally {
    await Promise.all(uploads.map((upload) => upload.close()))
  }
}

/** The bytes that each shard would count against the quota after {@link importRepartitioned}. */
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
 * Runs the items concurrently, one group at a time. After a failure, it waits for the rest of the group, so that no page is
 * staged after its upload was discarded.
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
    // Prefer any other error to that of a sealed shard, because the caller may retry after the latter and would miss the
    // failure.
    const failure = failures.find((error) => !isMovedError(error)) ?? failures[0]
    if (failure !== undefined) throw failure
  }
}
