// Reads the records of one store out of a backup, without a cluster.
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
 * The manifest version of a store with `perKey`. It identifies such a store in a backup of release 0.4.0, which has no record
 * count.
 */
const UNCOUNTED_FORMAT = 3

interface VerifiedBackup {
  readonly source: BackupSource
  readonly contents: BackupContents
  readonly job: BackupJob
}

/**
 * Resolves with a function that reads the records with a prefix, each time it is called.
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
  // A snapshot whose host failed during the backup has no end, and is followed by a newer snapshot of its shard.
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

/** The contents of a section, without its interrupted attempts. */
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
