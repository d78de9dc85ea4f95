// Reports the errors that the application's functions throw. An error's stack goes to the host's
// log, and to callers in a host's own process.
//
// A stack reveals file paths and code, so a response includes the stack only if the request has
// `isFromHost`. A remote client cannot set that field, because the host that receives a remote
// request copies only the allowed fields.
//
// A shard stores each command's response in the client's session, in case the client retries. The
// stored response has no stack, so stacks never appear in the replicated log, in backups or in the
// responses to retries.
import type { LogFields } from '@quorate/core'
import type { Host } from '../../api/host.ts'
import { isBugResponse } from './messages.ts'
import type { Invocation, Response } from './messages.ts'
import type { Program } from '../program.ts'

/** The replica on which a function has run. */
interface Reporter {
  readonly host: Host
  readonly logFields: LogFields
  readonly machine: { readonly program: Program }
  onRun?(kind: 'command' | 'query' | 'timer', hasFailed: boolean): void
}

const STACK_LENGTH_MAX = 4_096
const NAME_FIELDS = { command: 'command', timer: 'command', query: 'query', migration: 'key' }
const LOG_EVERY_MS = 10_000

/** Describes one run of a function that has thrown. */
export interface Failure {
  readonly kind: 'command' | 'query' | 'timer' | 'migration'
  /** The name of the function. For a migration, the key of the record. */
  readonly name: string
  /** The error response, as created by `errorResponse`. */
  readonly failure: string
  readonly thrown?: unknown
  /** Set if a timer's command was refused for lack of storage space. The timer will fire again. */
  readonly isWaiting?: boolean | undefined
}

/** Describes one run of a function. `failure` is `undefined` if the function has succeeded. */
export type Outcome = Omit<Failure, 'failure'> & { readonly failure: string | undefined }

/**
 * The state of the log's rate limit, with one entry per function and log level. Messages are
 * suppressed until `untilMs`, and `suppressed` counts those messages.
 */
type Pauses = Map<string, { readonly untilMs: number; suppressed: number }>

/** The rate limits by host and store. All shards of a store on one host share the same limits. */
const pausesByHost = new WeakMap<object, WeakMap<Program, Pauses>>()

/** The stack of a thrown value, if it has one. Never throws. */
export function stackOf(thrown: unknown): string | undefined {
  try {
    const { stack } = thrown as Error
    if (typeof stack !== 'string') return undefined
    // Keep both ends of a long stack, because the frames come after the message, which can be long.
    const half = STACK_LENGTH_MAX / 2
    return stack.length > 2 * half ? `${stack.slice(0, half - 1)}…${stack.slice(-half)}` : stack
  } catch {
    return undefined
  }
}

/**
 * Adds the error's stack to an error response, if the error indicates a bug and the caller runs in
 * a host's own process.
 */
export function withStack(response: string, call: Invocation, thrown: unknown): string {
  if (call.isFromHost !== true || !isBugResponse(response)) return response
  return JSON.stringify({ ...(JSON.parse(response) as Response), stack: stackOf(thrown) })
}

/**
 * Logs a failure with its stack, subject to the rate limit. An error that does not indicate a bug
 * counts as a deliberate refusal of the call, and is logged at debug level. Failures of timers and
 * migrations are logged at a higher level, because no caller receives their errors.
 */
export function logFailure(
  context: Reporter,
  { kind, name, failure, thrown, isWaiting }: Failure,
): void {
  const { host, logFields, machine } = context
  const isError = kind === 'timer' || kind === 'migration' || isBugResponse(failure)
  const level = isWaiting ? 'warn' : isError ? 'error' : 'debug'
  const functions = machine.program[kind === 'query' ? 'queries' : 'commands']
  // All unknown function names share one rate limit. Callers can send any number of such names, so
  // an entry for each name would grow the map without bound.
  const key = `${level}/${kind}/${Object.hasOwn(functions, name) ? name : ''}`
  const [pauses, nowMs] = [pausesOf(context), host.clock.now()]
  const pause = pauses.get(key)
  if (pause !== undefined && nowMs < pause.untilMs) return void pause.suppressed++
  pauses.set(key, { untilMs: nowMs + LOG_EVERY_MS, suppressed: 0 })
  const fields = {
    ...logFields,
    [NAME_FIELDS[kind]]: name,
    count: 1 + (pause?.suppressed ?? 0),
    error: (JSON.parse(failure) as Response).error,
  }
  if (isWaiting)
    return host.logger.warn({ alarm: 'quota', ...fields }, 'a timer is waiting for space')
  host.logger[level](
    { ...fields, stack: stackOf(thrown) },
    kind === 'timer' ? 'the command of a timer has failed' : `a ${kind} has failed`,
  )
}

/**
 * Reports the functions that ran in a committed batch of requests. It calls `onRun` to update the
 * metrics, and logs the failures.
 */
export function reportOutcomes(context: Reporter, outcomes: readonly Outcome[]): void {
  for (const { kind, name, failure, thrown, isWaiting } of outcomes) {
    if (kind !== 'migration' && !isWaiting) context.onRun?.(kind, failure !== undefined)
    if (failure !== undefined) logFailure(context, { kind, name, failure, thrown, isWaiting })
  }
}

function pausesOf({ host, machine: { program } }: Reporter): Pauses {
  const byProgram = pausesByHost.get(host) ?? new WeakMap<Program, Pauses>()
  const pauses: Pauses = byProgram.get(program) ?? new Map()
  pausesByHost.set(host, byProgram.set(program, pauses))
  return pauses
}
