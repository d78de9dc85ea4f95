// Lists the timers, tasks and failures of a shard for operators. A failure is the stored entry of a
// failed timer or task.
import type { ShardId } from '@quorate/core'
import type { Invocation } from '../../calls/messages.ts'
import { failedTimers } from './failed-timers.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import { failureLogIn, isTask, isTimer } from './stored-timers.ts'
import type { StoredTimers } from './stored-timers.ts'

/**
 * If the JSON of a failed timer or task is longer than this, a listing omits its arguments. The
 * timer or task can still be retried.
 */
const SHOWN_LENGTH_MAX = 32_768

/** Identifies a timer or task in a listing. Timers and tasks share one namespace of ids. */
export interface TimerRef {
  readonly kind: 'timer' | 'task'
  readonly shard: ShardId
  readonly id: string
  /**
   * In a store with `perKey`, the key of the record that holds the timer or task. In a store with
   * `initial`, the key of the command that scheduled it. In the second case the key is only for
   * information, because the id alone is unique within the shard.
   */
  readonly key?: string | undefined
}

/** One row of a listing. Only the rows of retryable failures can include arguments. */
export interface TimerRow extends TimerRef {
  readonly state: 'waiting' | 'running' | 'failed'
  /** For a task, how many attempts have started. */
  readonly attempt?: number | undefined
  /** The name of the timer's command or of the task's function. */
  readonly name: string
  /**
   * A time in milliseconds since 1970. For a `waiting` row, it is the due time. For a `running`
   * row, it is the end of the lease, the period for which a host has reserved the task. For a
   * `failed` row, it is the time of the failure.
   */
  readonly atMs: number
  readonly user?: string | undefined
  readonly error?: string | undefined
  readonly cause?: string | undefined
  readonly canRetry?: true | undefined
  readonly args?: readonly unknown[]
  /**
   * The result or error of a task. Set only if this row is a failed timer that ran the task's
   * `done` or `failed` command.
   */
  readonly result?: unknown
}

/** Adds `args`, and `result` if there is one, to the row of a retryable failure. */
export function withKeptWork(machine: ProgramMachine, row: TimerRow): TimerRow {
  const work = row.canRetry && failureLogIn(machine.timersOf(row.key))?.failures[row.id]?.work
  if (work === undefined || work.json.length > SHOWN_LENGTH_MAX) return row
  const args = Array.from((JSON.parse(work.json) as Invocation).args)
  return work.type === 'outcome'
    ? { ...row, result: args[0], args: args.slice(1) }
    : { ...row, args }
}

/**
 * Yields a row for each timer, task and failure. If records must first be read from disk, it yields
 * a promise. The caller must await that promise before it asks for the next row.
 *
 * @param state - the row state that the caller is interested in. Rows in other states may be
 *   omitted. Passing `failed` or `running` avoids reading records from disk.
 */
export function* timerRows(
  machine: ProgramMachine,
  onlyKey: string | undefined,
  state?: string,
): Generator<TimerRow | Promise<void>> {
  const isWorkOnly = state === 'failed' || state === 'running'
  for (const key of machine.form.timerScopes(machine, onlyKey, isWorkOnly)) {
    if (key instanceof Promise) yield key
    else yield* rowsOf(machine.timersOf(key), machine.shard, key)
  }
}

function* rowsOf(timers: StoredTimers, shard: ShardId, recordKey?: string): Generator<TimerRow> {
  for (const [id, failed] of failedTimers(timers)) {
    const { kind = 'timer', key = recordKey, at: atMs, name, user, error, cause } = failed
    const canRetry = failed.work && true
    yield { kind, shard, id, key, state: 'failed', name, atMs, user, error, cause, canRetry }
  }
  for (const id in timers) {
    const timer = timers[id]
    if (!isTimer(timer) && !isTask(timer)) continue
    const { name, user, key = recordKey } = timer
    if (isTask(timer)) {
      const { at, lease, started: attempt, error } = timer.task
      const state = lease === undefined ? 'waiting' : 'running'
      yield { kind: 'task', shard, id, key, state, name, atMs: at, user, attempt, error }
    } else yield { kind: 'timer', shard, id, key, state: 'waiting', name, atMs: timer.at, user }
  }
}
