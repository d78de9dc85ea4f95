// Options of the commands that read records from a file.
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import { printNote } from '../../output/report.ts'
import { formats } from '../../import/files/records.ts'
import type { ReadOptions } from '../../import/files/records.ts'
import { LeftOut, leftOutPath } from '../../import/load/left-out.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer } from '../options/options.ts'

/** The options of the command for the format of a file. */
export type FileOptions = Pick<
  ReadOptions,
  'format' | 'encoding' | 'separator' | 'quotes' | 'headerLine' | 'columns'
>

/** Options for the course of a load. */
export interface GoOnOptions extends ClientOptions {
  /** Most writes in progress. */
  readonly inFlight: number
  /** What happens at a bad record. */
  readonly onError: 'stop' | 'skip'
  /** The file of what is left out. */
  readonly skipped?: string | undefined
  /** The first record to write. */
  readonly from: number
  /** Writes nothing. */
  readonly dryRun?: true | undefined
}

/** Adds the options of {@link FileOptions}. */
export function withFile(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--format <format>',
        'the format of records (default: by the file name or content)',
      ).choices([...formats]),
    )
    .option('--encoding <label>', 'such as windows-1252 (default: as the file declares, or UTF-8)')
    .option(
      '--separator <character>',
      'the separator of cells, "tab" for a tab (default: by the first rows)',
      separator,
    )
    .option(
      '--no-quotes',
      'treat quotes in a table as ordinary characters, as databases export them',
    )
    .option(
      '--header-line <number>',
      'the line with the names of columns (default: the first below titles)',
      integer(1, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--columns <names>',
      'names of columns, separated by commas, if the file has none',
      columnNames,
    )
}

/** Adds the options of {@link GoOnOptions}. */
export function withGoingOn(command: Command): Command {
  return command
    .option('--in-flight <count>', 'maximum number of writes in flight', integer(1, 10_000), 512)
    .addOption(
      new Option(
        '--on-error <what>',
        'at an invalid record: stop, or write it to a file and continue',
      )
        .choices(['stop', 'skip'])
        .default('stop'),
    )
    .option('--skipped <file>', 'the file of skipped records (default: FILE.skipped.EXTENSION)')
    .option(
      '--from <record>',
      'continue with this record; an interrupted load prints its number',
      integer(1, Number.MAX_SAFE_INTEGER),
      1,
    )
    .option('--dry-run', 'read everything, print the first keys and values, write nothing')
}

/** How the file is to be read; notes go to standard error. */
export function readOptions(options: FileOptions): ReadOptions {
  const { format, encoding, quotes, headerLine, columns } = options
  const onNote = printNote
  return {
    format,
    encoding,
    hasEncodingFlag: true,
    separator: options.separator,
    quotes,
    headerLine,
    columns,
    onNote,
  }
}

/** Where skipped records go; `undefined` where the first bad one ends the load. */
export function leftOutOf(file: string, options: GoOnOptions & FileOptions): LeftOut | undefined {
  if (options.onError !== 'skip') return undefined
  const path = options.skipped ?? leftOutPath(file)
  if (resolve(path) === resolve(file)) {
    throw new CommandEnd('usage', `--skipped is the file that is read: name another one`)
  }
  const found = statSync(path, { throwIfNoEntry: false })
  if (options.from === 1 && options.dryRun !== true && found?.isFile() === true && found.size > 0) {
    throw new CommandEnd(
      'usage',
      `${path} has skipped records of an earlier load: load or remove it first, or name another file with --skipped`,
    )
  }
  const say = printNote
  const headerLine = options.headerLine ?? (options.columns === undefined ? 1 : 0)
  return new LeftOut(options.dryRun === true ? undefined : path, say, headerLine)
}

function separator(text: string): string {
  const character = text === 'tab' || text === '\\t' ? '\t' : text
  if (character.length === 1 && !/["\r\n]/.test(character)) return character
  throw new InvalidArgumentError('It takes one character, or "tab".')
}

function columnNames(text: string): readonly string[] {
  const names = text.split(',').map((name) => name.trim())
  if (names.every((name, at) => name !== '' && names.indexOf(name) === at)) return names
  throw new InvalidArgumentError('It takes distinct names, separated by commas.')
}
