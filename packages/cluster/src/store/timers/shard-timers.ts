// Lists and cancels the timers of one shard, on its leader.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Replica, ShardId } from '@quorate/core'
import { EXPIRED, FAILURES_ID, failedTimers } from '@quorate/runtime/internal'
import type {
  CancelRequest,
  ProgramMachine,
  ProgramReplica,
  StoredTimers,
} from '@quorate/runtime/internal'
import { cursorAfter, parseCursor, parseTimerMessage, timersNotSupported } from './protocol.ts'
import type { TimerFilter, TimerPage, TimerRef, TimerRow } from './protocol.ts'

/** A page ends once its ids have this many characters. */
const IDS_LENGTH_MAX = 65_536

/** The timers of a replica. An unused shard has none. */
export function timersOf({ tree }: ProgramMachine): StoredTimers {
  return (tree.root['timers'] ?? {}) as StoredTimers
}

/** Responds with a linearizable page. It runs no function of the store, so any version of the state will do. */
export async function listShardTimers(
  replica: Replica,
  { machine }: ProgramReplica,
  request: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const {
    shard = 0,
    after,
    prefix = '',
    user,
    state,
    limit,
  } = parseTimerMessage<TimerFilter>(request)
  const cursor = parseCursor(after)
  const afterId = cursor.shard === shard ? cursor.id : undefined
  await replica.readBarrier('quorum', options)
  while (machine.applying !== undefined) await machine.applying
  const matches = (row: TimerRow): boolean =>
    (afterId === undefined || row.id > afterId) &&
    row.id.startsWith(prefix) &&
    (user === undefined || row.user === user) &&
    (state === undefined || row.state === state)
  // One more row than the limit shows whether another page follows.
  const rows = firstById(rowsOf(timersOf(machine), shard), matches, limit + 1)
  return encodeUtf8(JSON.stringify(pageOf(rows, limit)))
}

/** Cancels in a batch of commands. A separate entry would always be stale on a busy shard. */
export async function cancelShardTimer(
  program: ProgramReplica,
  request: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  const cancel: CancelRequest = { type: 'cancel', id: parseTimerMessage<TimerRef>(request).id }
  const response = await program.submit(encodeUtf8(JSON.stringify(cancel)), options)
  if (decodeUtf8(response) === EXPIRED) throw timersNotSupported()
  return response
}

/** The first rows that fit a page. */
export function pageOf(sorted: readonly TimerRow[], limit: number): TimerPage {
  let length = 0
  for (const [at, row] of sorted.slice(0, -1).entries()) {
    length += row.id.length
    if (at + 1 === limit || length > IDS_LENGTH_MAX)
      return { rows: sorted.slice(0, at + 1), next: cursorAfter(row) }
  }
  return { rows: sorted }
}

function* rowsOf(timers: StoredTimers, shard: ShardId): Generator<TimerRow> {
  for (const [id, { at, name, user, error }] of failedTimers(timers))
    yield { kind: 'timer', shard, id, state: 'failed', name, atMs: at, user, error }
  for (const id in timers) {
    const timer = timers[id]
    if (timer === undefined || id === FAILURES_ID) continue
    const { at, name, user } = timer
    yield { kind: 'timer', shard, id, state: 'waiting', name, atMs: at, user }
  }
}

/** Holds at most twice `count` rows, since a shard can have hundreds of thousands. */
function firstById(
  rows: Iterable<TimerRow>,
  matches: (row: TimerRow) => boolean,
  count: number,
): readonly TimerRow[] {
  const kept: TimerRow[] = []
  const trim = (): TimerRow | undefined =>
    kept.sort((a, b) => (a.id < b.id ? -1 : 1)).splice(count)[0]
  let firstDropped: TimerRow | undefined
  for (const row of rows) {
    if ((firstDropped !== undefined && row.id > firstDropped.id) || !matches(row)) continue
    if (kept.push(row) === 2 * count) firstDropped = trim()
  }
  trim()
  return kept
}
