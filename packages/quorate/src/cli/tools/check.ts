// check: whether a recorded history is linearizable; exit codes 0, 1 and 2 are the verdict.
import type { Command } from 'commander'
import { Option } from 'commander'
import type { HistoryFormat, ModelName } from '@quorate/linearizability'
import { checkText } from '@quorate/linearizability'
import { modelNames } from '@quorate/linearizability/internal'
import { readText } from '../../import/files/decode.ts'
import { CommandEnd, exitOf } from '../../process/exit-codes.ts'
import type { OutputOptions } from '../../output/report.ts'
import { printResult, writePicture } from '../../output/report.ts'
import { integer, withOutput } from '../options/options.ts'

interface CheckCommandOptions extends OutputOptions {
  readonly model?: ModelName
  readonly format?: HistoryFormat
  readonly encoding?: string
  readonly picture?: string
  readonly shrink?: true
  readonly steps: number
}

export function addCheck(program: Command): void {
  withOutput(
    program
      .command('check')
      .description(
        'check whether a recorded history is linearizable: exit code 0 yes, 1 no, 2 not decided',
      ),
  )
    .argument('<file>', 'the history')
    .addOption(
      new Option(
        '--model <name>',
        'the model of the object (default: the one that the file names)',
      ).choices([...modelNames]),
    )
    .addOption(
      new Option(
        '--format <format>',
        'the format of the file (default: by its first line)',
      ).choices(['ndjson', 'edn', 'jepsen']),
    )
    .option('--encoding <label>', 'such as windows-1252 (default: as the file declares, or UTF-8)')
    .option(
      '--picture <file>',
      'write a page with the longest linearizable prefix and the impossible step',
    )
    .option('--shrink', 'reduce an illegal history to its smallest part')
    .option(
      '--steps <count>',
      'stop after this many steps',
      integer(1, Number.MAX_SAFE_INTEGER),
      50_000_000,
    )
    .action((file: string, options: CheckCommandOptions) =>
      run(file, options).catch((error: unknown) => {
        // Exit code 1 is a verdict here.
        throw exitOf(error) === 'failed'
          ? new CommandEnd('usage', `${file} was not checked: ${(error as Error).message}`)
          : error
      }),
    )
}

async function run(file: string, options: CheckCommandOptions): Promise<void> {
  const text = await readText(file, { encoding: options.encoding, hasEncodingFlag: true })
  const report = checkText(text, {
    model: options.model,
    format: options.format,
    title: file,
    html: options.picture !== undefined,
    shrink: options.shrink,
    maxSteps: options.steps,
  })
  if (options.picture !== undefined && report.html !== undefined)
    await writePicture(options.picture, report.html)
  const verdict = report.result?.verdict ?? 'Unknown'
  printResult(options, { verdict, exitCode: report.exitCode, summary: report.summary }, () =>
    report.summary.trimEnd().split('\n'),
  )
  process.exitCode = report.exitCode
}
