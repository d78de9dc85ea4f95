// The form in which a task is stored in the replicated state, and its creation by `this.task`.
import { QuorateError } from '@quorate/core'
import { checkInteger, rejectUnknownOptions } from '@quorate/core/internal'
import { copyOf } from '../../../json/values.ts'
import type { Invocation } from '../../calls/messages.ts'

const DEFAULTS = { attempts: 10, timeoutMs: 60_000 }
const NAME_LENGTH_MAX = 256
/** The longest delay of a JavaScript timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

interface TaskOptions {
  readonly id?: string | undefined
  readonly done?: string | undefined
  readonly failed?: string | undefined
  readonly attempts?: number | undefined
  readonly timeoutMs?: number | undefined
}

/** The options and progress of a task. */
export interface TaskState extends Pick<TaskOptions, 'done' | 'failed'> {
  /**
   * Identifies the task. Unlike the task's id, it is not reused by a task that replaces this one.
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
  /**
   * A token that identifies the attempt that holds the lease, which is the right to run the task.
   */
  lease?: string | undefined
  /** The error of the last failed attempt. */
  error?: string
  /**
   * Set if the last attempt failed because a store refused a command that the task had sent. It
   * identifies that command, so that the next attempt runs it again instead of getting the stored
   * refusal; see `calls/retried-refusals.ts`.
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
  rejectUnknownOptions(options, ['id', 'done', 'failed', 'attempts', 'timeoutMs'], 'this.task')
  // Copy the arguments, because the command may modify them after this call. For example, it may
  // pass a cart's items to a task and then empty the cart.
  const args = copyOf(Object.assign({ length: given.length }, given), 'the arguments of a task')
  const idempotencyKey = keyOf(name, args)
  const { id = idempotencyKey, done, failed } = options
  const { attempts = DEFAULTS.attempts, timeoutMs = DEFAULTS.timeoutMs } = options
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
  }
  return [id, { name, args, task }]
}

/** Validates an option. `Infinity` is stored as `max`, because JSON cannot represent it. */
function limitOf(option: string, value: number, max: number): number {
  if (value === Infinity) return max
  return checkInteger(`this.task: ${option}`, value, 1, max, 'INVALID_ARGUMENT')
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', `this.task: ${rule}`)
}
