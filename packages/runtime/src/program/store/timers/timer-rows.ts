// The timers, tasks and failures of a shard, as operators see them.
import type { ShardId } from '@quorate/core'
import type { Invocation } from '../../calls/messages.ts'
import { failedTimers } from './failed-timers.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import { failureLogIn, isTask, isTimer } from './stored-timers.ts'
import type { StoredTimers } from './stored-timers.ts'

/** The arguments of larger work are not shown. The work is still kept, and can be retried. */
const SHOWN_LENGTH_MAX = 32_768

/** Identifies a row. Timers and tasks share their ids. */
export interface TimerRef {
  readonly kind: 'timer' | 'task'
  readonly shard: ShardId
  readonly id: string
  /** With `initial`, ids are unique in a shard, and the key is only that of the scheduling command. */
  readonly key?: string | undefined
}

/** A timer or task as operators see it. Only a failure shows its arguments. */
export interface TimerRow extends TimerRef {
  readonly state: 'waiting' | 'running' | 'failed'
  /** The number of a task's attempts that have started. */
  readonly attempt?: number | undefined
  /** The function that the timer runs. */
  readonly name: string
  /** When the timer is due or has failed, or when the lease of a running task ends, in milliseconds since 1970. */
  readonly atMs: number
  readonly user?: string | undefined
  readonly error?: string | undefined
  readonly cause?: string | undefined
  readonly canRetry?: true | undefined
  readonly args?: readonly unknown[]
  /** For an outcome command, the task's result or error. */
  readonly result?: unknown
}

/** Adds the arguments and the result to the row of a failure. */
export function withKeptWork(machine: ProgramMachine, row: TimerRow): TimerRow {
  const work = row.canRetry && failureLogIn(machine.timersOf(row.key))?.failures[row.id]?.work
  if (work === undefined || work.json.length > SHOWN_LENGTH_MAX) return row
  const args = Array.from((JSON.parse(work.json) as Invocation).args)
  return work.type === 'outcome'
    ? { ...row, result: args[0], args: args.slice(1) }
    : { ...row, args }
}

/**
 * A promise among the rows resolves once more can be read, as in a `KeyScan`.
 *
 * @param state - if given, rows in other states may be omitted. Failed and running work is then found without reading records from disk.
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
