// What a command, or the migration of a record, gets as `this`.
import { QuorateError } from '@quorate/core'
import { emptyLike } from '../../json/values.ts'
import type { Container } from '../../json/values.ts'
import { cancelTimer, forgetFailure } from './timers/failed-timers.ts'
import type { Program } from '../program.ts'
import type { Identities } from './tasks/identities.ts'
import { newTask } from './tasks/stored-task.ts'
import { FAILURES_ID, neverDue } from './timers/stored-timers.ts'
import type { StoredTimer, StoredTimers } from './timers/stored-timers.ts'
import type { StoredTask } from './tasks/stored-task.ts'

/** What a function can change: the root of a shard with `initial`, or one record with `perKey`. */
export interface Scope {
  state?: Container | undefined
  timers?: StoredTimers | undefined
}

/** The part of a function's context that depends on the form of the state. */
export interface Target {
  readonly exists?: boolean
  /** The key that new timers store. A record's timers need none. */
  readonly timerKey?: string | undefined
  readonly delete: () => void
}

/** One run of a function. */
export interface Run {
  /** The scope that the function changes: a draft, or a copy in the migration of a record. */
  readonly scope: Scope
  readonly user: string | undefined
  readonly key: string | undefined
  readonly shard: number
  readonly target: Target
  readonly now: () => number
  /** Absent in a migration whose result is not stored. */
  readonly identities?: Identities
}

/** Creates the `this` of a function. Its methods are closures, so that the function can destructure `this`. */
export function commandContext({ commands }: Program, run: Run): object {
  const { scope, user, key, shard, target, now, identities } = run
  const store = (id: string, timer: StoredTimer | StoredTask): void => {
    if (id === FAILURES_ID)
      throw new QuorateError('INVALID_ARGUMENT', 'this timer id is reserved; use another id')
    forgetFailure(timersOf(scope), id)
    timersOf(scope)[id] = { ...timer, user, key: target.timerKey }
  }
  return {
    user,
    key,
    shard,
    exists: target.exists,
    now,
    schedule(id: string, delayMs: number, name: string, ...given: unknown[]): void {
      if (typeof id !== 'string' || !Number.isFinite(delayMs) || !Object.hasOwn(commands, name)) {
        const message = `schedule needs a string id, a delay in milliseconds and the name of a command, got ${typeof id}, ${delayMs} and "${name}"`
        throw new QuorateError('INVALID_ARGUMENT', message)
      }
      const args = Object.assign({ length: given.length }, given)
      store(id, { at: Math.ceil(now() + delayMs), name, args, identity: identities?.ofTimer(id) })
    },
    task(name: string, args?: readonly unknown[], options?: object): string {
      const keyOf = identities?.ofTask
      if (keyOf === undefined)
        throw new TypeError('a migration cannot start a task; schedule a command that starts it')
      const [id, task] = newTask({ commands, nowMs: now(), keyOf }, name, args, options)
      store(id, neverDue(task))
      return id
    },
    cancel: (id: string): boolean => scope.timers !== undefined && cancelTimer(scope.timers, id),
    delete: target.delete,
  }
}

/** The timers of a scope, for writing. Creates the member `timers` if a record does not have it yet. */
export function timersOf(scope: Scope): StoredTimers {
  return (scope.timers ??= emptyLike({}) as StoredTimers)
}

/** What `this.now()` throws while the time is unknown. */
export function unknownTimeError(): QuorateError {
  const message = 'the hosts do not agree on the time yet; check their clocks'
  return new QuorateError('UNAVAILABLE', message)
}
