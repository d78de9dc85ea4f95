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
  /** No record of the page has a later record of its key before this offset. */
  readonly cleaned: number
  /** The offset after the last tombstone that the replica has removed. */
  readonly dropped: number
}

/**
 * Detects that a reader has seen a key, and that compaction has removed the key's tombstone before the reader reached
 * it. A tombstone that had already replaced its key's records when the reader passed them is not needed, so a new
 * reader may cross any number of removed tombstones.
 */
export class DeletionCheck {
  /** The reader may need the tombstones from this offset on. */
  #neededFrom: number

  /** @param isResumed - whether the reader may have seen any of the records before its start */
  constructor(isResumed: boolean) {
    this.#neededFrom = isResumed ? 0 : Infinity
  }

  /** @throws QuorateError `COMPACTED` if the page, or a later one, may lack a tombstone that the reader needs */
  check({ topicName, partition }: Address, { start, cleaned, dropped, records }: Page): void {
    if (dropped > Math.max(start, this.#neededFrom)) {
      const message = `compaction has removed deletions of topic "${topicName}" that a reader at offset ${start} of partition ${partition} has not seen: discard what it has read and start at the first record; if deletions do not matter, read with allowMissedDeletions`
      throw new QuorateError('COMPACTED', message, { details: { reason: 'missed-deletion' } })
    }
    if (records.length > 0) this.#neededFrom = Math.min(this.#neededFrom, cleaned)
  }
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
    // A rebuilt replica knows only `dropped`.
    const { end, cleaned = 0, dropped = 0 } = head
    return { records, start: request.offset, end, cleaned: Math.max(cleaned, dropped), dropped }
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
  const { address, first, start, next } = await calls.call(options, async (signal) => {
    const at = {
      topic: (await calls.ask('topic', { name }, signal)).head.id,
      topicName: name,
      partition,
    }
    const { offset, ...extent } = await locate(calls, at, from, signal)
    return { ...extent, address: at, start: offset }
  })
  let offset = start
  let end = wait ? Infinity : next
  const deletions = new DeletionCheck(typeof from === 'number' && from > first)
  // Retention may move the start before the first page arrives.
  let skips = from === 'first' || typeof from === 'object'
  const fetchNext = (signal: AbortSignal): Promise<Page> =>
    fetchPage(calls, { ...address, offset, wait }, skips, signal)
  do {
    const page = await (wait && options.timeoutMs === undefined
      ? calls.scope(options.signal).run(fetchNext).catch(calls.rethrow)
      : calls.call(options, fetchNext, wait ? POLL_MS : 0))
    if (options.allowMissedDeletions !== true) deletions.check(address, page)
    // Compaction may have removed a record in favour of a later one, which must then be included.
    if (offset < end) end = Math.max(end, page.cleaned)
    for (const record of page.records) {
      if (options.signal?.aborted) throw interruption(options.signal)
      if (record.offset < end) yield record
    }
    offset = page.end
    skips = false
  } while (offset < end)
}
