// Prevents a task that crashes its host from making the host's other tasks fail too (ADR 106).
//
// A crash interrupts all running tasks, so the task that caused the crash is unknown. A task that
// has been interrupted twice becomes a suspect. A host starts its suspects one at a time: each gets
// a turn, during which no other suspect starts. A further crash then usually interrupts only the
// suspect that caused the crash, and the other suspects can finish. This matters because a task
// normally fails after too many interruptions.
import type { Clock } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { ignore, within } from '../../../time/waiting.ts'
import type { TaskState } from './stored-task.ts'
import { BACKOFF_MS, EXPIRIES_MAX } from './task-steps.ts'

const SUSPECT_FROM = 2
/**
 * The length of a new suspect's turn. The length doubles with each further interruption. Two
 * unrelated host failures can make harmless long-running tasks suspects, so the first turn is
 * short, and such tasks barely delay each other.
 */
const FIRST_TURN_MS = 2_000
/** After this many interruptions, a suspect's turn lasts until the task stops running. */
const WHOLE_ATTEMPT_FROM = 7

/**
 * Returns how often a due task has been interrupted. Each attempt to run a task holds a lease, and
 * a lease that expires counts as an interruption. `expiries` counts an expired lease only once the
 * next attempt starts. So if a due task still has a lease, this function adds one.
 */
function interruptionsOf({ expiries = 0, lease }: TaskState): number {
  return lease === undefined ? expiries : expiries + 1
}

export function isSuspect(task: TaskState): boolean {
  return interruptionsOf(task) >= SUSPECT_FROM
}

/**
 * Returns the extra delay before restarting a task that has had more than `EXPIRIES_MAX`
 * interruptions. A task with unlimited attempts is restarted forever. If such a task keeps crashing
 * hosts, this delay gives the hosts time to serve requests between the crashes.
 */
export function restartDelayMs(task: TaskState): number {
  const excess = task.lease === undefined ? 0 : interruptionsOf(task) - EXPIRIES_MAX
  return excess > 0 ? backoffMs(excess, BACKOFF_MS.min, BACKOFF_MS.max) : 0
}

const turns = new WeakMap<Clock, SuspectTurn>()

/**
 * Returns the `SuspectTurn` of the host that has this clock. All stores of a host share one
 * `SuspectTurn`, because a crash of the process interrupts the tasks of every store.
 */
export function suspectTurnOf(clock: Clock): SuspectTurn {
  if (!turns.has(clock)) turns.set(clock, new SuspectTurn(clock))
  return turns.get(clock) as SuspectTurn
}

export class SuspectTurn {
  isFree = true
  /** Called when a turn ends, so that the next suspect can start. */
  readonly listeners: Set<() => void> = new Set()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  take(task: TaskState, attempt: Promise<void>): void {
    const count = interruptionsOf(task)
    const turnMs = FIRST_TURN_MS * 2 ** (count - SUSPECT_FROM)
    const ended = count >= WHOLE_ATTEMPT_FROM ? attempt : within(this.#clock, attempt, turnMs)
    this.isFree = false
    ended
      .finally(() => {
        this.isFree = true
        for (const listener of this.listeners) listener()
      })
      .catch(ignore)
  }
}
