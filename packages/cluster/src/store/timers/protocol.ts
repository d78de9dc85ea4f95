// The requests with which an operator manages the timers and tasks of a store, and their responses.
// A client sends a request to any host, and that host forwards the request to the leaders of the
// shards. A "row" describes one timer or task in a listing. A "failure" is a failed timer or task
// that the store has kept.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { TimerRef, TimerRow } from '@quorate/runtime/internal'

export type { TimerRef, TimerRow }

/** The maximum number of rows in a page. */
export const TIMER_ROWS_MAX = 1_000
const EXACT_FIELDS = ['key', 'user', 'state', 'id', 'name'] as const

/** Selects a page of the rows that match all given filters. */
export interface TimerFilter {
  readonly limit: number
  /** The cursor that the previous page returned in `next`. */
  readonly after?: string | undefined
  readonly shard?: ShardId | undefined
  readonly key?: string | undefined
  /** Selects the timers and tasks whose id has this prefix. */
  readonly prefix?: string | undefined
  readonly user?: string | undefined
  readonly state?: string | undefined
  readonly id?: string | undefined
  /** The name of the timer's command, or the name of the task. */
  readonly name?: string | undefined
}

/** What an operator can do with a failure. */
export type FailureAction = 'retry' | 'dismiss'

/** The result of retrying or dismissing one page of failures. */
export interface ResolvedPage {
  readonly count: number
  /** The number of failures that cannot be retried. They remain in the store. */
  readonly skipped: number
  readonly next?: string | undefined
}

/**
 * A page of a listing, sorted by shard, id and key. It is not sorted by due time, because due times
 * can change between the requests for two pages. A timer could then be listed twice or skipped.
 */
export interface TimerPage {
  readonly rows: readonly TimerRow[]
  /** The cursor for the next page. Absent on the last page. */
  readonly next?: string | undefined
}

/** Manages the timers and tasks of one store. */
export interface TimerAdmin {
  list(filter: TimerFilter, timeoutMs: number): Promise<TimerPage>
  /** Deletes a waiting or failed timer, and resolves with whether it existed. */
  cancel(timer: TimerRef, timeoutMs: number): Promise<boolean>
  /**
   * Retries or dismisses one page of failures. To continue, pass the result's `next` as
   * `filter.after`. Each failure is then handled only once, even if a retried timer or task fails
   * again in the meantime.
   */
  resolve(action: FailureAction, filter: TimerFilter, timeoutMs: number): Promise<ResolvedPage>
}

/** Whether a row matches a filter. The filter's `shard` and `after` are not checked. */
export function matchesFilter(row: TimerRow, filter: TimerFilter): boolean {
  const isEqual = (field: (typeof EXACT_FIELDS)[number]): boolean =>
    filter[field] === undefined || row[field] === filter[field]
  return EXACT_FIELDS.every(isEqual) && row.id.startsWith(filter.prefix ?? '')
}

/**
 * Returns the cursor for the page that starts after the given row. The cursor is escaped so that it
 * needs no quoting in a shell or URL.
 */
export function cursorAfter({ shard, id, key = '' }: TimerRef): string {
  const escaped = (character: string): string => `%${character.charCodeAt(0).toString(16)}`
  return encodeURIComponent(JSON.stringify([shard, id, key])).replaceAll(/[!'()*~]/g, escaped)
}

/**
 * Decodes a cursor into the shard, id and key of the last row of the previous page. Without a
 * cursor, the listing starts at shard 0.
 */
export function parseCursor(cursor: string | undefined): {
  shard: ShardId
  id?: string
  key?: string
} {
  if (cursor === undefined) return { shard: 0 }
  try {
    const [shard, id, key] = JSON.parse(decodeURIComponent(cursor)) as [number, unknown, unknown]
    if (typeof id === 'string' && typeof key === 'string')
      return { shard: checkInteger('shard', shard, 0), id, key }
  } catch {
    // Input that cannot be decoded gets the error below.
  }
  throw invalid('the cursor must be the one that the previous page has returned')
}

/** Validates a remote caller's filter. */
export function checkFilter(filter: TimerFilter, shards: number): void {
  const { limit, shard = 0, after, key, prefix, user, state, id, name, ...unknown } = filter
  checkCommon(shard, shards, unknown)
  checkInteger('the limit', limit, 1, TIMER_ROWS_MAX, 'INVALID_ARGUMENT')
  if (
    [after, key, prefix, user, state, id, name].some(
      (one) => one !== undefined && typeof one !== 'string',
    )
  )
    throw invalid('after, key, prefix, user, state, id and name must be strings')
}

/** Validates a remote caller's reference to a timer. */
export function checkRef(
  { kind, shard, id, key = '', ...unknown }: TimerRef,
  shards: number,
): void {
  checkCommon(shard, shards, unknown)
  if (!['timer', 'task'].includes(kind) || typeof id !== 'string' || typeof key !== 'string')
    throw invalid('kind must be "timer" or "task", and id and key must be strings')
}

/** Parses a request or response as a JSON object, without validating its fields. */
export function parseTimerMessage<Message>(bytes: Uint8Array): Message {
  try {
    const message: unknown = JSON.parse(decodeUtf8(bytes))
    if (typeof message === 'object' && message !== null) return message as Message
  } catch {
    // Input that cannot be decoded gets the error below.
  }
  throw invalid('a request about timers must be a JSON object')
}

/**
 * Validates the shard, and rejects unknown fields. An unknown field may be a filter from a later
 * release, and ignoring that filter could select the wrong timer.
 */
function checkCommon(shard: ShardId, shards: number, unknown: object): void {
  checkInteger('the shard', shard, 0, shards - 1, 'INVALID_ARGUMENT')
  const [field] = Object.keys(unknown)
  if (field !== undefined)
    throw invalid(
      `this host does not know the field "${field.slice(0, 64)}": remove it, or upgrade the host`,
    )
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
