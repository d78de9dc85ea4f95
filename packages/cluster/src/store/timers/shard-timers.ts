// Lists and cancels the timers and tasks of one shard. This code runs on the shard's leader. A
// listing is returned in pages, and has one row for each timer or task.
import { encodeUtf8 } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { messageOf, timerRows, withKeptWork } from '@quorate/runtime/internal'
import type { CancelRequest, ProgramReplica } from '@quorate/runtime/internal'
import type { ReadReplica } from '../store-access.ts'
import { cursorAfter, matchesFilter, parseCursor, parseTimerMessage } from './protocol.ts'
import type { TimerFilter, TimerPage, TimerRef, TimerRow } from './protocol.ts'

/**
 * The size limit of a page, in characters. Only the last row may take a page over the limit. The
 * size counts each row's id and key, plus the cause, arguments and result of a failed row.
 */
const IDS_LENGTH_MAX = 65_536

/**
 * Returns a page of the shard's timers and tasks, encoded as JSON.
 *
 * If the shard's records are in memory, the read is linearizable. If they are on disk, it may not
 * be, because commands can run while the records are being loaded.
 *
 * This function calls none of the store's functions, so it works even if the state has a different
 * version than this host's definition of the store.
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
  // Collect one row more than the limit, to find out whether another page follows.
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

/**
 * Cancels a timer or task. The cancellation is submitted like a command, so that it shares a log
 * entry with a batch of commands. A separate entry would take effect only if the state had not
 * changed since the entry was prepared. On a busy shard, the state would always have changed.
 */
export async function cancelShardTimer(
  program: Pick<ProgramReplica, 'submit'>,
  request: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const { id, key } = parseTimerMessage<TimerRef>(request)
  const cancel: CancelRequest = { type: 'cancel', id, key }
  return messageOf(await program.submit([JSON.stringify(cancel)], options))
}

/** Returns a page with as many leading rows as fit, and with a cursor if any rows are left over. */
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

/**
 * Selects the first `count` rows in order of id and key. It keeps at most twice `count` rows in
 * memory, because a shard can have hundreds of thousands of timers.
 */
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
