// backup: copies a whole cluster to one file. It also declares restore, which shares its options.
import type { Command } from 'commander'
import { Option } from 'commander'
import type { BackupProgress } from '@quorate/kv'
import { confirmReplacing, withOverwrite } from '../../output/confirm.ts'
import { createProgress } from '../../output/progress.ts'
import { counted, jsonLine, printNote, printResult } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { Announcement } from '../options/announcement.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'
import { amount, listing, printWarnings } from './backup-listing.ts'
import { restoreFrom } from './restore.ts'
import { withTuples } from '../options/tuples.ts'

const TIMEOUT_MS = 120_000

interface BackupFlags extends ClientOptions {
  readonly skip?: readonly string[]
}

export function addBackup(program: Command): void {
  withClient(
    withOverwrite(program.command('backup')).description('back up a running cluster to a file'),
    TIMEOUT_MS,
  )
    .argument('<file>', 'the file; "-" is standard output')
    .option('--skip <sections>', 'leave out sections or groups, such as topics,blobs', addNames)
    .option('--no-compress', 'do not compress; faster for data that is already compressed')
    .addHelpText(
      'after',
      `
The file contains keys, users, topics with consumer offsets, blobs and custom sharded stores,
but no groups of replicate or createReplica: the backup fails unless --skip names those.
The file is compressed and checksummed, has mode 0600, and gets its name once it is complete,
so a failed backup leaves an older file intact.`,
    )
    .action(backUpTo)
  withClient(
    withTuples(program.command('restore'), '--prefix').description(
      'restore a cluster from a backup file',
    ),
    TIMEOUT_MS,
  )
    .argument('[file]', 'the file; "-" is standard input')
    .addOption(
      new Option(
        '--abandon',
        'open a store that an unfinished restore has closed, and keep its partial data',
      ).conflicts(['overwrite', 'prefix', 'stores', 'users', 'dryRun', 'skip']),
    )
    .option(
      '--overwrite',
      'replace existing items of the same name, except users; topics and custom stores lose all newer data',
    )
    .option('--prefix <prefix>', 'restore only the keys with this prefix, and no other section')
    .addOption(
      new Option(
        '--stores <names>',
        'restore only records of these custom stores; --prefix selects their keys',
      )
        .argParser(addNames)
        .conflicts(['skip', 'users']),
    )
    .option(
      '--users <names>',
      'give these users the password, tokens and permissions of the backup; "*" names all',
      addNames,
    )
    .option(
      '--dry-run',
      'list what would be restored and discarded; without a cluster, verify the file',
    )
    .option('--yes', 'discard data without asking')
    .option('--skip <sections>', 'leave out sections, such as users,topics', addNames)
    .addHelpText(
      'after',
      `
The file and the cluster are checked before anything is written. The cluster must run every service that the
backup contains, and may have another algorithm and any number of hosts and key shards. Users are restored first.
--overwrite lists what it discards, and asks on a terminal. Elsewhere, deleting newer topic records needs --yes.
Clients are refused until the restore has finished. After an interruption, repeat the same command, as an admin
of the backup. Standard input is buffered in TMPDIR.`,
    )
    .action(restoreFrom)
}

async function backUpTo(file: string, options: BackupFlags & { compress: boolean }): Promise<void> {
  await confirmReplacing(options, file)
  let done: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  const progress = createProgress(options.json !== true)
  await withConnection(options, async (client) => {
    using announcement = new Announcement(options, 'backup', 'the cluster')
    let record: (() => Promise<void>) | undefined
    await writeWhole(file, async function* (signal) {
      const { skip, compress, timeout: timeoutMs } = options
      let written = 0
      for await (const chunk of client.backup({
        skip,
        compress,
        signal,
        timeoutMs,
        onProgress: (now) => (done = now),
        deferRecord: (deferred) => (record = deferred),
      })) {
        written += chunk.length
        const step = `reading ${done.current?.section ?? 'the cluster'}`
        announcement.update(step, done.current?.progress)
        progress.update(
          () =>
            `${counted(done.entries, 'key')}, ${(written / 1e6).toFixed(0)} MB written, ${step}`,
          done.current?.progress,
        )
        yield chunk
      }
    })
    await record?.()
  }).finally(() => progress.end())
  if (file !== '-')
    printResult(options, { ...done, file }, () => listing(`${described(done)} in ${file}`, done))
  else printNote(options.json === true ? jsonLine(done) : listing(described(done), done))
  printWarnings(options, done)
}

function addNames(names: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, ...names.split(',').map((name) => name.trim())]
}

function described(done: BackupProgress): string {
  return `${amount(done)}, ${counted(done.shards, 'shard')}`
}
