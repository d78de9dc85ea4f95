// stores export and stores import: the records of a custom store as NDJSON.
import type { Command } from 'commander'
import { RECORD_BYTES_MAX, exportPages, recordLink, subjectOf } from '@quorate/cluster/internal'
import { openSource } from '../../import/files/open-source.ts'
import type { Source } from '../../import/files/open-source.ts'
import { withRereadable } from '../../import/files/rereadable.ts'
import { confirmReplacing, withOverwrite } from '../../output/confirm.ts'
import { shownKey } from '../../output/keys.ts'
import { createProgress } from '../../output/progress.ts'
import { counted, printNote, printResult, writeEscapedLine } from '../../output/report.ts'
import { writeWhole } from '../../output/whole-file.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import { Announcement } from '../options/announcement.ts'
import { withClient } from '../options/options.ts'
import type { ClientOptions } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'
import { INCOMPLETE_LINE, recordLine, recordsInFile } from './record-file.ts'
import type { PlacedRecord } from './record-file.ts'
import { totalsLine, transferRecords } from './record-transfer.ts'
import type { TransferFlags } from './record-transfer.ts'
import { withStoreClient } from './timers.ts'

const TIMEOUT_MS = 60_000

interface ExportFlags extends ClientOptions {
  readonly prefix?: string
  readonly forEdit?: true
}

interface ImportFlags extends TransferFlags {
  readonly encoding?: string
}

export function addExportAndImport(stores: Command): void {
  withTuples(withClient(withOverwrite(stores.command('export')), TIMEOUT_MS), '--prefix')
    .description('write the records of a store, with their timers and tasks, to an NDJSON file')
    .argument('<store>')
    .argument('<file>', 'the file; "-" is standard output')
    .option('--prefix <prefix>', 'only keys with this prefix')
    .option('--for-edit', 'write etags instead of timers, so that an import detects later changes')
    .action(exportTo)
  withClient(stores.command('import'), TIMEOUT_MS)
    .description('check a whole file of records, and then write them into a store')
    .argument('<store>')
    .argument('<file>', 'NDJSON or a JSON array, also with gzip; "-" is standard input')
    .option('--overwrite', 'let records without an etag replace existing records')
    .option('--dry-run', 'check the file and count the changes, but write no record')
    .option('--encoding <label>', 'such as windows-1252 (default: as the file declares, or UTF-8)')
    .option('--yes', 'replace records without asking')
    .action(importFrom)
}

async function exportTo(store: string, file: string, flags: ExportFlags): Promise<void> {
  const settings = { prefix: flags.prefix ?? '', forEdit: flags.forEdit === true }
  await confirmReplacing(flags, file)
  const progress = createProgress(flags.json !== true)
  using announcement = new Announcement(flags, 'export', subjectOf(store))
  const oversized: string[] = []
  const isForTerminal = file === '-' && process.stdout.isTTY
  let count = 0
  await withStoreClient(store, flags, ({ link }) =>
    writeWhole(file, async function* () {
      const timed = recordLink(link, (request) => request(flags.timeout))
      for await (const page of exportPages(timed, settings)) {
        count += page.lines.length
        oversized.push(...page.oversized)
        progress.update(() => `${count.toLocaleString('en')} records`, page.progress)
        announcement.update('reading', page.progress)
        yield page.lines.map((json) => `${recordLine(json, isForTerminal)}\n`).join('')
      }
    }),
  )
    .finally(() => progress.end())
    .catch(async (error: unknown) => {
      if (file === '-' && !isForTerminal) await markIncomplete()
      throw error
    })
  if (oversized.length > 0) {
    if (file === '-' && !isForTerminal) await markIncomplete()
    const message = `the export has ${counted(count, 'record')}, but lacks those with more than ${RECORD_BYTES_MAX} bytes of JSON, which only a backup can copy: ${oversized.map(shownKey).join(', ')}`
    throw new CommandEnd('failed', message)
  }
  // Standard output has the lines.
  if (file !== '-')
    printResult(
      flags,
      { store, records: count, file },
      () => `${counted(count, 'record')} in ${file}`,
    )
}

/** The next command of a pipe cannot see the exit code. It may also have ended already, which is no further error. */
function markIncomplete(): Promise<void> {
  process.stdout.removeAllListeners('error').on('error', () => {})
  return writeEscapedLine(INCOMPLETE_LINE).catch(() => {})
}

async function importFrom(store: string, file: string, flags: ImportFlags): Promise<void> {
  const { signal, forget } = untilInterrupted()
  const name = file === '-' ? 'standard input' : file
  const done = await withRereadable(file, signal, ({ path }) => {
    let readings = 0
    let latest: Source | undefined
    async function* read(): AsyncGenerator<PlacedRecord> {
      const source = (latest = await openSource(path))
      const options = {
        encoding: flags.encoding,
        hasEncodingFlag: true,
        ...(readings++ === 0 && { onNote: printNote }),
      }
      try {
        yield* recordsInFile({ name, bytes: source.bytes }, options)
      } finally {
        source.stop()
      }
    }
    const partRead = (): number | undefined =>
      latest?.size ? latest.position / latest.size : undefined
    return transferRecords([{ store, read, partRead }], { file, flags, signal })
  }).finally(forget)
  for (const totals of done)
    printResult(flags, { ...totals, dryRun: flags.dryRun }, () => totalsLine(totals, flags))
}
