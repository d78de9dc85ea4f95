// Converts the return value or error of a task's function into an outcome that is small enough to
// send to the shard's leader in one request.
import { encodeUtf8 } from '@quorate/core'
import { copyOf } from '../../../json/values.ts'
import { ApplicationError } from '../../calls/application-error.ts'
import { errorOf } from '../../calls/messages.ts'
import type { Response } from '../../calls/messages.ts'
import { causeText } from '../timers/failed-timers.ts'
import type { StoredTask } from './stored-task.ts'

/** The bytes of a request that are reserved for everything except its result or error. */
const ENVELOPE_BYTES = 512

/** The error that a task's `failed` command receives. */
export type TaskError = NonNullable<Response['error']>

/** How one attempt to run a task has ended. */
export type TaskOutcome =
  | { readonly step: 'succeed'; readonly result?: unknown }
  | {
      readonly step: 'fail'
      readonly error: TaskError
      readonly isFinal: boolean
      readonly cause?: string | undefined
      /**
       * Identifies the task's call of a store command. Set only if that command threw and its error
       * made the attempt fail. See `TaskState.refusal`.
       */
      readonly refusal?: string | undefined
    }

/**
 * Converts a task's return value into an outcome, by the rules of `JSON.stringify`. If the value
 * cannot be converted or is too large, the task fails without a retry. A retry would only repeat
 * the task's side effects and return the same value.
 */
export function outcomeOfResult(
  { name, task }: StoredTask,
  result: unknown,
  requestBytesMax: number,
): TaskOutcome {
  if (task.done === undefined || result === undefined) return { step: 'succeed' }
  try {
    const json = JSON.stringify(result) as string | undefined
    if (json === undefined) return { step: 'succeed' }
    const copy = copyOf<unknown>(JSON.parse(json), 'the result')
    const [bytes, limit] = [jsonBytes(copy), requestBytesMax - ENVELOPE_BYTES]
    if (bytes <= limit) return { step: 'succeed', result: copy }
    throw new RangeError(`it has ${bytes} bytes, and the limit is ${limit}`)
  } catch (cause) {
    const message = `the task "${name}" has run, but must return a small JSON value: ${errorOf(cause).message}`
    const error = { name: 'TypeError', message, code: 'INVALID_RESULT' }
    return { step: 'fail', error: shortened(error, requestBytesMax), isFinal: true }
  }
}

export function outcomeOfError(
  thrown: unknown,
  requestBytesMax: number,
  refusal?: string,
): TaskOutcome {
  const error = shortened(errorOf(thrown), requestBytesMax)
  const text = causeText(thrown)
  const cause = jsonBytes([error, text]) <= requestBytesMax - ENVELOPE_BYTES ? text : undefined
  return { step: 'fail', error, cause, refusal, isFinal: thrown instanceof ApplicationError }
}

function shortened(error: TaskError, requestBytesMax: number): TaskError {
  if (jsonBytes(error) <= requestBytesMax - ENVELOPE_BYTES) return error
  return { name: error.name.slice(0, 32), message: error.message.slice(0, 128) }
}

function jsonBytes(value: unknown): number {
  return encodeUtf8(JSON.stringify(value)).length
}
