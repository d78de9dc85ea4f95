// Validates the property `timers` of an imported record. Each entry of `timers` is a timer, a task,
// or the failure log, which lists the record's failed timers and tasks. Every replica indexes these
// entries when it stores the record, so a malformed entry would stop the whole shard.
import { isInteger } from '@quorate/core/internal'
import { isContainer } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { isDelayList } from '../tasks/stored-task.ts'
import { FAILURES_ID } from '../timers/stored-timers.ts'

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'
const isTime: Check = (value) => Number.isFinite(value)
const isCount: Check = (value) => isInteger(value, 0)

function optional(check: Check): Check {
  return (value) => value === undefined || check(value)
}

/**
 * Whether `value` passes the check of each field and has no other fields. Unknown fields are
 * rejected because the fields of an entry determine whether it is treated as a timer, a task or the
 * failure log.
 */
function hasShape(value: unknown, fields: Readonly<Record<string, Check>>): boolean {
  return (
    isContainer(value) &&
    Object.keys(value).every((name) => Object.hasOwn(fields, name)) &&
    Object.entries(fields).every(([name, check]) => check(value[name]))
  )
}

const maybeText: Check = (value) => value === undefined || isText(value)
const isArguments: Check = (args) => isContainer(args) && isCount(args['length'])
const COMMON = { at: isTime, name: isText, user: maybeText, key: maybeText }

function isTaskState(task: unknown): boolean {
  return hasShape(task, {
    idempotencyKey: isText,
    done: maybeText,
    failed: maybeText,
    attempts: isCount,
    timeoutMs: isCount,
    retryDelaysMs: optional(isDelayList),
    at: isTime,
    started: isCount,
    failures: optional(isCount),
    expiries: optional(isCount),
    lease: maybeText,
    error: maybeText,
    refusal: maybeText,
  })
}

function isTimerOrTask(member: unknown): boolean {
  return hasShape(member, {
    ...COMMON,
    args: isArguments,
    identity: maybeText,
    isOutcome: optional((value) => value === true),
    overdraft: optional((value) => hasShape(value, { task: isText, bytes: isCount })),
    task: optional(isTaskState),
  })
}

/**
 * Validates the copy of a failed timer or task that the failure log keeps. The copy must be a valid
 * entry, because a retry puts it back into `timers`.
 */
function isKeptWork(work: unknown): boolean {
  try {
    return hasShape(work, {
      type: (type) => type === 'timer' || type === 'outcome' || type === 'task',
      json: (json) => typeof json === 'string' && isTimerOrTask(JSON.parse(json)),
    })
  } catch {
    return false
  }
}

function isFailureLog(member: unknown): boolean {
  const isFailure: Check = (failure) =>
    hasShape(failure, {
      ...COMMON,
      kind: optional((kind) => kind === 'task'),
      error: isText,
      cause: maybeText,
      work: optional(isKeptWork),
    })
  return hasShape(member, {
    ...COMMON,
    args: isArguments,
    failures: (failures) => isContainer(failures) && Object.values(failures).every(isFailure),
  })
}

/** Returns the id of the first invalid entry, or `undefined` if all entries are valid. */
export function invalidTimer(timers: Container): string | undefined {
  return Object.keys(timers).find(
    (id) => !(id === FAILURES_ID ? isFailureLog : isTimerOrTask)(timers[id]),
  )
}
