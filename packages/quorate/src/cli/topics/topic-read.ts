// topic read: the records of a topic, one line each, from a position or as a member of a consumer group.
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import { isQuorateError } from '@quorate/core'
import type { Log, ReadOptions, StoredRecord } from '@quorate/log'
import { CommandEnd } from '../../process/exit-codes.ts'
import { shownKey } from '../../output/keys.ts'
import {
  bytesAsJson,
  counted,
  jsonLine,
  printNote,
  shown,
  writeLine,
  writeThrough,
} from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import { withTopics } from './connect-topics.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer } from '../options/options.ts'

/** How often a member without `--follow` looks whether its group has reached the end. */
const LAG_EVERY_MS = 100
/** A slow reader, such as a pager, is no failure of the handler. */
const OUTPUT_TIMEOUT_MS = 2 ** 31 - 1

interface TopicReadOptions extends ClientOptions {
  readonly partition?: number
  readonly from?: number | 'first' | 'next'
  readonly since?: number
  readonly follow?: true
  readonly allowMissedDeletions?: true
  readonly count?: number
  readonly group?: string
  readonly values?: true
}

/** Gives the subcommand its options and action. */
export function addRead(command: Command): void {
  command
    .option('--partition <number>', 'only this partition', integer(0, 255))
    .option('--from <offset>', 'an offset, "first" (the default) or "next"', parseFrom)
    .addOption(
      new Option('--since <time>', 'from a time: 2030-01-31T12:00:00Z, or 90s, 15m, 2h, 7d ago')
        .argParser(parseTime)
        .conflicts('from'),
    )
    .option('--follow', 'wait for new records, until ctrl-C')
    .option(
      '--allow-missed-deletions',
      'continue although compaction has removed unread tombstones',
    )
    .option('--count <count>', 'exit after this many records', integer(1, Number.MAX_SAFE_INTEGER))
    .addOption(
      new Option(
        '--group <name>',
        'continue where this consumer group is, and commit what was printed; --from is for a new group',
      ).conflicts(['partition', 'since']),
    )
    .addOption(new Option('--values', 'values only').conflicts('json'))
    .addHelpText(
      'after',
      `
A line has the partition, offset, key and value, separated by tabs; a tombstone has no value. Records of one
partition are in order. Exit code 10, with COMPACTED, means that retention has deleted the next record,
or that compaction has removed an unread tombstone.`,
    )
    .action((name: string, options: TopicReadOptions) =>
      withTopics(options, name, async (log) => {
        const { signal, forget } = untilInterrupted()
        try {
          if (options.group === undefined) await read(log, name, options, signal)
          else await consume(log, name, options.group, options, signal)
        } catch (error) {
          if (!signal.aborted) throw error
        } finally {
          forget()
        }
        if (signal.aborted && options.follow !== true) throw new CommandEnd('interrupted')
      }),
    )
}

async function read(
  log: Log,
  name: string,
  options: TopicReadOptions,
  signal: AbortSignal,
): Promise<void> {
  const { partition, since, follow, allowMissedDeletions, timeout: timeoutMs } = options
  const from: ReadOptions['from'] = since === undefined ? options.from : { timeMs: since }
  const extents =
    partition === undefined ? await log.offsets(name, { timeoutMs, signal }) : [{ partition }]
  const partitions = extents.map((one) => one.partition)
  if (typeof from === 'number' && partitions.length > 1) {
    const message = `${name} has ${partitions.length} partitions with offsets of their own: add --partition`
    throw new CommandEnd('usage', message)
  }
  let left = options.count ?? Infinity
  const print = async (one: number): Promise<void> => {
    const records =
      follow === true
        ? retryStart(
            () => log.read(name, one, { from, follow, allowMissedDeletions, signal }),
            AbortSignal.timeout(timeoutMs),
          )
        : log.read(name, one, { from, allowMissedDeletions, signal, timeoutMs })
    for await (const record of records) {
      if (left === 0) return
      left--
      await writeLine(lineOf(record, options))
      if (left === 0) return
    }
  }
  // The first to end has printed the last record or failed; closing the client ends the others.
  if (follow === true) return Promise.race(partitions.map(print))
  for (const one of partitions) if (left > 0) await print(one)
}

