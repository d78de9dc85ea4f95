// Lists what a backup contains, without a cluster.
import type { BackupProgress, BackupSource, RestoreOptions } from '@quorate/cluster'
import { BackupJob, selectSections, verifyBackup } from '@quorate/cluster/internal'
import { checkOptionNames } from '@quorate/core/internal'
import { shownKey } from '../key.ts'
import { added } from './backup.ts'
import { readEntries } from './captures.ts'
import type { BackupEntry } from './captures.ts'
import type { KvKey } from '../tuple.ts'

const NONE: BackupProgress = { entries: 0, bytes: 0, shards: 0 }

/**
 * Verifies a backup without a cluster.
 *
 * @example
 * ```ts
 * import { createReadStream } from 'node:fs'
 * import { inspectBackup } from '@quorate/kv'
 *
 * const totals = await inspectBackup(() => createReadStream('store.backup'))
 * console.log(totals)
 * ```
 *
 * @param source Opens the backup from its beginning, each time it is called.
 * @returns The totals of the contents that the options select.
 * @throws `STORAGE_CORRUPT` if the backup is damaged or incomplete.
 * @throws `STORAGE_VERSION_MISMATCH` if this release cannot read the format of the backup.
 */
export async function inspectBackup(
  source: BackupSource,
  options: Pick<RestoreOptions<KvKey>, 'prefix' | 'skip' | 'signal'> = {},
): Promise<BackupProgress> {
  checkOptionNames('inspectBackup', options, { prefix: true, skip: true, signal: true })
  const job = new BackupJob({ ...options, dryRun: true })
  const counts = new KeyCounts()
  const contents = await verifyBackup(source, job, {
    sections: [],
    previewKeys: async (page, state) => counts.add(state, selectedEntries(page, job)),
  })
  const sections = selectSections(contents, job)
  const keys = counts.total(contents.whole, job)
  return {
    ...job.progress,
    ...keys,
    shards: contents.whole.size,
    ...(sections.length > 0 && { sections }),
  }
}

/** The entries of a page that have the job's prefix. */
export function selectedEntries(page: Uint8Array, { prefix }: BackupJob): readonly BackupEntry[] {
  const entries = readEntries(page)
  return prefix === undefined
    ? entries
    : entries.filter(({ key }) => prefix.every((byte, at) => key[at] === byte))
}

/** Counts the selected keys of each shard state of a backup. */
export class KeyCounts {
  readonly #states = new Map<number, BackupProgress>()

  add(state: number, entries: readonly BackupEntry[]): void {
    this.#states.set(state, added(this.#states.get(state) ?? NONE, entries))
  }

  /** Sums the given states, and warns if the job's prefix selects nothing. */
  total(whole: ReadonlySet<number>, job: BackupJob): Pick<BackupProgress, 'entries' | 'bytes'> {
    let [entries, bytes] = [0, 0]
    for (const state of whole) {
      const counts = this.#states.get(state) ?? NONE
      entries += counts.entries
      bytes += counts.bytes
    }
    if (entries === 0 && job.prefix !== undefined)
      job.warn(`the backup has no keys with the prefix ${shownKey(job.prefix)}`)
    return { entries, bytes }
  }
}
