// restore --stores: restores records of custom stores one by one, and leaves all other data as it is.
import {
  BackupJob,
  checksumOf,
  importedRecord,
  recordsOfBackup,
  verifyBackup,
} from '@quorate/cluster/internal'
import type { BackupSource } from '@quorate/kv'
import { shownPrefix } from '../../output/keys.ts'
import { printResult } from '../../output/report.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { totalsLine, transferRecords } from '../stores/record-transfer.ts'
import type { Transfer, TransferFlags } from '../stores/record-transfer.ts'

export interface RecordRestoreFlags extends TransferFlags {
  readonly stores?: readonly string[]
  readonly prefix?: string
}

export async function restoreRecords(
  source: BackupSource,
  file: string,
  flags: RecordRestoreFlags,
  signal: AbortSignal,
): Promise<void> {
  // The job refuses an empty prefix, as from a shell variable that is not set.
  const job = new BackupJob({ signal, prefix: flags.prefix })
  const { prefix = '', dryRun } = flags
  const backup = { source, job, contents: await verifyBackup(source, job) }
  const transfers: Transfer[] = []
  for (const store of new Set(flags.stores)) {
    const documents = await recordsOfBackup(backup, store, prefix)
    transfers.push({
      store,
      async *read() {
        for await (const document of documents())
          yield { ...importedRecord(document), where: `store ${store}` }
      },
    })
  }
  const sections = transfers.map(({ store }) => `store-${store}`).sort()
  const scope = { backup: checksumOf(backup.contents), sections, prefix }
  const stores = await transferRecords(transfers, { file, flags, signal, scope })
  if (prefix !== '' && stores.every(({ records }) => records === 0))
    throw new CommandEnd(
      'notFound',
      `the backup has no records with the prefix ${shownPrefix(prefix)}`,
    )
  printResult(flags, { stores, dryRun }, () => stores.map((totals) => totalsLine(totals, flags)))
}
