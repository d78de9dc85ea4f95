// topic append: records from arguments, or from standard input as it arrives.
import type { Command } from 'commander'
import { Option } from 'commander'
import { isQuorateError, QuorateError } from '@quorate/core'
import type { Log, NewRecord } from '@quorate/log'
import { CommandEnd } from '../../process/exit-codes.ts'
import { counted, jsonLine, writeLine } from '../../output/report.ts'
import { withTopics } from './connect-topics.ts'
import type { InputFormat } from './input-records.ts'
import { inputBatches } from './input-records.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'

interface AppendOptions extends ClientOptions {
  readonly key?: string
  readonly partition?: number
  readonly format?: InputFormat
  readonly tombstone?: true
}

/** Gives the subcommand its options and action. */
export function addAppend(command: Command): void {
  withTuples(command, '--key')
    .argument('[values...]', 'one record each (default: the lines of standard input)')
    .option('--key <key>', 'the key of the records; equal keys share a partition')
    .option('--partition <number>', 'their partition (default: by key)', integer(0, 255))
    .addOption(
      new Option(
        '--format <format>',
        'standard input has a value on each line (the default), {"key": …, "value": …} on each line, or one value',
      ).choices(['lines', 'jsonl', 'whole']),
    )
    .option('--tombstone', 'append a deletion of --key instead')
    .addHelpText('after', '\nWith --json each record has a line with its partition and offset.')
    .action((name: string, values: readonly string[], options: AppendOptions) => {
      const batches = batchesOf(values, options)
      return withTopics(options, name, (log) => append(log, name, batches, options))
    })
}

type Batches = AsyncIterable<readonly NewRecord[]> | Iterable<readonly NewRecord[]>

function batchesOf(values: readonly string[], { key, format, tombstone }: AppendOptions): Batches {
  if (tombstone === true) {
    if (key !== undefined && values.length === 0 && format === undefined)
      return [[{ key, value: null }]]
    throw new CommandEnd('usage', '--tombstone needs --key, and takes neither values nor --format')
  }
  if (values.length === 0) return inputBatches(process.stdin, format ?? 'lines', key)
  if (format === undefined && !values.includes('-'))
    return [values.map((value) => ({ key, value }))]
  throw new CommandEnd('usage', 'to append standard input, name no values')
}

async function append(
  log: Log,
  name: string,
  batches: Batches,
  options: AppendOptions,
): Promise<void> {
  const { partition, timeout: timeoutMs, json } = options
  let count = 0
  let last = ''
  try {
    for await (const records of batches) {
      const positions = await log.append(name, records, { partition, timeoutMs })
      count += positions.length
      if (json === true) await writeLine(positions.map((one) => jsonLine(one)))
      last = `partition ${positions.at(-1)?.partition}, offset ${positions.at(-1)?.offset}`
    }
  } catch (error) {
    throw count === 0 ? error : afterRecords(error, count)
  }
  // Empty input is no reason to overlook a wrong name.
  if (count === 0) await log.offsets(name, { timeoutMs })
  if (json === true) return
  const where = count === 0 ? '' : `, ${count === 1 ? '' : 'the last '}at ${last}`
  await writeLine(`appended ${counted(count, 'record')}${where}`)
}

/** A failure says where to continue. */
function afterRecords(error: unknown, count: number): unknown {
  if (!(error instanceof Error)) return error
  const message = `${error.message}; appended before that: ${counted(count, 'record')}`
  if (error instanceof CommandEnd) return new CommandEnd(error.exit, message)
  return isQuorateError(error) ? new QuorateError(error.code, message, { cause: error }) : error
}
