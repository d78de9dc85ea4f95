// export: keys and values as readable lines of JSON, which import restores.
import type { Command } from 'commander'
import { entryAsJson, scanned } from '../../json/scanned.ts'
import { confirmReplacing } from '../../output/confirm.ts'
import { createProgress } from '../../output/progress.ts'
import { counted, jsonLine, printResult } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import type { ClientOptions } from '../options/options.ts'
import { withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

export function addExport(program: Command): void {
  withClient(
    withTuples(program.command('export'), '--prefix').description(
      'write keys and values to an NDJSON file',
    ),
    60_000,
  )
    .argument('<file>', 'the file; "-" is standard output')
    .option('--prefix <prefix>', 'only keys with this prefix')
    .option('--yes', 'replace an existing file without asking')
    .addHelpText(
      'after',
      `
Import restores keys, values and remaining TTLs from the file. For a copy of a whole store use backup.`,
    )
    .action((file: string, options: ClientOptions & { prefix?: string }) => exportTo(file, options))
}

async function exportTo(file: string, options: ClientOptions & { prefix?: string }): Promise<void> {
  const { prefix, timeout: timeoutMs } = options
  await confirmReplacing(options, file)
  const progress = createProgress(options.json !== true)
  let count = 0
  await withConnection(options, async (client) => {
    const lines = async function* (signal: AbortSignal): AsyncGenerator<string> {
      const range = prefix === undefined ? {} : { prefix }
      for await (const entry of scanned(client, { ...range, lifetimes: true, timeoutMs, signal })) {
        count++
        progress.update(() => `${count.toLocaleString('en')} keys`)
        yield `${jsonLine(entryAsJson(entry))}\n`
      }
    }
    await writeWhole(file, lines)
  }).finally(() => progress.end())
  // Standard output has the lines.
  if (file !== '-')
    printResult(options, { keys: count, file }, () => `${counted(count, 'key')} in ${file}`)
}
