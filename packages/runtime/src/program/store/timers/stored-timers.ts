// The types of the entries in the `timers` object of a shard or record, and their type guards.
//
// Besides timers, that object holds tasks and the failure log, which lists the failed timers and
// tasks. The code that moves, backs up and cancels timers therefore handles those entries too.
//
// In the stored format, every entry has the shape of a timer. Tasks and the failure log therefore
// have a due time `at` that is never reached. The types of tasks and of the failure log do not
// declare `at`.
import type { Invocation } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'

/** The reserved id of the {@link FailureLog}. */
export const FAILURES_ID = '\0quorate.failures'

/** A command that is scheduled to run at the time `at`, in milliseconds since 1970. */
export interface StoredTimer extends Invocation {
  readonly at: number
  /**
   * The timer's UUID. If the timer's command starts other timers or tasks, their UUIDs are derived
   * from this UUID; see `tasks/identities.ts`.
   */
  readonly identity?: string | undefined
  /** Set for an "outcome timer", which runs the `done` or `failed` command of a finished task. */
  readonly isOutcome?: true
  readonly overdraft?: Overdraft
}

/**
 * The arguments are stored as an object with a `length`. They carry the mark, because the imports of
 * all releases accept a further member there, and nowhere else in a timer.
 */
type MarkedArguments = Invocation['args'] & { readonly isRestricted?: unknown }

/**
 * The bytes of a task's result that were stored although the storage quota was full. The result is
 * held by the task's outcome timer. `task` is the task's name, and `bytes` is how much the result
 * made the state grow.
 *
 * When a timer fires, it is deleted, and its command may reuse the freed space without a quota
 * check. An overdraft's `bytes` are subtracted from that space, because they never fit in the quota.
 */
export interface Overdraft {
  readonly task: string
  readonly bytes: number
}

/**
 * A copy of a failed timer or task. A retry puts the copy back into `timers`. The copy is a JSON
 * string, because a string takes less memory than objects and adds no nesting depth to the state.
 */
export interface KeptWork {
  readonly type: 'timer' | 'outcome' | 'task'
  /** The JSON of a {@link StoredTimer} or {@link StoredTask}. */
  readonly json: string
}

/**
 * An entry of the failure log: a failed task, or a timer whose command has thrown. `at` is the time
 * of the failure.
 */
export interface FailedTimer extends Pick<StoredTimer, 'at' | 'name' | 'user' | 'key'> {
  /** `'task'` for a failed task, and absent for a failed timer. */
  readonly kind?: 'task' | undefined
  readonly error: string
  /** The chain of the error's causes. */
  readonly cause?: string | undefined
  /**
   * The timer or task to run on a retry. If this field is absent, no retry is possible. For
   * example, a task with a `failed` command is not kept.
   */
  readonly work?: KeptWork | undefined
}

export interface FailureLog {
  /** The failures, by the id of the failed timer or task. */
  readonly failures: Record<string, FailedTimer>
  /**
   * The ids of interrupted slow commands, oldest first. A command is interrupted if its host fails
   * while running it. Each interruption adds one entry; see `limits/interruptions.ts`.
   */
  readonly interrupted?: readonly string[]
}

export type TimersMember = StoredTimer | StoredTask | FailureLog

/** The timers, the tasks and the failure log of a shard or record, by id. */
export type StoredTimers = Record<string, TimersMember | undefined>

export function isTimer(member: TimersMember | undefined): member is StoredTimer {
  return member !== undefined && !('task' in member) && !('failures' in member)
}

export function isTask(member: TimersMember | undefined): member is StoredTask {
  return member !== undefined && 'task' in member
}

/**
 * Whether `allowCall` must allow the calls of the command that this timer or task leads to. Without
 * a mark, that holds if it has a `user`.
 */
export function isRestrictedWork(work: Invocation | undefined): boolean {
  const args: MarkedArguments | undefined = work?.args
  const mark = args?.isRestricted
  return typeof mark === 'boolean' ? mark : work?.user !== undefined
}

/** Returns a timer or task for which {@link isRestrictedWork} has the given result. */
export function withRestriction<Work extends Invocation>(work: Work, isRestricted: boolean): Work {
  if (isRestricted === isRestrictedWork(work)) return work
  return { ...work, args: { ...work.args, isRestricted } satisfies MarkedArguments }
}

export function failureLogIn(timers: StoredTimers): FailureLog | undefined {
  const member = timers[FAILURES_ID]
  return member !== undefined && 'failures' in member ? member : undefined
}

export function newFailureLog(failures: FailureLog['failures']): FailureLog {
  return neverDue({ name: '', args: [], failures })
}

/** Adds a due time that is never reached, so that no host runs a task or failure log as a timer. */
export function neverDue<Member extends Invocation>(member: Member): Member {
  return { at: Number.MAX_SAFE_INTEGER, ...member }
}
