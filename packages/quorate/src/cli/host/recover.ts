// recover: brings a store back from a surviving minority of stopped hosts.
import { decodeReports } from '@quorate/cluster/internal'
import type { Command } from 'commander'
import { Option } from 'commander'
import { currentDirectory } from '../../dev/demo/demo-file.ts'
import { readText } from '../../import/files/decode.ts'
import type { Lines, OutputOptions } from '../../output/report.ts'
import { printResult, table, writeLine } from '../../output/report.ts'
import type { RecoveryResult } from '../../recovery/run-recovery.ts'
import { reportSurvivors, recoverSurvivors } from '../../recovery/run-recovery.ts'
import { DEFAULT_DATA } from '../options/cluster-file.ts'
import { integer, withOutput } from '../options/options.ts'

interface RecoverFlags extends OutputOptions {
  readonly data: string
  readonly lost?: readonly string[]
  readonly report?: true
  readonly reports?: readonly string[]
  readonly dryRun?: true
  readonly allowEmpty?: true
  readonly generation?: number
  readonly probe: boolean
}

const REPORT_CHARACTERS_MAX = 33_554_432
const LOSSES = {
  none: 'nothing',
  possible: 'possibly the latest writes',
  total: 'EVERYTHING: no replica survives',
}

export function addRecover(program: Command): void {
  withOutput(
    program
      .command('recover')
      .description('recover a cluster after a permanent loss of quorum; may lose writes'),
  )
    .option('--data <directory>', 'the data directory of the survivor', DEFAULT_DATA)
    .option(
      '--lost <hosts>',
      'the permanently lost hosts, separated by commas',
      (text, earlier: string[] | undefined) => [
        ...(earlier ?? []),
        ...text.split(',').map((id) => id.trim()),
      ],
    )
    .option('--dry-run', 'show what may be lost, and change nothing')
    .option('--allow-empty', 'start shards and partitions that have no surviving replica empty')
    .option(
      '--generation <number>',
      'the number of this recovery, if the same hosts are lost again',
      integer(1, 1_000_000),
    )
    .addOption(
      new Option('--report', 'print the report of this survivor, for --reports').conflicts([
        'reports',
        'allowEmpty',
      ]),
    )
    .option(
      '--reports <files...>',
      'the reports of all survivors, if they have separate data directories',
    )
    .option(
      '--no-probe',
      'skip the check that nothing listens on the peer ports of stopped and lost hosts',
    )
    .addHelpText(
      'after',
      `
Stop all hosts and copy the data directories of the survivors first. With one survivor:
  quorate recover --lost b,c --dry-run
  quorate recover --lost b,c
With several, create a report on each, and then run the same command on each:
  quorate recover --report > a.json
  quorate recover --lost c,d,e --reports a.json b.json`,
    )
    .action(recover)
}

async function recover(flags: RecoverFlags): Promise<void> {
  const { lost, dryRun, allowEmpty, generation, probe } = flags
  const data = await currentDirectory(flags.data)
  if (flags.report === true) return writeLine(await reportSurvivors({ data, lost }))
  const reports = await Promise.all((flags.reports ?? []).map(readReport))
  const result = await recoverSurvivors({
    data,
    lost,
    reports,
    dryRun,
    allowEmpty,
    generation,
    probe,
  })
  printResult(flags, result, () => summary(result))
}

/** Checks the report here, so that an error names its file. */
async function readReport(path: string): Promise<string> {
  const text = await readText(path, {}, REPORT_CHARACTERS_MAX)
  decodeReports(text, path)
  return text
}

function summary(result: RecoveryResult): Lines {
  const { outcome, survivors, elsewhere, groups, maySplitTransactions, usersLost } = result
  const start = `start ${survivors.join(', ')} with the usual command`
  // A repeated recovery has no plan.
  if (outcome === 'unchanged' && groups.length === 0) return result.warnings ?? []
  if (outcome === 'unchanged')
    return `nothing to do: the survivors have a quorum or are already recovered; ${start}`
  const rows = groups.map(({ name, host, lastIndex, loss }) => [
    name,
    host,
    String(lastIndex),
    LOSSES[loss],
  ])
  const lines = [table([['group', 'kept on', 'last index', 'loses'], ...rows]), '']
  if (maySplitTransactions) {
    lines.push(
      'transactions across shards may survive only in part: if you use them, check your invariants or restore a backup instead',
    )
  }
  lines.push(...(result.warnings ?? []))
  if (outcome === 'planned')
    return [lines, usersLost ? 'all users would be lost' : [], 'dry run: nothing was changed']
  if (usersLost)
    lines.push('all users are lost: sign in with a recovery token and create them again')
  if (elsewhere.length > 0) lines.push(`the same command must also run on ${elsewhere.join(', ')}`)
  return [
    ...lines,
    `recovered: ${start}, then replace the lost hosts with empty data directories; a --join address must belong to a running host`,
  ]
}
