// Read barriers of one replica: readers of one turn share one round of the core, and wait until the
// state machine has applied the returned index.
import type { CallId, CallOptions, Clock, Limits, LogIndex, ReadMode } from '@quorate/core'
import { abortError, QuorateError } from '@quorate/core'
import { SLOW_REQUEST_MS } from '../health/slow-requests.ts'
import type { Stage } from '../health/slow-requests.ts'
import type { Meters } from '../metrics/metrics.ts'
import type { Waiter } from '../time/waiting.ts'
import { answered } from '../time/waiting.ts'

/** Readers that share a round; it is removed with the last of them, in any state. */
interface Round {
  readonly mode: ReadMode
  readonly waiters: Set<Waiter<LogIndex>>
  /** The core's answer, once there is one. */
  index: LogIndex
  /** When the core passed it, if it then had to wait for the state machine. */
  passedAt?: number
  forget(): void
}

/** What the barriers share with the others of their host. */
export interface BarriersContext {
  /** Deadlines. */
  readonly clock: Clock
  /** How many may wait. */
  readonly limits: Limits
  /** Where they are counted. */
  readonly meters: Pick<Meters, 'readsPending'>
}

/** The readers of a replica that wait. */
export class Barriers {
  readonly #context: BarriersContext
  readonly #appliedIndex: () => LogIndex
  readonly #onWaiting: () => void
  readonly #onSlow: ((waitedMs: number, stage: Stage) => void) | undefined
  readonly #obstacle: (() => string | undefined) | undefined
  readonly #waiting = new Map<string, Round>()
  readonly #rounds = new Map<CallId, Round>()
  readonly #passed = new Set<Round>()
  #size = 0

  /** Without readers; `onWaiting` is called for the first reader of a round. */
  constructor(
    context: BarriersContext,
    appliedIndex: () => LogIndex,
    onWaiting: () => void,
    onSlow?: (waitedMs: number, stage: Stage) => void,
    obstacle?: () => string | undefined,
  ) {
    this.#obstacle = obstacle
    this.#onSlow = onSlow
    this.#context = context
    this.#appliedIndex = appliedIndex
    this.#onWaiting = onWaiting
  }

  /** How many readers wait. */
  get size(): number {
    return this.#size
  }

  /** The number of rounds, in all states. */
  get rounds(): number {
    return this.#waiting.size + this.#rounds.size + this.#passed.size
  }

  /** Adds a reader to the next round of its mode; a `local` one waits only for the next change of the state. */
  async add(mode: ReadMode, options: CallOptions): Promise<LogIndex> {
    const { signal } = options
    if (signal?.aborted) throw abortError(signal, 'the read')
    const { clock, limits, meters } = this.#context
    if (this.#size >= limits.pendingCallsMax) {
      throw new QuorateError('LIMIT_EXCEEDED', 'too many reads are pending', { retryable: true })
    }
    this.#size++
    meters.readsPending.add(1)
    let leave: (() => void) | undefined
    return answered<LogIndex>(
      clock,
      options,
      {
        late: (timeoutMs) => {
          const message = `the read was not confirmed in ${Math.round(timeoutMs)} ms`
          const obstacle = this.#obstacle?.()
          return new QuorateError(
            'TIMEOUT',
            obstacle === undefined ? message : `${message}: ${obstacle}`,
          )
        },
        aborted: () => abortError(signal as AbortSignal, 'the read'),
        settled: () => {
          this.#size--
          meters.readsPending.add(-1)
          leave?.()
        },
      },
      (waiter) => {
        const round = this.#join(mode, waiter)
        const begunAt = clock.now()
        leave = () => {
          this.#reportIfSlow(round, begunAt)
          round.waiters.delete(waiter)
          if (round.waiters.size === 0) round.forget()
        }
      },
    )
  }

  /** The rounds to begin: one input each. */
  take(nextId: () => CallId): readonly { readonly id: CallId; readonly mode: ReadMode }[] {
    if (this.#waiting.size === 0) return []
    const begun = [...this.#waiting.values()].map((round) => {
      const id = nextId()
      this.#rounds.set(id, round)
      round.forget = () => void this.#rounds.delete(id)
      return { id, mode: round.mode }
    })
    this.#waiting.clear()
    return begun
  }

  /** The core has passed a round. */
  ready(id: CallId, index: LogIndex): void {
    const round = this.#rounds.get(id)
    if (round === undefined) return
    this.#rounds.delete(id)
    const applied = this.#appliedIndex()
    round.index = index
    round.forget = () => void this.#passed.delete(round)
    if (index <= applied) for (const waiter of round.waiters) waiter.resolve(applied)
    else this.#passed.add(Object.assign(round, { passedAt: this.#context.clock.now() }))
  }

  /** The core rejected a round; returns whether the id is that of a round. */
  rejectRound(id: CallId, error: QuorateError): boolean {
    const round = this.#rounds.get(id)
    if (round === undefined) return false
    for (const waiter of round.waiters) waiter.reject(error)
    return true
  }

  /** The state machine contains everything up to `index`. */
  applied(index: LogIndex): void {
    for (const round of this.#passed) {
      if (round.index > index) continue
      for (const waiter of round.waiters) waiter.resolve(index)
    }
  }

  /** Ends all. */
  rejectAll(error: QuorateError): void {
    const rounds = [...this.#waiting.values(), ...this.#rounds.values(), ...this.#passed]
    for (const { waiters } of rounds) for (const waiter of waiters) waiter.reject(error)
  }

  #reportIfSlow({ mode, passedAt = Infinity }: Round, begunAt: number): void {
    const waitedMs = this.#context.clock.now() - begunAt
    if (waitedMs < SLOW_REQUEST_MS) return
    this.#onSlow?.(
      waitedMs,
      mode === 'local' || passedAt - begunAt < waitedMs / 2 ? 'apply' : 'quorum',
    )
  }

  #join(mode: ReadMode, waiter: Waiter<LogIndex>): Round {
    if (mode === 'local') {
      const forget = (): void => void this.#passed.delete(passed)
      const passed: Round = { mode, waiters: new Set([waiter]), index: 0, forget }
      this.#passed.add(passed)
      return passed
    }
    const key = typeof mode === 'string' ? mode : `${mode.maxStalenessMs}`
    let round = this.#waiting.get(key)
    if (round === undefined) {
      const forget = (): void => void this.#waiting.delete(key)
      // The round begins in the next turn, when the caller may have changed its object.
      const kept = typeof mode === 'string' ? mode : { maxStalenessMs: mode.maxStalenessMs }
      round = { mode: kept, waiters: new Set(), index: 0, forget }
      this.#waiting.set(key, round)
      this.#onWaiting()
    }
    round.waiters.add(waiter)
    return round
  }
}
