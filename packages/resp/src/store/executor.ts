// Settles every unit of a batch. If the store refuses the whole batch, its halves are tried, so that only the
// command at fault gets the error.
import type { PoolShare } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { responseBudgetError } from '@quorate/core/internal'
import { Failure, noList } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import { Batch } from './batch.ts'
import { failureOf, partlyApplied } from './failures.ts'
import { REPLY_BYTES_MAX } from './view.ts'
import { isValidKey } from './work.ts'
import type { DataCall, Outcome, Run, Unit, WorkContext } from './work.ts'

/** How long a timeout is remembered. */
const MEMORY_MS = 10_000
const KEYS_AT_A_TIME = 256
const REFUSALS = new Set([
  'CROSS_SHARD',
  'INVALID_ARGUMENT',
  'NO_SPACE',
  'NOT_SUPPORTED',
  'UNAUTHORIZED',
])

/** Executes batches on the store. */
export class Executor {
  readonly #context: WorkContext
  #timedOutMs = Number.NEGATIVE_INFINITY

  constructor(context: WorkContext) {
    this.#context = context
  }

  /** Whether a batch has recently timed out. */
  get hasTimedOut(): boolean {
    return this.#context.clock.now() - this.#timedOutMs < MEMORY_MS
  }

  /** Resolves with `false` if the store was unavailable. */
  async execute(runs: readonly Run[], deadline: number = deadlineOf(runs)): Promise<boolean> {
    const context = this.#context
    const units: Unit[] = []
    for (const run of runs) units.push(...run)
    const [first] = units as [Unit]
    if (units.some(({ signal }) => signal !== first.signal)) return this.#split(runs, deadline)
    let outcomes: readonly Outcome[]
    try {
      outcomes = await new Batch(context, runs, units, deadline).execute()
    } catch (error) {
      if (isOverBudget(error) && runs.length > 1) return this.#inTurn(runs, deadline)
      const isRefused = isRefusal(error)
      if (isRefused && units.length > 1) return this.#split(runs, deadline)
      if (isQuorateError(error, 'TIMEOUT') || isQuorateError(error, 'OUTCOME_UNKNOWN'))
        this.#timedOutMs = context.clock.now()
      const outcome =
        isRefused && isDivisible(first, error)
          ? await this.#keyByKey(first)
          : failureOf(error, context.logger)
      for (const unit of units) unit.settle(outcome)
      return isRefused
    }
    units.forEach((unit, at) => unit.settle(outcomes[at] as Outcome))
    return true
  }

  async #split(runs: readonly Run[], deadline: number): Promise<boolean> {
    if (runs.length > 1) {
      const results = await Promise.all(halves(runs).map((half) => this.execute(half, deadline)))
      return results.every(Boolean)
    }
    const [head, tail] = halves(runs[0] as Run)
    // A long pipeline that makes progress does not time out.
    const isAvailable = await this.execute([head], deadline)
    if (tail[0]?.postpone(tail) === true) return isAvailable
    return this.execute([tail], isAvailable ? this.#newDeadline() : deadline)
  }

  /** Halves that ran at the same time would need the same memory as the whole. */
  async #inTurn(runs: readonly Run[], deadline: number): Promise<boolean> {
    const [head, tail] = halves(runs)
    const isAvailable = await this.execute(head, deadline)
    return this.execute(tail, isAvailable ? this.#newDeadline() : deadline)
  }

  /** Runs a command such as `DEL` without atomicity, when it cannot be one transaction. */
  #keyByKey(unit: Unit): Promise<Outcome> {
    const memory = this.#context.responses.open(unit.user, () => {})
    return this.#joinKeys(unit, memory).finally(() => memory.close())
  }

  async #joinKeys(unit: Unit, memory: PoolShare): Promise<Outcome> {
    const [{ command, args, keys }] = unit.calls as [DataCall]
    const replies: Reply[] = []
    let bytes = 0
    for (let from = 0; from < keys.length; from += KEYS_AT_A_TIME) {
      const outcomes: Outcome[] = []
      const runs = keys.slice(from, from + KEYS_AT_A_TIME).map((key, at): Run => [
        {
          ...unit,
          calls: [{ command, args: [args[0], key], keys: [key] }],
          settle: (outcome) => void (outcomes[at] = outcome),
        },
      ])
      await this.execute(runs, this.#newDeadline())
      for (const outcome of outcomes) {
        if (outcome === noList) return outcome
        if (outcome instanceof Failure) return command.writes ? partlyApplied(outcome) : outcome
        const [reply] = (command.joined === 'list' ? outcome[0] : outcome) as [Reply]
        replies.push(reply)
        if (reply instanceof Uint8Array) bytes += reply.length
      }
      if (bytes > REPLY_BYTES_MAX) return new Failure('ERR the reply would be too long')
      if (bytes > memory.amount && !memory.request(bytes - memory.amount))
        return failureOf(responseBudgetError(), this.#context.logger)
    }
    return [command.joined === 'list' ? replies : replies.filter((count) => count === 1).length]
  }

  #newDeadline(): number {
    return this.#context.clock.now() + this.#context.timeoutMs
  }
}

function deadlineOf(runs: readonly Run[]): number {
  return Math.min(...runs.map(([first]) => (first as Unit).deadline))
}

function halves<T>(items: readonly T[]): readonly [T[], T[]] {
  const middle = Math.ceil(items.length / 2)
  return [items.slice(0, middle), items.slice(middle)]
}

function isOverBudget(error: unknown): boolean {
  return isQuorateError(error) && error.details['reason'] === 'response-budget'
}

/** Whether nothing was applied, and a part of the batch may succeed. */
function isRefusal(error: unknown): boolean {
  if (!isQuorateError(error)) return false
  if (error.code === 'LIMIT_EXCEEDED') return !error.retryable || isOverBudget(error)
  return REFUSALS.has(error.code)
}

/** Whether a batch that is over the budget has also read more than any batch may. */
function exceedsView(error: unknown): boolean {
  return isQuorateError(error) && Number(error.details['size']) > REPLY_BYTES_MAX
}

function isDivisible({ calls: [call], watched }: Unit, error: unknown): boolean {
  if (watched !== undefined || call?.command?.joined === undefined) return false
  // A passing lack of memory must not cost a command its atomicity.
  if (isOverBudget(error) && (call.command.joined === 'list' || !exceedsView(error))) return false
  return (
    call.keys.length > 1 && call.keys.every(isValidKey) && !isQuorateError(error, 'UNAUTHORIZED')
  )
}
