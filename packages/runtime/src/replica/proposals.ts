// The proposals of one replica that have no outcome yet: gathered for one turn into one input,
// recognised when they are applied, and ended honestly when they cannot be.
import type { CallId, Clock, Limits, ProposeOptions, Random, Timer } from '@quorate/core'
import { abortError, QuorateError, offAbort, onAbort } from '@quorate/core'
import { BytePool, CallTable } from '@quorate/core/internal'
import { SLOW_REQUEST_MS } from '../health/slow-requests.ts'
import type { Origin } from '../lanes/envelope.ts'
import { drawOrigin, wrapCommand } from '../lanes/envelope.ts'
import type { Meters } from '../metrics/metrics.ts'
import { withReplayNotice } from '../time/replay-notice.ts'
import { timeoutOf } from '../time/waiting.ts'

const SWEEP_MS = 50

interface Proposal {
  /** Its sequence number. */
  readonly id: number
  readonly begunAt: number
  readonly deadline: number
  readonly bytes: number
  readonly operations: number
  readonly signal: AbortSignal | undefined
  /** The batch that handed it to the core; 0 before. */
  batch: CallId
  onAbort: (() => void) | undefined
  resolve(result: Uint8Array): void
  reject(error: QuorateError): void
}

/** Commands that go to the core as one input. */
export interface ProposalBatch {
  /** Names the batch. */
  readonly id: CallId
  /** The payloads of its entries. */
  readonly commands: readonly Uint8Array[]
}

/** What a table shares with the others of its host. */
export interface ProposalsContext {
  /** Deadlines. */
  readonly clock: Clock
  /** How many may wait, and how large they may be. */
  readonly limits: Limits
  /** Where outcomes are counted. */
  readonly meters: Pick<Meters, 'proposals' | 'proposalsPending'>
}

/** The table of a replica's pending proposals. */
export class Proposals {
  /** Which entries are this replica's own. */
  readonly origin: Origin
  readonly #context: ProposalsContext
  readonly #onWaiting: () => void
  readonly #onSlow: (waitedMs: number) => void
  readonly #replayNotice: (() => string | undefined) | undefined
  /** The last proposal that was reported as slow. */
  #slowSequence = 0
  readonly #pending = new CallTable<Proposal>()
  readonly #batches = new Map<CallId, { readonly first: number; readonly last: number }>()
  #waiting: { readonly proposal: Proposal; readonly payload: Uint8Array }[] = []
  readonly #pool = new BytePool()
  #bytes = 0
  #operations = 0
  #lastSequence = 0
  #sweeper: Timer | undefined
  #whenEmpty: (() => void)[] = []

  /** An empty table; `onWaiting` is called for the first proposal of a batch. */
  constructor(
    context: ProposalsContext,
    random: Random,
    onWaiting: () => void,
    onSlow: (waitedMs: number) => void,
    replayNotice?: () => string | undefined,
  ) {
    this.#replayNotice = replayNotice
    this.#onSlow = onSlow
    this.#context = context
    this.#onWaiting = onWaiting
    this.origin = drawOrigin(random)
  }

  /** How many have no outcome yet. */
  get size(): number {
    return this.#pending.size
  }

