// Limits the retries to a group that nobody serves, as while its replicas load their snapshots. If every call retried by
// itself, the retries would take the processor time that the hosts need to become available. So a few calls keep
// retrying, and the others wait in the caller's process until the group responds.
import type { Clock, Timer } from '@quorate/core'
import type { GroupRoute } from './call-spec.ts'

/** So many calls to a group retry by their own backoff. */
const PROBES_MAX = 4
const CHECK_MS = 250
/** The part of the waiting calls that each check lets retry, because a refusal may concern only some requests. */
const RETRIED_RATIO = 1 / 16

interface Retry {
  readonly dueMs: number
  readonly run: () => void
  timer?: Timer
}

interface Queue {
  readonly probes: Set<Retry>
  /** Oldest first. */
  readonly waiting: Set<Retry>
  /** Whether a call was refused since the last check. */
  wasRefused: boolean
  check?: Timer | undefined
}

/** The refused calls of one client, by group. */
export class RetryQueues {
  readonly #clock: Clock
  #queues: Map<GroupRoute, Queue> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Schedules the retry of a call that has found its group unavailable. It never runs before `delayMs`. */
  add(route: GroupRoute, delayMs: number, run: () => void): Timer {
    const queues = (this.#queues ??= new Map<GroupRoute, Queue>())
    const queue = queues.get(route) ?? { probes: new Set(), waiting: new Set(), wasRefused: true }
    queues.set(route, queue)
    queue.wasRefused = true
    const cancel = (): void => {
      retry.timer?.cancel()
      if (queue.probes.delete(retry) || queue.waiting.delete(retry)) this.#update(route, queue)
    }
    const retry: Retry = {
      dueMs: this.#clock.now() + delayMs,
      run() {
        cancel()
        run()
      },
    }
    if (queue.probes.size < PROBES_MAX) {
      queue.probes.add(retry)
      retry.timer = this.#clock.setTimer(delayMs, retry.run)
    } else queue.waiting.add(retry)
    this.#update(route, queue)
    return { cancel }
  }

  /** Whether as many calls as may retry are doing so. */
  isBlocked(route: GroupRoute): boolean {
    return this.#queues?.get(route)?.probes.size === PROBES_MAX
  }

  /** Lets all calls to a group retry, because it has responded. */
  release(route: GroupRoute): void {
    const queue = this.#queues?.get(route)
    if (queue !== undefined) this.#wake(route, queue, Infinity)
  }

  #wake(route: GroupRoute, queue: Queue, count: number): void {
    const nowMs = this.#clock.now()
    for (const retry of queue.waiting) {
      if (count-- <= 0) break
      queue.waiting.delete(retry)
      retry.timer = this.#clock.setTimer(Math.max(0, retry.dueMs - nowMs), retry.run)
    }
    this.#update(route, queue)
  }

  /** A queue has a timer only while calls wait, and exists only while it has calls. */
  #update(route: GroupRoute, queue: Queue): void {
    const { waiting, probes } = queue
    if (waiting.size === 0) {
      queue.check?.cancel()
      queue.check = undefined
      if (probes.size === 0) this.#queues?.delete(route)
      return
    }
    queue.check ??= this.#clock.setTimer(CHECK_MS, () => {
      // Without a refusal, the probes have ended, or a host is holding them.
      const count = queue.wasRefused ? RETRIED_RATIO * waiting.size : Infinity
      queue.check = undefined
      queue.wasRefused = false
      this.#wake(route, queue, count)
    })
  }
}
