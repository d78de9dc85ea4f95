// Lists and cancels the timers and tasks of one shard, on its leader.
import { encodeUtf8 } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { EXPIRED, messageOf, timerRows, withKeptWork } from '@quorate/runtime/internal'
import type { CancelRequest, ProgramReplica } from '@quorate/runtime/internal'
import type { ReadReplica } from '../store-access.ts'
import {
  cursorAfter,
  matchesFilter,
  parseCursor,
  parseTimerMessage,
  timersNotSupported,
} from './protocol.ts'
import type { TimerFilter, TimerPage, TimerRef, TimerRow } from './protocol.ts'

/** A page ends once its ids, keys and details of failures have this many characters. */
const IDS_LENGTH_MAX = 65_536

/**
 * Responds with a page, which is linearizable for records in memory. The listing runs no function of the store, so it works
 * with any version of the state.
 */
export async function listShardTimers(
  replica: ReadReplica,
  { machine }: Pick<ProgramReplica, 'machine'>,
  request: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const filter = parseTimerMessage<TimerFilter>(request)
  const { shard = 0, after, key, limit } = filter
  const cursor = parseCursor(after)
  const afterId = cursor.shard === shard ? cursor.id : undefined
  await replica.readBarrier('quorum', options)
  while (machine.applying !== undefined) await machine.applying
  const matches = (row: TimerRow): boolean =>
    (afterId === undefined || isAfter(row, { id: afterId, key: cursor.key })) &&
    matchesFilter(row, filter)
  // One more row than the limit shows whether another page follows.
  const first = new FirstById(limit + 1)
  for (const row of timerRows(machine, key, filter.state)) {
    if (!(row instanceof Promise)) {
      if (matches(row)) first.add(row)
      continue
    }
    for (let pending: Promise<void> | undefined = row; pending; pending = machine.applying)
      await pending
  }
  const rows = first.rows().map((row) => ({
    ...withKeptWork(machine, row),
    shard,
  }))
  return encodeUtf8(JSON.stringify(pageOf(rows, limit)))
}

/** Cancels a timer within a batch of commands. A separate log entry would always be stale on a busy shard. */
export async function cancelShardTimer(
  program: Pick<ProgramReplica, 'submit'>,
  request: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const { id, key } = parseTimerMessage<TimerRef>(request)
  const cancel: CancelRequest = { type: 'cancel', id, key }
  const responses = await program.submit([JSON.stringify(cancel)], options)
  if (responses[0] === EXPIRED) throw timersNotSupported()
  return messageOf(responses)
}

/** The first rows that fit a page. */
export function pageOf(sorted: readonly TimerRow[], limit: number): TimerPage {
  let length = 0
  for (const [at, row] of sorted.slice(0, -1).entries()) {
    length += row.id.length + (row.key?.length ?? 0)
    if (row.state === 'failed') length += JSON.stringify([row.cause, row.args, row.result]).length
    if (at + 1 === limit || length > IDS_LENGTH_MAX)
      return { rows: sorted.slice(0, at + 1), next: cursorAfter(row) }
  }
  return { rows: sorted }
}

function isAfter(row: TimerRow, other: Pick<TimerRef, 'id' | 'key'>): boolean {
  return row.id === other.id ? (row.key ?? '') > (other.key ?? '') : row.id > other.id
}

/** Selects the first `count` rows by id. It holds at most twice that many, since a shard can have hundreds of thousands. */
class FirstById {
  readonly #count: number
  readonly #kept: TimerRow[] = []
  #firstDropped: TimerRow | undefined

  constructor(count: number) {
    this.#count = count
  }

  add(row: TimerRow): void {
    if (this.#firstDropped !== undefined && isAfter(row, this.#firstDropped)) return
    if (this.#kept.push(row) === 2 * this.#count) this.#firstDropped = this.#trim()
  }

  rows(): readonly TimerRow[] {
    this.#trim()
    return this.#kept
  }

  #trim(): TimerRow | undefined {
    return this.#kept.sort((a, b) => (isAfter(a, b) ? 1 : -1)).splice(this.#count)[0]
  }
}
