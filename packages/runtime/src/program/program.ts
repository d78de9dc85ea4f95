// Defines a program, which is the application's code on one host: its commands, queries, migrations
// and initial state. The functions in this file call that code.
import { QuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { setArguments } from '../json/assigned.ts'
import { guardingBuiltIns } from '../json/built-ins.ts'
import { copyOf, isContainer } from '../json/values.ts'
import type { Container } from '../json/values.ts'
import { ignore, isPromise } from '../time/waiting.ts'
import { resultResponse } from './calls/messages.ts'
import type { Invocation } from './calls/messages.ts'
import { runWithin, stoppedError, timeLimitsOf } from './limits/time-limits.ts'
import type { TimeLimitOptions, TimeLimits } from './limits/time-limits.ts'

const ARGUMENTS_MAX = 131_072

/** Commands or queries by name. Each function takes the state as its first argument. */
export type Functions = Readonly<Record<string, (state: never, ...args: never[]) => unknown>>

/** A validated definition of a program. */
export interface Program {
  readonly version: number
  /**
   * The initial state of a new shard. In a store with `perKey`, it is the initial state of each new
   * record.
   */
  readonly initial: Container
  /**
   * The option of the definition that supplied the initial state. With `initial`, all keys of a
   * shard share one state. With `perKey`, each key has its own record.
   */
  readonly form: 'initial' | 'perKey'
  /** The commands and queries that remote callers must not reach. */
  readonly internal: readonly string[]
  readonly commands: Functions
  readonly queries: Functions
  /** The fields of each secondary index, by name. */
  readonly indexes?: Readonly<Record<string, readonly string[]>> | undefined
  /**
   * Returns the hash tag of a key, `undefined` if the key has none, or `null` if the store's
   * partitioner could separate the keys of a tag. Only a store with `perKey` has this function.
   */
  readonly tagOf?: ((key: string) => string | null | undefined) | undefined
  /** The `defineStore` option of the same name. */
  readonly allowCall?:
    | ((call: { user: string | undefined; from: string; key: string; name: string }) => unknown)
    | undefined
  readonly limits: TimeLimits
  /**
   * The migrations by target version. `null` means that the state needs no change for that version.
   */
  readonly migrations: Readonly<Record<number, ((state: never) => unknown) | null>>
  /** This field and the next hold the `defineStore` options of the same names. */
  readonly migrationFailuresMax?: number | undefined
  readonly idempotencyWindowMs?: number | undefined
  /**
   * Whether commands and queries receive a context object as `this`. If false, `this` is the
   * `commands` or `queries` object.
   *
   * Functions with a context may be nondeterministic. Such a command therefore runs on one host
   * only, and the other replicas apply its logged changes.
   */
  readonly hasContext: boolean
  /** Validates a caller's arguments, and returns the arguments to pass to the function. */
  validate?(name: string, args: unknown[]): unknown[]
}

/** @throws TypeError unless `initial` is a JSON object or array, and all commands are functions */
export function programOf(
  definition: TimeLimitOptions & {
    readonly initial: unknown
    readonly commands: Functions
    readonly queries?: Functions | undefined
  },
  option: Program['form'] = 'initial',
): Program {
  const { commands, queries = {} } = definition
  const initial = copyOf(definition.initial, option)
  if (!isContainer(initial))
    throw new TypeError(`${option} must be an object or array, such as { count: 0 }`)
  if (!isContainer(commands) || Object.values(commands).some((one) => typeof one !== 'function'))
    throw new TypeError('commands must be an object of functions')
  const limits = timeLimitsOf(definition)
  return {
    version: 1,
    initial,
    commands,
    queries,
    limits,
    migrations: {},
    hasContext: false,
    form: option,
    internal: [],
  }
}

/**
 * Calls a command or query, and returns its result as a JSON response. Throws if the function
 * throws. If the function changes one of JavaScript's built-in objects, the change is undone and
 * the call fails.
 */
export const invoke: typeof invokeUnguarded = (program, kind, call, state, context) =>
  guardingBuiltIns(() => invokeUnguarded(program, kind, call, state, context), true)

/**
 * Like {@link invoke}, but allows changes to the built-in objects. It is used for commands that are
 * stored in the log and run by every replica. Such a command must have the same result in every
 * release, including the releases that allowed those changes.
 */
export function invokeUnguarded(
  program: Program,
  kind: 'command' | 'query' | 'timer',
  call: Invocation,
  state: unknown,
  context: object,
): string {
  const { name } = call
  const checked = checkedArguments(program, kind, call)
  const functions = kind === 'query' ? program.queries : program.commands
  const self = program.hasContext ? context : functions
  setArguments(checked)
  const result = functions[name]?.call(self, state as never, ...(checked as never[]))
  // A timer has no caller, so its result is discarded. The exception is a promise, for which
  // `resultResponse` must throw, because commands must be synchronous.
  return resultResponse(name, kind === 'timer' && !isPromise(result) ? undefined : result)
}

/** Makes the checks of a call that do not depend on a state, and returns the function's arguments. */
function checkedArguments(
  program: Program,
  kind: 'command' | 'query' | 'timer',
  call: Invocation,
): readonly unknown[] {
  const { name, args } = call
  if (kind !== 'timer' && call.isFromHost !== true) refuseInternal(program, name)
  const list = kind === 'query' ? 'queries' : 'commands'
  if (!Object.hasOwn(program[list], name)) {
    const message = `"${name}" is not among the ${list} of the running program (version ${program.version}); check the name, or finish deploying the release that adds it`
    throw new QuorateError('NOT_SUPPORTED', message)
  }
  if (args.length > ARGUMENTS_MAX)
    throw new QuorateError('LIMIT_EXCEEDED', `a call must have at most ${ARGUMENTS_MAX} arguments`)
  // Copy the arguments with a loop, because `Array.from` is many times slower on an array-like
  // object.
  const given: unknown[] = []
  while (given.length < args.length) given.push(args[given.length])
  // A timer's arguments are not validated. They come from the command that scheduled the timer, not
  // from a caller. That command's schema may already have converted them, so they may no longer
  // have the form that a schema accepts as input.
  return kind === 'timer' ? given : (program.validate?.(name, given) ?? given)
}

/**
 * Throws if a query would fail on every state, because of its name or arguments. The schemas run
 * under the time limit of the application's functions.
 */
export function checkQuery(clock: Clock, program: Program, json: string): void {
  const query = JSON.parse(json) as Invocation
  const check = (): void => void guardingBuiltIns(() => checkedArguments(program, 'query', query))
  if (!runWithin(clock, program.limits.functionTimeoutMs, check))
    throw stoppedError(`the schema of "${query.name}"`, program.limits)
}

/** The migrations that a state of `version` still needs, in order. */
export function migrationsAfter(
  { migrations }: Program,
  version: number,
): readonly ((state: never) => unknown)[] {
  return Object.entries(migrations).flatMap(([to, migration]) =>
    Number(to) > version ? (migration ?? []) : [],
  )
}

/**
 * Calls a migration function, which must change `state` in place. Throws if the migration throws or
 * returns a new state.
 */
export function runMigration(
  migration: (state: never) => unknown,
  state: unknown,
  context: object | undefined,
): void {
  const before = Object.values(state as Container)
  const result = guardingBuiltIns(() => migration.call(context, state as never))
  if (isPromise(result)) result.then(ignore, ignore)
  // An arrow function such as `(state) => (state.items = [])` returns the value that it assigns.
  // That value is not a new state, so it is allowed.
  const isNewField = (): boolean =>
    Object.values(state as Container).includes(result) && !before.includes(result)
  if (isContainer(result) && result !== state && !isNewField())
    throw new TypeError(
      'a migration must change the state in place, synchronously, and return nothing',
    )
}

/** @throws QuorateError `UNAUTHORIZED` if the command or query is internal */
export function refuseInternal(program: Pick<Program, 'internal' | 'queries'>, name: string): void {
  if (!program.internal.includes(name)) return
  const rule = Object.hasOwn(program.queries, name)
    ? 'query: only tasks'
    : 'command: only timers, tasks'
  const message = `"${name}" is an internal ${rule} and a host's own client can call it`
  throw new QuorateError('UNAUTHORIZED', message)
}
