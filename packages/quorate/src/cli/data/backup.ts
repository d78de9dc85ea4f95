// backup and restore: a whole store in one file, into which nothing but all of it counts.
import { createReadStream } from 'node:fs'
import type { Command } from 'commander'
import type { BackupProgress } from '@quorate/kv'
import { withRereadable } from '../../import/files/rereadable.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { createProgress, timeLeft } from '../../output/progress.ts'
import { counted, printResult } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'

const TIMEOUT_MS = 120_000

export function addBackup(program: Command): void {
  withClient(
    program.command('backup').description('copy a whole store into a file, while it is in use'),
    TIMEOUT_MS,
  )
    .argument('<file>', 'the file; "-" is standard output')
    .addHelpText(
      'after',
      `
Each shard is copied at one moment, with the remaining lifetimes of its keys. The file is compressed, has
checksums, and gets its name once it is complete.`,
    )
    .action(backUpTo)
  withClient(
    program.command('restore').description('restore a store from a backup file'),
    TIMEOUT_MS,
  )
    .argument('<file>', 'the file; "-" is standard input')
    .option('--overwrite', 'restore into a store that has keys, and replace them')
    .addHelpText(
      'after',
      `
The whole file is checked before anything is written. The store may have another algorithm and any number of
hosts and shards. Repeat an interrupted restore with --overwrite. Standard input is first copied to the
directory for temporary files (TMPDIR).`,
    )
    .action(restoreFrom)
}

async function backUpTo(file: string, options: ClientOptions): Promise<void> {
  let done: BackupProgress = { entries: 0, bytes: 0, shards: 0 }
  const progress = createProgress(options.json !== true)
  await withConnection(options, async (client) => {
    const { shards } = await client.status({ timeoutMs: options.timeout })
    const total = shards.reduce((sum, { bytes }) => sum + bytes, 0)
    const show = showing(progress.update, total)
    await writeWhole(file, (signal) =>
      client.backup({
        signal,
        timeoutMs: options.timeout,
        onProgress(now) {
          done = now
          show(now)
        },
      }),
    )
  }).finally(() => progress.end())
  if (file !== '-') printResult(options, { ...done, file }, () => `${described(done)} in ${file}`)
}

async function restoreFrom(
  file: string,
  options: ClientOptions & { overwrite?: true },
): Promise<void> {
  const progress = createProgress(options.json !== true)
  const started = performance.now()
  const { signal, forget } = untilInterrupted()
  let read = 0
  let restored: BackupProgress | undefined
  try {
    const done = await withRereadable(file, signal, ({ path, size }) =>
      withConnection(options, (client) =>
        client.restore(
          async function* () {
            for await (const chunk of createReadStream(path) as AsyncIterable<Uint8Array>) {
              read += chunk.length
              progress.update(() => `${(read / 1e6).toFixed(0)} MB checked`)
              yield chunk
            }
          },
          {
            signal,
            timeoutMs: options.timeout,
            overwrite: options.overwrite,
            onProgress(now) {
              restored = now
              progress.update(() => {
                const seconds = (performance.now() - started) / 1_000
                return `${described(now)}${timeLeft(read / size - 1, seconds)}`
              })
            },
          },
        ),
      ),
    )
    printResult(options, done, () => `${described(done)} restored`)
  } catch (error) {
    throw signal.aborted ? new CommandEnd('interrupted', howToRepeat(restored)) : error
  } finally {
    forget()
    progress.end()
  }
}

function howToRepeat(restored: BackupProgress | undefined): string {
  if (restored === undefined) return 'interrupted; nothing was restored'
  return `interrupted; ${counted(restored.entries, 'key')} ${restored.entries === 1 ? 'was' : 'were'} restored: repeat it with --overwrite`
}

/** Shows progress of a backup by how much there was when it began. */
function showing(
  update: (text: () => string) => void,
  total: number,
): (now: BackupProgress) => void {
  const started = performance.now()
  return (now) =>
    update(() => {
      const part = total === 0 ? undefined : now.bytes / total
      return `${described(now)}${timeLeft(part, (performance.now() - started) / 1_000)}`
    })
}

function described({ entries, bytes, shards }: BackupProgress): string {
  return `${counted(entries, 'key')}, ${(bytes / 1e6).toFixed(1)} MB, ${counted(shards, 'shard')}`
}
