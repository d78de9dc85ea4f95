// Keeps the order of one connection's commands: those that arrive together form a run, and one run is in flight.
import type { Lanes } from './lanes.ts'
import type { Call, Run, Unit, Watched } from './work.ts'

interface Sender {
  readonly caller: { readonly user: string } | undefined
  readonly isBlocked: boolean
}

/** The commands of one connection on their way to the store. */
export class Pipeline {
  readonly #lanes: Lanes
  readonly #sender: Sender
  /** Parts of a run that wait until the client has read earlier replies. */
  readonly #postponed: Run[] = []
  /** Those that the run in flight has returned, which come first. */
  readonly #returned: Run[] = []
  #isPaused = false
  #waiting: Unit[] = []
  #isBusy = false

  constructor(lanes: Lanes, sender: Sender) {
    this.#sender = sender
    this.#lanes = lanes
  }

  /** Applies calls atomically, after all earlier ones. */
  submit(calls: readonly Call[], watched: Watched | undefined, settle: Unit['settle']): void {
    const { clock, timeoutMs, users } = this.#lanes.context
    const deadline = clock.now() + timeoutMs
    this.#waiting.push({
      calls,
      watched,
      deadline,
      signal: users.untilNeeded,
      user: this.#sender.caller?.user,
      postpone: this.#postpone,
      settle,
    })
    if (this.#isBusy) return
    this.#isBusy = true
    queueMicrotask(this.#next)
  }

  /** Continues postponed commands if the client has read its replies. */
  resume(): void {
    if (!this.#isPaused || this.#sender.isBlocked) return
    this.#isPaused = false
    const { clock, timeoutMs } = this.#lanes.context
    const deadline = clock.now() + timeoutMs
    const renewed = (run: Run): Unit[] => run.map((unit) => ({ ...unit, deadline }))
    this.#waiting = renewed(this.#waiting)
    this.#lanes.enqueue(renewed(this.#postponed.shift() as Run), this.#next)
  }

  readonly #postpone = (rest: Run): boolean => {
    if (this.#returned.length === 0 && !this.#sender.isBlocked) return false
    this.#returned.push(rest)
    return true
  }

  readonly #next = (): void => {
    if (this.#returned.length > 0) this.#postponed.unshift(...this.#returned.splice(0))
    this.#isPaused = this.#postponed.length > 0
    if (this.#isPaused) return this.resume()
    const run = this.#waiting
    this.#isBusy = run.length > 0
    if (!this.#isBusy) return
    this.#waiting = []
    this.#lanes.enqueue(run, this.#next)
  }
}
