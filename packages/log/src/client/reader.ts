// Reads a partition page by page. The next page is requested only when the last one is consumed.
import { isQuorateError, QuorateError } from '@quorate/core'
import { checkInteger, isInteger } from '@quorate/core/internal'
import type { ReadOptions, StoredRecord } from '../log.ts'
import { blocksOf, readBatch, recordsOf } from '../wire/batch.ts'
import type { Address, Requests } from '../wire/requests.ts'
import { POLL_MS } from '../wire/requests.ts'
import type { LogCalls } from './log-calls.ts'
import { interruption } from './log-calls.ts'

export interface Page {
  readonly records: readonly StoredRecord[]
  /** Where the page begins: later than requested if retention has deleted records. */
  readonly start: number
  /** Where the next page begins. */
  readonly end: number
}

/** @param skips - whether to skip deleted offsets, instead of failing with `COMPACTED` */
export async function fetchPage(
  calls: LogCalls,
  request: Requests['fetch'],
  skips: boolean,
  signal: AbortSignal,
): Promise<Page> {
  try {
    const { head, body } = await calls.ask('fetch', request, signal)
    const records: StoredRecord[] = []
    for await (const block of blocksOf([body], 'a page of records')) {
      const batch = readBatch(block)
      for (const { offset, key, value } of recordsOf(batch)) {
        if (offset >= request.offset)
          records.push({ partition: request.partition, offset, key, value, timeMs: batch.timeMs })
      }
    }
    return { records, start: request.offset, end: head.end }
  } catch (error) {
    if (!skips || !isQuorateError(error, 'COMPACTED')) throw error
    return fetchPage(calls, { ...request, offset: error.details['first'] as number }, skips, signal)
  }
}

type Start = NonNullable<ReadOptions['from']>

export function checkStart(option: string, start: Start): void {
  if (start === 'first' || start === 'next') return
  checkInteger(
    `the offset or timeMs of ${option}`,
    typeof start === 'object' ? start?.timeMs : start,
    0,
  )
}

/** The offset of a start, and the extent of its partition. */
export async function locate(
  calls: LogCalls,
  address: Address,
  start: Start,
  signal: AbortSignal,
): Promise<{ offset: number; first: number; next: number }> {
  const { head } = await calls.ask('offsets', address, signal)
  if (typeof start !== 'object')
    return { ...head, offset: typeof start === 'string' ? head[start] : start }
  const found = await calls.ask('seek', { ...address, timeMs: start.timeMs }, signal)
  return { ...head, offset: found.head.offset }
}

export async function* readPartition(
  calls: LogCalls,
  name: string,
  partition: number,
  options: ReadOptions,
): AsyncGenerator<StoredRecord> {
  const { from = 'first' } = options
  const wait = options.follow === true
  if (!isInteger(partition))
    throw new QuorateError(
      'INVALID_ARGUMENT',
      'the second argument of read is a partition, an integer from 0',
    )
  checkStart('from', from)
  const { address, start, end } = await calls.call(options, async (signal) => {
    const at = {
      topic: (await calls.ask('topic', { name }, signal)).head.id,
      topicName: name,
      partition,
    }
    const { offset, next } = await locate(calls, at, from, signal)
    return { address: at, start: offset, end: wait ? Infinity : next }
  })
  let offset = start
  // Retention may move the start before the first page arrives.
  let skips = from === 'first' || typeof from === 'object'
  const fetchNext = (signal: AbortSignal): Promise<Page> =>
    fetchPage(calls, { ...address, offset, wait }, skips, signal)
  do {
    const page = await (wait && options.timeoutMs === undefined
      ? calls.scope(options.signal).run(fetchNext).catch(calls.rethrow)
      : calls.call(options, fetchNext, wait ? POLL_MS : 0))
    for (const record of page.records) {
      if (options.signal?.aborted) throw interruption(options.signal)
      if (record.offset < end) yield record
    }
    offset = page.end
    skips = false
  } while (offset < end)
}
