// The types that the member `timers` of a shard or record holds, and the only code that tells them apart.
//
// Tasks and the failure log are stored among the timers, so that they are moved, backed up and cancelled
// in the same way. Their bytes have a due time that never comes: hosts of release 0.3.0 take them for
// timers, and replicate them without running them. The types leave that time out.
import type { Invocation } from '../../calls/messages.ts'
import type { StoredTask } from '../tasks/stored-task.ts'

/** The reserved id of the {@link FailureLog}. */
export const FAILURES_ID = '\0quorate.failures'

/** A command that runs at a time, in milliseconds since 1970. */
export interface StoredTimer extends Invocation {
  readonly at: number
  /** The timers and tasks that the command starts derive their identities from this UUID; see `tasks/identities.ts`. */
  readonly identity?: string | undefined
  /** Marks the `done` or `failed` command of a task. */
  readonly isOutcome?: true
  readonly overdraft?: Overdraft
}

/** The bytes by which the result of a task was stored beyond the quota. Its command must free them, or wait for space. */
export interface Overdraft {
  readonly task: string
  readonly bytes: number
}

/**
 * The timer or task that a retry puts back among the timers. It is kept as a string, which takes less memory and adds no
 * depth to the state.
 */
export interface KeptWork {
  readonly type: 'timer' | 'outcome' | 'task'
  /** A {@link StoredTimer} or {@link StoredTask}. */
  readonly json: string
}

/** A timer whose command has thrown, or a task that has failed, at the time `at`. */
export interface FailedTimer extends Pick<StoredTimer, 'at' | 'name' | 'user' | 'key'> {
  /** Absent for a timer. */
  readonly kind?: 'task' | undefined
  readonly error: string
  /** The chain of the error's causes. */
  readonly cause?: string | undefined
  /** Absent if a command has handled the failure, or a host of release 0.4.0 was in the cluster. */
  readonly work?: KeptWork | undefined
}

export interface FailureLog {
  /** By the id of the timer or task. */
  readonly failures: Record<string, FailedTimer>
  /** The ids of the interrupted runs, one per interruption, oldest first. */
  readonly interrupted?: readonly string[]
}

export type TimersMember = StoredTimer | StoredTask | FailureLog

/** The timers, tasks and failures of a shard or record, by id. */
export type StoredTimers = Record<string, TimersMember | undefined>

export function isTimer(member: TimersMember | undefined): member is StoredTimer {
  return member !== undefined && !('task' in member) && !('failures' in member)
}

export function isTask(member: TimersMember | undefined): member is StoredTask {
  return member !== undefined && 'task' in member
}

export function failureLogIn(timers: StoredTimers): FailureLog | undefined {
  const member = timers[FAILURES_ID]
  return member !== undefined && 'failures' in member ? member : undefined
}

export function newFailureLog(failures: FailureLog['failures']): FailureLog {
  return neverDue({ name: '', args: [], failures })
}

/** The stored form of a member that is not a timer. */
export function neverDue<Member extends Invocation>(member: Member): Member {
  return { at: Number.MAX_SAFE_INTEGER, ...member }
}
