// The timers, tasks and failures of a shard, as operators see them.
import type { ShardId } from '@quorate/core'
import { failedTimers } from './failed-timers.ts'
import type { ProgramMachine } from '../../state/machine.ts'
import { isTask, isTimer } from './stored-timers.ts'
import type { StoredTimers } from './stored-timers.ts'

/** Identifies a row. Timers and tasks share their ids. */
export interface TimerRef {
  readonly kind: 'timer' | 'task'
  readonly shard: ShardId
  readonly id: string
  /** With `initial`, ids are unique in a shard, and the key is only that of the scheduling command. */
  readonly key?: string | undefined
}

/** A timer or task as operators see it. Its arguments are left out, because they can be large. */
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
}

export function* timerRows(
  machine: ProgramMachine,
  onlyKey: string | undefined,
): Generator<TimerRow> {
  for (const key of machine.form.timerScopes(machine, onlyKey))
    yield* rowsOf(machine.timersOf(key), machine.shard, key)
}

function* rowsOf(timers: StoredTimers, shard: ShardId, recordKey?: string): Generator<TimerRow> {
  for (const [id, { kind = 'timer', key = recordKey, at, name, user, error }] of failedTimers(
    timers,
  ))
    yield { kind, shard, id, key, state: 'failed', name, atMs: at, user, error }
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