/** Retries until the deadline. A following read without `timeoutMs` can time out only before it has found its start. */
export async function* retryStart<T>(
  open: () => AsyncIterable<T>,
  deadline: AbortSignal,
): AsyncGenerator<T> {
  for (;;) {
    try {
      yield* open()
      return
    } catch (error) {
      if (!isQuorateError(error, 'TIMEOUT') || deadline.aborted) throw error
    }
  }
}

async function consume(
  log: Log,
  name: string,
  group: string,
  options: TopicReadOptions,
  interrupted: AbortSignal,
): Promise<void> {
  const { from, count, timeout: timeoutMs } = options
  if (typeof from === 'number')
    throw new CommandEnd('usage', 'a new group starts --from first or next, not at an offset')
  const ends = (await log.offsets(name, { timeoutMs, signal: interrupted })).map(({ next }) => next)
  const stop = new AbortController()
  const stopped = new Promise((resolve) => stop.signal.addEventListener('abort', resolve))
  interrupted.addEventListener('abort', () => stop.abort())
  const enough = new Error('all records are printed')
  let left = count ?? Infinity
  const consumer = log.consume(
    name,
    group,
    async (records, { partition, skipped }) => {
      // A batch that fails is not committed.
      if (left === 0) throw enough
      left -= records.length
      if (skipped > 0) {
        const lost = `retention has deleted ${counted(skipped, 'unread record')}`
        printNote(`${lost} of partition ${partition}`)
      }
      // What is committed must not be in this process alone.
      await writeThrough(records.map((record) => lineOf(record, options)))
      if (left === 0) stop.abort()
    },
    // A batch is committed as a whole, and must not have more than is printed.
    { from, batch: count === undefined ? undefined : 1, handlerTimeoutMs: OUTPUT_TIMEOUT_MS },
  )
  const caughtUp = async (): Promise<void> => {
    for (const { signal } = stop; ; await delay(LAG_EVERY_MS, undefined, { signal })) {
      const lags = await log.lag(name, group, { timeoutMs, signal })
      const isDone = lags.every(
        ({ partition, committed, behind }) =>
          committed !== undefined && (behind === 0 || committed >= (ends[partition] ?? 0)),
      )
      if (isDone) return
    }
  }
  try {
    await Promise.race([stopped, consumer.done, ...(options.follow === true ? [] : [caughtUp()])])
  } catch (error) {
    if (error !== enough) throw error
  } finally {
    stop.abort()
    // Commits need a quorum, and are given up after the timeout.
    await writeThrough([])
    await consumer.close({ signal: AbortSignal.timeout(timeoutMs) })
  }
}

function lineOf(record: StoredRecord, { json, values }: TopicReadOptions): Lines {
  const { partition, offset, timeMs, key, value } = record
  if (json === true) {
    const content = { key: key && bytesAsJson(key), value: value && bytesAsJson(value) }
    return jsonLine({ partition, offset, timeMs, ...content })
  }
  if (values === true) return value === null ? '' : shown(value)
  const start = [String(partition), String(offset), key === undefined ? '' : shownKey(key)]
  return { columns: value === null ? start : [...start, shown(value)] }
}

export function parseFrom(text: string): number | 'first' | 'next' {
  if (text === 'first' || text === 'next') return text
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It takes an offset, first or next.')
}

const UNIT_MS: Readonly<Record<string, number>> = { s: 1e3, m: 6e4, h: 36e5, d: 864e5 }
/** A time without a zone would mean another one on each machine. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/

export function parseTime(text: string): number {
  const [, amount, unit = ''] = /^(\d{1,9})([smhd])$/.exec(text) ?? []
  if (amount !== undefined) return Math.max(0, Date.now() - Number(amount) * (UNIT_MS[unit] ?? 0))
  const [, day = ''] = TIME.exec(text) ?? []
  const timeMs = Date.parse(text)
  // Dates such as February 30 are parsed as a later day.
  if (day !== '' && !Number.isNaN(timeMs) && new Date(day).toISOString().startsWith(day))
    return Math.max(0, timeMs)
  throw new InvalidArgumentError(
    'It must be a time such as 2030-01-31T12:00:00Z, or an age such as 15m.',
  )
}
