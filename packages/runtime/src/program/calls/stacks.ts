// Reports the errors that the application's functions throw. An error's stack goes to the host's
// log, and to callers in a host's own process.
//
// A stack reveals file paths and code, so a response includes the stack only if the request has
// `isFromHost`. A remote client cannot set that field: since release 0.3.0, the host that receives
// a remote request rebuilds it from the allowed fields. Sessions store the response without the
// stack, so stacks never appear in the responses to retries, the replicated log or backups.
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

/** A function that has thrown. */
export interface Failure {
  readonly kind: 'command' | 'query' | 'timer' | 'migration'
  /** The name of the function. For a migration, the key of the record. */
  readonly name: string
  /** The error response, as created by `errorResponse`. */
  readonly failure: string
  readonly thrown?: unknown
  /** Set for a timer that was refused for lack of space, and will run again. */
  readonly isWaiting?: boolean | undefined
}

/** A function that has run in a batch, and may have thrown. */
export type Outcome = Omit<Failure, 'failure'> & { readonly failure: string | undefined }

/** The state of the log's rate limit, by function and log level. */
type Pauses = Map<string, { readonly untilMs: number; suppressed: number }>

/** The log rate limits by host and program. All shards of a store on one host share them. */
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

/** Adds the stack of an unexpected error to its response, if the caller is a host. */
export function withStack(response: string, call: Invocation, thrown: unknown): string {
  if (call.isFromHost !== true || !isBugResponse(response)) return response
  return JSON.stringify({ ...(JSON.parse(response) as Response), stack: stackOf(thrown) })
}

/**
 * Logs a failure with its stack, rate-limited. A deliberate refusal is logged at debug level,
 * unless it comes from a timer or migration, which has no caller to receive the error.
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

/** Reports each function of an applied batch to `onRun` for the metrics, and logs the failures. */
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
