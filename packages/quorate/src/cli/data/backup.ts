// backup and restore: copy a whole cluster to and from one file, and list its contents.
import { createReadStream } from 'node:fs'
import type { Command } from 'commander'
import type { BackupProgress } from '@quorate/kv'
import { withRereadable } from '../../import/files/rereadable.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { createProgress, timeLeft } from '../../output/progress.ts'
import { counted, jsonLine, printable, printResult, shownText } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'

const TIMEOUT_MS = 120_000

interface BackupFlags extends ClientOptions {
  readonly skip?: readonly string[]
}

export function addBackup(program: Command): void {
  withClient(
    program.command('backup').description('back up a running cluster to a file'),
    TIMEOUT_MS,
  )
    .argument('<file>', 'the file; "-" is standard output')
    .option('--skip <sections>', 'leave out sections, such as topics,blobs', addNames)
    .option('--no-compress', 'do not compress; faster for data that is already compressed')
    .addHelpText(
      'after',
      `
The file contains keys, users, topics with consumer offsets, blobs and custom sharded stores,
but no groups of replicate or createReplica. It is compressed and checksummed, has mode 0600,
and gets its name once it is complete.`,
    )
    .action(backUpTo)
  withClient(
    program.command('restore').description('restore a cluster from a backup file'),
    TIMEOUT_MS,
  )
    .argument('<file>', 'the file; "-" is standard input')
    .option(
      '--overwrite',
      'restore into a cluster that has data, and replace items of the same name',
    )
    .option('--skip <sections>', 'leave out sections, such as users,topics', addNames)
    .addHelpText(
      'after',
      `
The file and the cluster are checked before anything is written. The cluster must run every service that the
backup contains, and may have another algorithm and any number of hosts and key shards. Users are restored first.
Repeat an interrupted restore with --overwrite, as an admin of the backup. Standard input is buffered in TMPDIR.`,
    )
    .action(restoreFrom)
}

async function backUpTo(file: string, options: BackupFlags & { compress: boolean }): Promise<void> {
  let done: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  const progress = createProgress(options.json !== true)
  await withConnection(options, async (client) => {
    await writeWhole(file, async function* (signal) {
      const { skip, compress, timeout: timeoutMs } = options
      let written = 0
      for await (const chunk of client.backup({
        skip,
        compress,
        signal,
        timeoutMs,
        onProgress: (now) => (done = now),
      })) {
        written += chunk.length
        progress.update(
          () => `${counted(done.entries, 'key')}, ${(written / 1e6).toFixed(0)} MB written`,
        )
        yield chunk
      }
    })
  }).finally(() => progress.end())
  if (file !== '-')
    printResult(options, { ...done, file }, () =>
      listing(`${described(done)} in ${shownText(file)}`, done),
    )
  else
    process.stderr.write(
      `${options.json === true ? jsonLine(done).trimEnd() : listing(described(done), done)}\n`,
    )
  printWarnings(options, done)
}

async function restoreFrom(
  file: string,
  options: BackupFlags & { overwrite?: true },
): Promise<void> {
  const progress = createProgress(options.json !== true)
  const { signal, forget } = untilInterrupted()
  let passes = 0
  try {
    const done = await withRereadable(file, signal, ({ path, size }) =>
      withConnection(options, (client) =>
        client.restore(
          async function* () {
            const verb = ++passes === 1 ? 'checked' : 'restored'
            const started = performance.now()
            let read = 0
            for await (const chunk of createReadStream(path) as AsyncIterable<Uint8Array>) {
              read += chunk.length
              progress.update(
                () =>
                  `${(read / 1e6).toFixed(0)} MB ${verb}${timeLeft(read / size, (performance.now() - started) / 1_000)}`,
              )
              yield chunk
            }
          },
          {
            signal,
            timeoutMs: options.timeout,
            overwrite: options.overwrite,
            skip: options.skip,
          },
        ),
      ),
    )
    progress.end()
    printResult(options, done, () => listing(`${amount(done)} restored`, done))
    printWarnings(options, done)
  } catch (error) {
    throw signal.aborted ? new CommandEnd('interrupted', howToRepeat(passes > 1)) : error
  } finally {
    forget()
    progress.end()
  }
}

function howToRepeat(isWriting: boolean): string {
  return isWriting
    ? 'interrupted; a part may have been restored: repeat it with --overwrite, as an admin if the backup has users'
    : 'interrupted; nothing was restored'
}

/** A headline, then one line for each section. */
function listing(headline: string, { sections = [] }: BackupProgress): string {
  const lines = sections.map(({ name, counts }) => {
    const totals = Object.entries(counts).map(
      ([noun, count]) => `${count} ${count === 1 ? noun.replace(/s$/, '') : noun}`,
    )
    return `  ${shownText(`${name}: ${totals.join(', ')}`)}`
  })
  return [headline, ...lines].join('\n')
}

function printWarnings({ json }: ClientOptions, { warnings = [] }: BackupProgress): void {
  if (json === true) return
  for (const warning of warnings) process.stderr.write(`warning: ${printable(warning)}\n`)
}

function addNames(names: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, ...names.split(',').map((name) => name.trim())]
}

function amount({ entries, bytes }: BackupProgress): string {
  return `${counted(entries, 'key')}, ${(bytes / 1e6).toFixed(1)} MB`
}

function described(done: BackupProgress): string {
  return `${amount(done)}, ${counted(done.shards, 'shard')}`
}
