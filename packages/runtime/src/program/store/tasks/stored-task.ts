// A task in the replicated state, and how `this.task` creates one.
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
  /** The idempotency key. It also distinguishes the task from a later task with the same id. */
  readonly idempotencyKey: string
  readonly attempts: number
  readonly timeoutMs: number
  /** When the next attempt may start: at the end of the backoff or the lease. */
  at: number
  /** The number of attempts that have started. */
  started: number
  /** The number of attempts that have thrown or timed out. */
  failures?: number
  /** The number of attempts whose lease has expired. */
  expiries?: number
  /** Identifies the running attempt. */
  lease?: string | undefined
  /** Why the last attempt has failed. */
  error?: string
  /** Identifies the call of a store whose refusal has ended the last attempt. The next attempt runs that call again. */
  refusal?: string | undefined
}

/** A stored task. `name` and `args` identify the task function on the host, and its arguments. */
export interface StoredTask extends Invocation {
  readonly task: TaskState
}

/** The command that calls `this.task`. */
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
  // Copy the arguments, because the command may change them later, as when it ships the items of a cart and then empties it.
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

/** JSON has no `Infinity`, so the largest value stands for it. */
function limitOf(option: string, value: number, max: number): number {
  if (value === Infinity) return max
  return checkInteger(`this.task: ${option}`, value, 1, max, 'INVALID_ARGUMENT')
}

function invalid(rule: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', `this.task: ${rule}`)
}
