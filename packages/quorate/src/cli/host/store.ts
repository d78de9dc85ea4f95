// store: checks the data of a stopped host, and repairs or truncates it on request.
import type { Command } from 'commander'
import { dumpStore, repairStore, salvageStore, verifyStore } from '@quorate/storage-fs'
import type { LockOptions, SalvageReport } from '@quorate/storage-fs'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { Lines, OutputOptions } from '../../output/report.ts'
import { jsonLine, printLines, printNote, printResult, shownText } from '../../output/report.ts'
import { integer, withOutput } from '../options/options.ts'

export function addStore(program: Command): void {
  const store = program
    .command('store')
    .description('check or repair the data of a stopped host (fs storage only)')
  withLock(
    store.command('verify').description('check every byte; exit code 9 if anything is damaged'),
  )
    .argument('<directory>', "the host's data, such as data/a")
    .action(verify)
  withLock(store.command('dump').description('print every record, one JSON document a line'))
    .argument('<directory>', "the host's data")
    .action((directory: string, options: StoreOptions) =>
      dumpStore(directory, (record) => printLines(jsonLine(record)), lockOf(options)),
    )
  withLock(
    store
      .command('repair')
      .description(
        'rewrite all valid data, or truncate the log; the old files are renamed and kept',
      ),
  )
    .argument('<directory>', "the host's data")
    .option(
      '--truncate-at <position>',
      'truncate the log at a position that verify has printed, instead',
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .option('--cluster <id>', "the cluster's name, if no segment header can be read")
    .option('--host <id>', "the host's name, likewise")
    .option('--yes', 'make the changes; without it they are only shown')
    .addHelpText(
      'after',
      `
Lost entries are marked as faulty; after a restart the host fetches them from the other hosts of the group
(not with --on-damage halt). If a group is uncertain, a vote or an acknowledged write may be lost without a
trace, and after a truncation it is. In a group of three or more voters, the host then has no vote until a
leader has readmitted it, so repair one host at a time.`,
    )
    .action(repair)
}

interface StoreOptions extends OutputOptions {
  readonly lock: boolean
}

function withLock(command: Command): Command {
  return withOutput(command).option(
    '--no-lock',
    'do not lock the data directory; safe only if no other process can open it',
  )
}

function lockOf({ lock }: StoreOptions): LockOptions {
  if (!lock)
    printNote('warning: the data is not locked. If a host uses it now, a repair destroys it.')
  return { lock }
}

async function verify(directory: string, options: StoreOptions): Promise<void> {
  const report = await verifyStore(directory, lockOf(options))
  printResult(options, report, () => [
    `cluster ${report.cluster ?? 'unknown'}, host ${report.host ?? 'unknown'}: ${report.segments} segments, ${report.bytes} bytes, ${report.groups.length} groups`,
    ...report.findings.map(
      ({ kind, message, position }) =>
        `${kind}${position === undefined ? '' : ` at ${position}`}: ${message}`,
    ),
  ])
  if (report.findings.some(({ kind }) => kind === 'damage'))
    throw new CommandEnd('corrupt', 'the store is damaged')
}

interface RepairOptions extends StoreOptions {
  truncateAt?: number
  cluster?: string
  host?: string
  yes?: true
}

async function repair(directory: string, options: RepairOptions): Promise<void> {
  if (options.truncateAt !== undefined) return cut(directory, options, options.truncateAt)
  const { cluster, host, yes } = options
  const report = await salvageStore(directory, {
    ...lockOf(options),
    dryRun: yes !== true,
    cluster,
    host,
  })
  printResult(options, report, () => describeSalvage(report))
  if (yes !== true) throw new CommandEnd('usage', 'nothing was changed; --yes makes the changes')
}

function describeSalvage({ lost, groups, namelessGroups, kept }: SalvageReport): Lines {
  const ranges = (faulty: SalvageReport['groups'][number]['faulty']): string =>
    faulty.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join(', ')
  const isWhole =
    lost.length + namelessGroups === 0 &&
    groups.every(({ faulty, uncertain }) => faulty.length === 0 && !uncertain)
  return [
    ...lost.map(({ position, bytes }) => `lost at ${position}: ${bytes} bytes`),
    ...groups.map(
      ({ id, firstIndex, lastIndex, faulty, uncertain }) =>
        `group ${id}: entries ${firstIndex} to ${lastIndex}` +
        (faulty.length === 0 ? '' : `, lost: ${ranges(faulty)}`) +
        (uncertain ? ', uncertain: more may be lost' : ''),
    ),
    ...(namelessGroups === 0
      ? []
      : [`${namelessGroups} groups cannot be identified or have no snapshot`]),
    ...(isWhole ? ['nothing is lost'] : []),
    ...(kept === undefined ? [] : [`the old log is kept in ${kept}`]),
  ]
}

async function cut(directory: string, options: RepairOptions, truncateAt: number): Promise<void> {
  if (options.yes !== true) {
    await verify(directory, options)
    throw new CommandEnd('usage', `nothing was changed; --yes truncates the log at ${truncateAt}`)
  }
  const report = await repairStore(directory, { ...lockOf(options), truncateAt })
  printResult(
    options,
    report,
    () =>
      `the log ends at ${report.position}; ${report.removedBytes} bytes were removed; the old files are ${report.kept.map(shownText).join(', ')}`,
  )
}
