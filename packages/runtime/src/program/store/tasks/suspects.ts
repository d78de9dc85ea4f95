// Keeps a task that crashes its host from failing the tasks that ran beside it (ADR 106).
//
// A crash interrupts all running tasks alike. After two interruptions a task is a suspect, and the suspects of a host take
// turns. Each further crash then counts against only one of them, and the others finish.
import type { Clock } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { ignore, within } from '../../../time/waiting.ts'
import type { TaskState } from './stored-task.ts'
import { BACKOFF_MS, EXPIRIES_MAX } from './task-steps.ts'

const SUSPECT_FROM = 2
/** A turn doubles with each interruption, so that long tasks are hardly delayed after two unrelated failures of hosts. */
const FIRST_TURN_MS = 2_000
/** From this many interruptions, a turn lasts for the whole attempt. */
const WHOLE_ATTEMPT_FROM = 7

/**
 * Counts a task's interruptions. If a due task still has a lease, that lease has expired, but `expiries` includes it only at
 * the next start.
 */
function interruptionsOf({ expiries = 0, lease }: TaskState): number {
  return lease === undefined ? expiries : expiries + 1
}

export function isSuspect(task: TaskState): boolean {
  return interruptionsOf(task) >= SUSPECT_FROM
}

/**
 * The backoff after many interruptions. A task with unlimited attempts is never given up, so if it crashes its hosts, it must
 * leave them time to serve between crashes.
 */
export function restartDelayMs(task: TaskState): number {
  const excess = task.lease === undefined ? 0 : interruptionsOf(task) - EXPIRIES_MAX
  return excess > 0 ? backoffMs(excess, BACKOFF_MS.min, BACKOFF_MS.max) : 0
}

const turns = new WeakMap<Clock, SuspectTurn>()

/** All stores of a host share one turn, because they share its process. */
export function suspectTurnOf(clock: Clock): SuspectTurn {
  if (!turns.has(clock)) turns.set(clock, new SuspectTurn(clock))
  return turns.get(clock) as SuspectTurn
}

export class SuspectTurn {
  isFree = true
  /** Called when the turn becomes free. */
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
