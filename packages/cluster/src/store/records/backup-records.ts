// Reads the records of one store directly from a backup. No running cluster is needed.
import { QuorateError } from '@quorate/core'
import { SnapshotRecords } from '@quorate/runtime/internal'
import type { RecordDocument } from '@quorate/runtime/internal'
import type { BackupSource } from '../../backup/api.ts'
import { BlockCursor } from '../../backup/block-cursor.ts'
import type { BackupJob } from '../../backup/job.ts'
import { recordsOf } from '../../backup/records.ts'
import type { BackupContents } from '../../backup/verify.ts'
import { RECORDS } from '../section-import.ts'

/**
 * The `version` of a store with `perKey` in a backup's manifest. It identifies such a store in a
 * backup whose section has no record count.
 */
const UNCOUNTED_FORMAT = 3

interface VerifiedBackup {
  readonly source: BackupSource
  readonly contents: BackupContents
  readonly job: BackupJob
}

/**
 * Resolves with a function that iterates over the store's records whose keys begin with `prefix`.
 * Each call of that function reads the backup again from the start.
 *
 * @throws QuorateError `INVALID_ARGUMENT` unless the backup has records of the store
 */
export async function recordsOfBackup(
  backup: VerifiedBackup,
  store: string,
  prefix: string,
): Promise<() => AsyncGenerator<RecordDocument>> {
  const section = `store-${store}`
  const stores = storesWithRecords(backup.contents)
  if (!stores.includes(store)) {
    const message = `the backup has no records of store ${JSON.stringify(store)}; its stores with perKey are: ${stores.join(', ') || 'none'}`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  // The backup holds a snapshot of each shard. First find out which snapshots are complete. If a
  // host failed while sending a snapshot, that snapshot has no `end` marker and must be skipped. A
  // newer snapshot of the same shard follows it.
  const hasEnded: boolean[] = []
  for await (const [type] of partsOf(backup, section)) {
    if (type === RECORDS.begin) hasEnded.push(false)
    if (type === RECORDS.end) hasEnded[hasEnded.length - 1] = true
  }
  return async function* () {
    let snapshot: SnapshotRecords | undefined
    let count = 0
    for await (const part of partsOf(backup, section)) {
      if (part[0] === RECORDS.begin)
        snapshot = hasEnded[count++] === true ? new SnapshotRecords(prefix) : undefined
      else if (part[0] === RECORDS.data) yield* snapshot?.read(part.subarray(1)) ?? []
      else if (part[0] === RECORDS.end) yield* snapshot?.end() ?? []
    }
  }
}

function storesWithRecords({ sections }: BackupContents): readonly string[] {
  return [...sections].flatMap(([name, { counts, manifest }]) => {
    const { version } = (manifest ?? {}) as { readonly version?: number }
    return name.startsWith('store-') && ('records' in counts || version === UNCOUNTED_FORMAT)
      ? name.slice('store-'.length)
      : []
  })
}

/**
 * Yields the entries of the named section. Each store has its own section in a backup. Interrupted
 * attempts at writing the section are skipped.
 */
async function* partsOf(
  { source, contents, job }: VerifiedBackup,
  section: string,
): AsyncGenerator<Uint8Array> {
  const cursor = new BlockCursor(source, job)
  try {
    for (let position = 0; cursor.block?.type !== 'complete';) {
      const { block } = cursor
      await cursor.advance()
      if (block?.type === 'section' && contents.finished.has(position++) && block.name === section)
        return yield* recordsOf(cursor.records())
    }
  } finally {
    await cursor.close()
  }
}
