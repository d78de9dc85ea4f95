// Defines how a task is stored in the replicated state, and creates a task when a command calls
// `this.task`. An attempt is one run of the task's function. While it runs, an attempt holds a
// lease, which is the exclusive right to run the task for a limited time.
import { QuorateError } from '@quorate/core'
import { checkInteger, isInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { copyOf } from '../../../json/values.ts'
import type { Invocation } from '../../calls/messages.ts'

const DEFAULTS = { attempts: 10, timeoutMs: 60_000 }
const NAME_LENGTH_MAX = 256
/** The longest delay of a JavaScript timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1
const DELAYS_MAX = 100
const DELAY_MS_MAX = 30 * 86_400_000
const OPTIONS = ['id', 'done', 'failed', 'attempts', 'timeoutMs', 'retryDelaysMs']

interface TaskOptions {
  readonly id?: string | undefined
  readonly done?: string | undefined
  readonly failed?: string | undefined
  readonly attempts?: number | undefined
  readonly timeoutMs?: number | undefined
  /** The delay after each failed attempt. The last delay repeats. */
  readonly retryDelaysMs?: readonly number[] | undefined
}

/** The options and progress of a task. */
export interface TaskState extends Pick<TaskOptions, 'done' | 'failed' | 'retryDelaysMs'> {
  /**
   * Identifies the task uniquely. The `id` option does not: a new task with the same `id` replaces
   * this task, and has a different idempotency key.
   */
  readonly idempotencyKey: string
  readonly attempts: number
  readonly timeoutMs: number
  /** The earliest time for the next attempt: the end of the backoff, or of the current lease. */
  at: number
  /** The number of attempts that have started. */
  started: number
  /** The number of attempts that have thrown or timed out. */
  failures?: number
  /** The number of attempts whose lease has expired, for example because their host crashed. */
  expiries?: number
  /** A token that identifies the attempt that holds the lease. */
  lease?: string | undefined
  /** The error of the last failed attempt. */
  error?: string
  /**
   * Identifies the command call that the next attempt may run again. It is set if that command
   * threw and the last attempt failed immediately as a result. Without this field, the store would
   * return the saved error instead of running the command. See `calls/retried-refusals.ts`.
   */
  refusal?: string | undefined
}

/** A stored task. `name` selects the task's function, and `args` holds its arguments. */
export interface StoredTask extends Invocation {
  readonly task: TaskState
}

/** The context of the command that calls `this.task`. */
interface Origin {
  readonly commands: object
  readonly nowMs: number
  readonly keyOf: (name: string, args: object) => string
}

/** Validates the arguments of `this.task`, and returns the task with its id. */
export function newTask(
  { commands, nowMs, keyOf }: Origin,
  name: string,
  given: readonly unknown[] = [],
  options: TaskOptions = {},
): readonly [id: string, task: StoredTask] {
  if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX)
    throw invalid(`the name must be a string of 1 to ${NAME_LENGTH_MAX} characters`)
  if (!Array.isArray(given))
    throw invalid(`the arguments must be an array, as in this.task("${name}", [first, second])`)
  rejectUnknownOptions(options, OPTIONS, 'this.task')
  // Copy the arguments, because the command may modify them after this call. For example, it may
  // pass a cart's items to a task and then empty the cart.
  const args = copyOf(Object.assign({ length: given.length }, given), 'the arguments of a task')
  const idempotencyKey = keyOf(name, args)
  const { id = idempotencyKey, done, failed } = options
  const { retryDelaysMs: delays, timeoutMs = DEFAULTS.timeoutMs } = options
  if (delays !== undefined && !isDelayList(delays))
    throw invalid(
      `retryDelaysMs must be an array of 1 to ${DELAYS_MAX} integers from 0 to ${DELAY_MS_MAX}, such as [1_000, 60_000]`,
    )
  const { attempts = delays === undefined ? DEFAULTS.attempts : delays.length + 1 } = options
  if (typeof id !== 'string') throw invalid(`id must be a string, got ${typeof id}`)
  for (const [option, command] of Object.entries({ done, failed })) {
    if (command === undefined || (typeof command === 'string' && Object.hasOwn(commands, command)))
      continue
    const got = typeof command === 'string' ? `"${command}"` : typeof command
    throw invalid(`${option} must be the name of a command, got ${got}`)
  }
  const task: TaskState = {
    idempotencyKey,
    done,
    failed,
    attempts: limitOf('attempts', attempts, Number.MAX_SAFE_INTEGER),
    timeoutMs: limitOf('timeoutMs', timeoutMs, TIMEOUT_MS_MAX),
    at: Math.floor(nowMs),
    started: 0,
    retryDelaysMs: delays && [...delays],
  }
  return [id, { name, args, task }]
}

/** Whether a value is valid as the option `retryDelaysMs`. */
export function isDelayList(value: unknown): boolean {
  if (!Array.isArray(value) || !isInteger(value.length, 1, DELAYS_MAX)) return false
  // `Array.from` turns holes, which `every` would skip, into `undefined`.
  return Array.from(value as unknown[]).every((delayMs) => isInteger(delayMs, 0, DELAY_MS_MAX))
}

/** Validates a numeric option. Returns `max` for `Infinity`, which JSON cannot represent. */
function limitOf(option: string, value: number, max: number): number {
  if (value === Infinity) return max
  return checkInteger(`this.task: ${option}`, value, 1, max, 'INVALID_ARGUMENT')
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', `this.task: ${rule}`)
}
