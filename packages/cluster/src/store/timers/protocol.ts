// An operator's requests about the timers and tasks of a store, and their responses. They pass from a client to any host,
// and from there to the leaders of the shards.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { TimerRef, TimerRow } from '@quorate/runtime/internal'

export type { TimerRef, TimerRow }

/** The most rows of a page. */
export const TIMER_ROWS_MAX = 1_000
const EXACT_FIELDS = ['key', 'user', 'state', 'id', 'name'] as const

/** Selects a page of the rows that match all given filters. */
export interface TimerFilter {
  readonly limit: number
  /** The `next` of the previous page. */
  readonly after?: string | undefined
  readonly shard?: ShardId | undefined
  readonly key?: string | undefined
  /** A prefix that the ids must have. */
  readonly prefix?: string | undefined
  readonly user?: string | undefined
  readonly state?: string | undefined
  readonly id?: string | undefined
  /** The name of the command or task. */
  readonly name?: string | undefined
}

/** What an operator can do with a failure. */
export type FailureAction = 'retry' | 'dismiss'

/** The result of retrying or dismissing one page of failures. */
export interface ResolvedPage {
  readonly count: number
  /** The failures that cannot be retried, and stay. */
  readonly skipped: number
  readonly next?: string | undefined
}

/** Rows in the order of shard, id and key. The order of due times would repeat or skip timers that fire between two pages. */
export interface TimerPage {
  readonly rows: readonly TimerRow[]
  /** Present if more rows follow. */
  readonly next?: string | undefined
}

/** The timers of one store. */
export interface TimerAdmin {
  list(filter: TimerFilter, timeoutMs: number): Promise<TimerPage>
  /** Deletes a waiting or failed timer, and resolves with whether it existed. */
  cancel(timer: TimerRef, timeoutMs: number): Promise<boolean>
  /** Retries or dismisses a page of failures. Following `next` visits each failure once, even if it fails again. */
  resolve(action: FailureAction, filter: TimerFilter, timeoutMs: number): Promise<ResolvedPage>
}

/** Whether a row passes a filter, apart from its shard and cursor. */
export function matchesFilter(row: TimerRow, filter: TimerFilter): boolean {
  const isEqual = (field: (typeof EXACT_FIELDS)[number]): boolean =>
    filter[field] === undefined || row[field] === filter[field]
  return EXACT_FIELDS.every(isEqual) && row.id.startsWith(filter.prefix ?? '')
}

/** The cursor of the page after a row. It needs no quotes in a shell or URL. */
export function cursorAfter({ shard, id, key = '' }: TimerRef): string {
  const escaped = (character: string): string => `%${character.charCodeAt(0).toString(16)}`
  return encodeURIComponent(JSON.stringify([shard, id, key])).replaceAll(/[!'()*~]/g, escaped)
}

/** The row after which a page starts. */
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
    // Reported below.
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

/** The object in a request or response, without validation of its fields. */
export function parseTimerMessage<Message>(bytes: Uint8Array): Message {
  try {
    const message: unknown = JSON.parse(decodeUtf8(bytes))
    if (typeof message === 'object' && message !== null) return message as Message
  } catch {
    // Reported below.
  }
  throw invalid('a request about timers must be a JSON object')
}

/** The error for a host of release 0.3.0, which knows neither request. */
export function timersNotSupported(): QuorateError {
  const message = 'a host of release 0.3.0 cannot list or cancel timers: upgrade all hosts'
  return new QuorateError('NOT_SUPPORTED', message)
}

/** The error for a host of release 0.4.0 or earlier. */
export function resolveNotSupported(): QuorateError {
  const message = 'a host of an earlier release cannot retry or dismiss failures: upgrade all hosts'
  return new QuorateError('NOT_SUPPORTED', message)
}

/** Checks the shard and rejects unknown fields, because ignoring a field of a later release could select the wrong timer. */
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