  /** Whether some wait to be handed to the core. */
  get waiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Resolves once every proposal has its outcome. */
  empty(): Promise<void> {
    if (this.#pending.size === 0) return Promise.resolve()
    return new Promise((resolve) => void this.#whenEmpty.push(resolve))
  }

  /** Adds a command to the next batch. */
  async add(command: Uint8Array, options: ProposeOptions): Promise<Uint8Array> {
    const { signal, batchSize } = options
    if (signal?.aborted) throw abortError(signal, 'the proposal')
    this.#checkRoom(command)
    const { clock, meters } = this.#context
    const sequence = ++this.#lastSequence
    const begunAt = clock.now()
    return new Promise<Uint8Array>((resolve, reject) => {
      const proposal: Proposal = {
        id: sequence,
        begunAt,
        deadline: begunAt + timeoutOf(options),
        bytes: command.length,
        operations: batchSize ?? 1,
        signal,
        batch: 0,
        onAbort: undefined,
        resolve,
        reject,
      }
      if (signal) {
        proposal.onAbort = () => this.#fail(proposal, aborted(proposal, signal))
        onAbort(signal, proposal.onAbort)
      }
      this.#pending.add(proposal)
      this.#bytes += command.length
      this.#operations += proposal.operations
      meters.proposalsPending.add(1)
      this.#sweeper ??= clock.setTimer(SWEEP_MS, () => this.#sweep())
      this.#waiting.push({
        proposal,
        payload: wrapCommand(this.origin, sequence, command, batchSize, this.#pool),
      })
      if (this.#waiting.length === 1) this.#onWaiting()
    })
  }

  /** The next batch, where any command waits. */
  take(nextId: () => CallId): ProposalBatch | undefined {
    // Proposals that ended while they waited are left out: their callers know that they had no
    // effect.
    const live = this.#waiting.filter(({ proposal }) => this.#pending.get(proposal.id))
    const taken = live.slice(0, this.#context.limits.batchCommandsMax)
    this.#waiting = live.slice(taken.length)
    const first = taken[0]
    const last = taken.at(-1)
    if (first === undefined || last === undefined) return undefined
    const id = nextId()
    for (const { proposal } of taken) proposal.batch = id
    this.#batches.set(id, { first: first.proposal.id, last: last.proposal.id })
    return { id, commands: taken.map(({ payload }) => payload) }
  }

  /** An own entry has been applied. */
  applied(sequence: number, result: Uint8Array): void {
    const proposal = this.#pending.get(sequence)
    if (proposal === undefined) return
    this.#context.meters.proposals.add('ok')
    this.#remove(proposal)
    proposal.resolve(result)
  }

  /** The core rejected a batch; returns whether the id is that of a batch. */
  rejectBatch(id: CallId, error: QuorateError): boolean {
    const batch = this.#batches.get(id)
    if (batch === undefined) return false
    this.#batches.delete(id)
    for (let sequence = batch.first; sequence <= batch.last; sequence++) {
      const proposal = this.#pending.get(sequence)
      if (proposal?.batch === id) this.#fail(proposal, error)
    }
    return true
  }

  /** Ends all: those that a core may have appended by `appended`, the others by `waiting`. */
  rejectAll(appended: QuorateError, waiting: QuorateError): void {
    for (const proposal of this.#pending.matching()) {
      this.#fail(proposal, proposal.batch === 0 ? waiting : appended)
    }
    this.#waiting = []
    this.#batches.clear()
  }

  #checkRoom(command: Uint8Array): void {
    const { commandBytesMax, pendingCallsMax, uncommittedBytesMax } = this.#context.limits
    if (command.length > commandBytesMax) {
      throw this.#refused(
        `the command has ${command.length} bytes, the limit is ${commandBytesMax}`,
        { details: { limit: commandBytesMax, size: command.length } },
      )
    }
    if (this.#operations >= pendingCallsMax) {
      throw this.#refused('too many proposals are pending', { retryable: true })
    }
    // What a slow disk or a slow state machine has not worked off counts as long as it is pending.
    if (this.#bytes > 0 && this.#bytes + command.length > uncommittedBytesMax) {
      throw this.#refused('too many bytes of proposals are pending', { retryable: true })
    }
  }

  #refused(message: string, options: ConstructorParameters<typeof QuorateError>[2]): QuorateError {
    this.#context.meters.proposals.add('limit_exceeded')
    return new QuorateError('LIMIT_EXCEEDED', message, options)
  }

  #remove(proposal: Proposal): void {
    this.#pending.remove(proposal)
    this.#bytes -= proposal.bytes
    this.#operations -= proposal.operations
    this.#context.meters.proposalsPending.add(-1)
    const batch = proposal.batch === 0 ? undefined : this.#batches.get(proposal.batch)
    if (batch?.last === proposal.id) this.#batches.delete(proposal.batch)
    if (proposal.onAbort !== undefined) {
      if (proposal.signal !== undefined) offAbort(proposal.signal, proposal.onAbort)
    }
    if (this.#pending.size > 0) return
    this.#sweeper?.cancel()
    this.#sweeper = undefined
    for (const resolve of this.#whenEmpty.splice(0)) resolve()
  }

  #fail(proposal: Proposal, error: QuorateError): void {
    this.#context.meters.proposals.add(error.code.toLowerCase())
    this.#remove(proposal)
    proposal.reject(error)
  }

  // Most proposals end long before their deadline: a periodic check of all of them costs less than
  // a timer for each.
  #sweep(): void {
    this.#sweeper = undefined
    const { clock } = this.#context
    const now = clock.now()
    const isSlow = ({ id, begunAt }: Proposal): boolean =>
      id > this.#slowSequence && now - begunAt >= SLOW_REQUEST_MS
    for (const { id, begunAt } of this.#pending.matching(isSlow)) {
      this.#slowSequence = id
      this.#onSlow(now - begunAt)
    }
    for (const proposal of this.#pending.matching(({ deadline }) => deadline <= now)) {
      this.#fail(proposal, late(proposal, this.#replayNotice?.()))
    }
    if (this.#pending.size > 0) this.#sweeper = clock.setTimer(SWEEP_MS, () => this.#sweep())
  }
}

function late(proposal: Proposal, notice: string | undefined): QuorateError {
  return proposal.batch === 0
    ? new QuorateError('PROPOSAL_DROPPED', 'the proposal was not submitted in time')
    : new QuorateError(
        'OUTCOME_UNKNOWN',
        withReplayNotice('the proposal was not applied in time; it may still be applied', notice),
      )
}

function aborted(proposal: Proposal, signal: AbortSignal): QuorateError {
  if (proposal.batch === 0) return abortError(signal, 'the proposal')
  return new QuorateError('OUTCOME_UNKNOWN', 'the proposal was aborted; it may still be applied', {
    cause: signal.reason,
  })
}
