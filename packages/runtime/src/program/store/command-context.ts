// Builds the object that a command, or the migration of a record, receives as `this`.
//
// A store is defined either with the option `initial` or with the option `perKey`. With `initial`,
// each shard has a single state. With `perKey`, each key has its own state, stored in a record.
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

/**
 * The data that one command or migration can change. In a store with `initial`, this is the whole
 * shard. In a store with `perKey`, it is one record.
 */
export interface Scope {
  state?: Container | undefined
  timers?: StoredTimers | undefined
}

/** The parts of `this` that differ between a store with `initial` and a store with `perKey`. */
export interface Target {
  readonly exists?: boolean
  /**
   * In a store with `initial`, the key of the current call, which is saved in each new timer or
   * task. It is absent in a store with `perKey`, because there a timer is stored inside the record
   * of its key.
   */
  readonly timerKey?: string | undefined
  readonly delete: () => void
}

/** Describes one execution of a command or migration. */
export interface Run {
  /**
   * The data that the function changes. A command gets a draft, which is a proxy that records the
   * changes. The migration of a record gets a plain copy.
   */
  readonly scope: Scope
  readonly user: string | undefined
  readonly key: string | undefined
  readonly shard: number
  readonly target: Target
  readonly now: () => number
  /**
   * Generates the UUIDs of new timers and tasks. It is absent if the migrated record will not be
   * stored, for example when a query migrates a record only to read it.
   */
  readonly identities?: Identities
}

/**
 * Creates the `this` of a command or migration. The methods are closures, so they also work if the
 * application destructures `this`.
 */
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

/** Returns `scope.timers` for writing, and first creates that object if it is missing. */
export function timersOf(scope: Scope): StoredTimers {
  return (scope.timers ??= emptyLike({}) as StoredTimers)
}

/** The error that `this.now()` throws while this host does not know the cluster's time. */
export function unknownTimeError(): QuorateError {
  const message = 'the hosts do not agree on the time yet; check their clocks'
  return new QuorateError('UNAVAILABLE', message)
}
