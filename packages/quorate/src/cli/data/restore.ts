// restore: verifies a backup file, says what restoring it discards, asks, and restores it.
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { inspectBackup } from '@quorate/kv'
import type { BackupProgress, BackupSource } from '@quorate/kv'
import { withRereadable } from '../../import/files/rereadable.ts'
import { confirm } from '../../output/confirm.ts'
import { createProgress } from '../../output/progress.ts'
import { printNote, printResult } from '../../output/report.ts'
import { CommandEnd, exitOf } from '../../process/exit-codes.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import { Announcement } from '../options/announcement.ts'
import { withCluster, withConnection } from '../options/options.ts'
import { amount, discardListing, listing, printWarnings } from './backup-listing.ts'
import { restoreRecords } from './restore-records.ts'
import type { RecordRestoreFlags } from './restore-records.ts'

const CHUNK_BYTES = 65_536
/** The data directory may name a cluster that has stopped, and a dry run does not need one. */
const LOCAL_CONNECT_MS = 3_000

interface RestoreFlags extends RecordRestoreFlags {
  readonly abandon?: true
  readonly skip?: readonly string[]
  readonly users?: readonly string[]
}

/** Runs the command. */
export async function restoreFrom(file: string | undefined, options: RestoreFlags): Promise<void> {
  if ((file === undefined) !== (options.abandon === true))
    throw new CommandEnd('usage', 'name either a backup file or --abandon')
  if (file !== undefined) return restoreFile(file, options)
  const abandoned = await withCluster(options, ({ admin }) =>
    admin.abandonRestore({ timeoutMs: options.timeout }),
  )
  printResult(options, { abandoned }, () =>
    abandoned ? 'the store is open; its data may be incomplete' : 'no restore is unfinished',
  )
}

async function restoreFile(file: string, options: RestoreFlags): Promise<void> {
  const { signal, forget } = untilInterrupted()
  const { overwrite, skip, prefix, users, timeout: timeoutMs } = options
  let isWriting = false
  async function restore(source: BackupSource): Promise<void> {
    const confirmed = async (plan: BackupProgress): Promise<boolean> => {
      await confirmDiscards(plan, file, options, signal)
      return (isWriting = true)
    }
    const done = await withConnection(options, (client) =>
      client.restore(source, {
        signal,
        timeoutMs,
        overwrite,
        skip,
        prefix,
        users,
        confirm: confirmed,
      }),
    )
    printResult(options, done, () => listing(`${amount(done)} restored`, done))
    printWarnings(options, done)
  }
  try {
    await withRereadable(file, signal, async ({ path, size }) => {
      // Both passes read this file, even if a new backup takes its name meanwhile.
      const handle = await open(path)
      const verb = options.stores === undefined ? 'checked' : 'read'
      // The records of single stores are announced store by store.
      using announcement =
        options.stores === undefined
          ? new Announcement(options, 'restore', 'the cluster')
          : undefined
      const source: BackupSource = () =>
        chunksOf(handle, size, isWriting ? 'restored' : verb, options, (progress) =>
          announcement?.update(isWriting ? 'writing' : 'checking', progress),
        )
      try {
        if (options.stores !== undefined) await restoreRecords(source, file, options, signal)
        else await (options.dryRun === true ? dryRun(source, options, signal) : restore(source))
      } finally {
        await handle.close()
      }
    })
  } catch (error) {
    if (exitOf(error) === 'interrupted') throw error
    throw signal.aborted ? new CommandEnd('interrupted', howToRepeat(isWriting)) : error
  } finally {
    forget()
  }
}

async function dryRun(
  source: BackupSource,
  options: RestoreFlags,
  signal: AbortSignal,
): Promise<void> {
  const { overwrite, skip, prefix, users, timeout: timeoutMs } = options
  let clusterChecked = false
  const timeout = options.connect === undefined ? Math.min(timeoutMs, LOCAL_CONNECT_MS) : timeoutMs
  let failure: Error | undefined
  const plan = await withConnection({ ...options, timeout }, (client) => {
    clusterChecked = true
    return client.restore(source, {
      signal,
      timeoutMs,
      overwrite,
      skip,
      prefix,
      users,
      dryRun: true,
    })
  }).catch((error: unknown) => {
    if (clusterChecked || options.connect !== undefined || exitOf(error) !== 'unavailable')
      failure = error as Error
    return inspectBackup(source, { signal, skip, prefix })
  })
  if (failure !== undefined) {
    const contents = listing(`the backup is intact, and has ${amount(plan)}`, plan)
    // A cluster that was merely found in the data directory does not fail the verification of a file.
    if ((options.connect ?? overwrite ?? prefix) !== undefined) {
      if (options.json !== true) printNote(contents)
      throw failure
    }
    const warnings = [
      ...(plan.warnings ?? []),
      `the local cluster would refuse this restore: ${failure.message}`,
    ]
    printResult(options, { ...plan, warnings, dryRun: true, clusterChecked: false }, () => contents)
    return printWarnings(options, { ...plan, warnings })
  }
  printResult(options, { ...plan, dryRun: true, clusterChecked }, () => [
    ...listing(`the backup is intact; ${amount(plan)} would be restored`, plan),
    ...(clusterChecked
      ? discardListing(plan)
      : ['no cluster was checked: add --connect to see what a restore discards']),
  ])
  printWarnings(options, plan)
}

/** Throws unless the user accepts the loss. In a script, `--overwrite` accepts all but the deletion of newer topic records. */
async function confirmDiscards(
  plan: BackupProgress,
  file: string,
  options: RestoreFlags,
  signal: AbortSignal,
): Promise<void> {
  if (plan.discarded === undefined) return
  if (options.json !== true) printNote(discardListing(plan))
  const isInputUsed = [file, options.passwordFile].some(
    (path) => path === '-' || path === '/dev/stdin',
  )
  const answer = await confirm(options, 'Discard this data and restore?', { signal, isInputUsed })
  if (answer === false) throw new CommandEnd('conflict', 'nothing was restored')
  const topics = plan.discarded.find(
    ({ section, kind }) =>
      /^topics(\/|$)/.test(section) && ['newer-records', 'unknown'].includes(kind),
  )
  if (answer === true || topics === undefined) return
  const message = `the restore ${topics.kind === 'unknown' ? 'may' : 'would'} delete topic records that are not in the backup; nothing was restored: keep them with --skip ${topics.section} or --prefix, or delete them permanently with --yes`
  throw new CommandEnd('conflict', message)
}

async function* chunksOf(
  file: FileHandle,
  size: number,
  verb: string,
  { json }: RestoreFlags,
  onRead: (progress: number) => void,
): AsyncGenerator<Uint8Array> {
  const progress = createProgress(json !== true)
  let read = 0
  try {
    for (;;) {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(CHUNK_BYTES), 0, CHUNK_BYTES, read)
      if (bytesRead === 0) return
      read += bytesRead
      progress.update(() => `${(read / 1e6).toFixed(0)} MB ${verb}`, read / size)
      onRead(read / size)
      yield buffer.subarray(0, bytesRead)
    }
  } finally {
    progress.end()
  }
}

function howToRepeat(isWriting: boolean): string {
  return isWriting
    ? 'interrupted; the store may stay closed: repeat the command, as an admin if the backup has users, or run "quorate restore --abandon"'
    : 'interrupted; nothing was restored'
}
