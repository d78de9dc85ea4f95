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
import { FAILURES_ID, neverDue, withRestriction } from './timers/stored-timers.ts'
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
  /** Whether `allowCall` must allow the command's calls to other records. */
  readonly isRestricted?: boolean
  /** Runs a command or query of another record. It is absent in a migration. */
  readonly callRecord?: (key: unknown, name: string, args: readonly unknown[]) => unknown
}

/**
 * Creates the `this` of a command or migration. The methods are closures, so they also work if the
 * application destructures `this`.
 */
export function commandContext(program: Program, run: Run): object {
  const { commands, tagOf } = program
  const { scope, user, key, shard, target, now, identities } = run
  const store = (id: string, timer: StoredTimer | StoredTask): void => {
    if (id === FAILURES_ID)
      throw new QuorateError('INVALID_ARGUMENT', 'this timer id is reserved; use another id')
    forgetFailure(timersOf(scope), id)
    const work = { ...timer, user, key: target.timerKey }
    // Only the commands of a key with a hash tag can call other records, so no other needs the mark.
    const canCall = typeof tagOf?.(key as string) === 'string'
    timersOf(scope)[id] = canCall ? withRestriction(work, run.isRestricted === true) : work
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
    call(otherKey: unknown, ...rest: unknown[]): object {
      if (rest.length === 0) return functionsOf(program, run, otherKey)
      throw new TypeError('this.call takes only a key; write this.call(key).name(arguments)')
    },
  }
}

/** Returns the result of `this.call(key)`: the store's commands and queries, bound to that key. */
function functionsOf(
  { form, commands, queries }: Program,
  { callRecord }: Run,
  key: unknown,
): object {
  if (form !== 'perKey')
    throw new TypeError('this.call needs perKey; with initial, change the state of the shard')
  if (callRecord === undefined)
    throw new TypeError('a migration cannot call a record; schedule a command that calls it')
  const get = (_: object, name: string): unknown =>
    Object.hasOwn(commands, name) || Object.hasOwn(queries, name)
      ? (...args: unknown[]) => callRecord(key, name, args)
      : undefined
  return new Proxy({}, { get })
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
