// The write path of one replica: checks limits, locks, epoch and quota, assigns the log time, and proposes.
import { pausedError } from '@quorate/cluster/internal'
import type { WritePause } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import {
  hasNewerVersion,
  hasPhaseVersion,
  isTransferStep,
  outlineOf,
} from '../../machine/command.ts'
import { isLockedResult } from '../../machine/result.ts'
import type { Respond } from '../../protocol/wire.ts'
import type { AppliedWaits } from '../applied-waits.ts'
import { closureOf } from '../closed-keys.ts'
import type { PendingCommands } from '../pending-commands.ts'
import type { ProposalBatcher } from '../proposal-batcher.ts'
import { lockedError } from '../transaction-gate.ts'
import type { TransactionGate } from '../transaction-gate.ts'
import { waitsForPause } from '../write-pause.ts'
import { checkCommandLimits } from './command-limits.ts'
import type { ShardReplicaContext } from './context.ts'
import type { Expiry } from './expiry.ts'
import { Replies } from './replies.ts'

/** After this long, a command no longer waits for keys that have expired since it arrived. */
const STARVED_MS = 250

/** The request behind a command. */
export interface CommandCall {
  readonly epoch: number
  readonly timeoutMs: number
  readonly respond: Respond
  /** Whether other commands wait for its response. It is then refused instead of queued for a lock. */
  readonly isBatched: boolean
  /** Set if the command belongs to a restore. */
  readonly pass?: number | undefined
}

/** What commands depend on. */
export interface ShardCommandsContext extends ShardReplicaContext {
  readonly batcher: ProposalBatcher
  readonly expiry: Expiry
  readonly gate: TransactionGate
  readonly pause: WritePause
  readonly pending: PendingCommands
  readonly waits: AppliedWaits
}

/** Admits and proposes the commands of one replica. */
export class ShardCommands {
  readonly #context: ShardCommandsContext
  readonly #replies: Replies
  /** Whether this leader has applied all commands of earlier leaders. Until then, it cannot count the expired keys. */
  #isCurrent = false

  constructor(context: ShardCommandsContext) {
    this.#context = context
    this.#replies = new Replies(context)
  }

  submit(payload: Uint8Array, call: CommandCall, nowMs?: number): void {
    const { gate, commandBytesMax = Number.POSITIVE_INFINITY } = this.#context
    if (hasNewerVersion(payload)) checkCommandLimits(payload, commandBytesMax)
    else if (gate.isOpen) return this.#assignTime(payload, call, nowMs)
    gate.admit(payload, (admitted) => this.#onAdmitted(admitted, call), !call.isBatched)
  }

  /** Like {@link ShardCommands.submit}, when no caller is left to catch the refusal of a command. */
  submitDelayed(payload: Uint8Array, call: CommandCall): void {
    try {
      this.submit(payload, call)
    } catch (error) {
      this.#replies.refuse(call.respond, error)
    }
  }

  leadershipChanged(): void {
    this.#isCurrent = false
  }

  #onAdmitted(payload: Uint8Array | undefined, call: CommandCall): void {
    if (payload === undefined) this.#replies.refuse(call.respond, lockedError())
    else this.#assignTime(payload, call)
  }

  /**
   * Proposes a command once its time is known and there is no expiry backlog. If the backlog returns during each
   * commit, the command finally runs with its arrival time.
   */
  #assignTime(
    payload: Uint8Array,
    call: CommandCall,
    timeMs: number | undefined = this.#context.expiry.now(),
  ): void {
    const { epoch, timeoutMs, respond } = call
    if (epoch < this.#context.machine.epoch) return this.#replies.wrongEpoch(respond)
    if (this.#awaitsKeys(payload, epoch)) return this.#replies.refuse(respond, receivingError())
    if (this.#context.pause.isActive && waitsForPause(payload)) return this.#hold(payload, call)
    const isReady = timeMs !== undefined && !this.#context.expiry.hasBacklog(timeMs)
    if (isReady && this.#isCurrent) return this.#propose(payload, timeMs, call)
    const { role, appliedIndex, lastIndex } = this.#context.replica.consensus()
    if (role !== 'leader') {
      // The core refuses the command, and checks whether there still is a leader.
      if (isReady) return this.#propose(payload, timeMs, call)
      return this.#replies.notLeader(respond)
    }
    const retry = (): void => this.#assignTime(payload, call)
    if (timeMs === undefined)
      return this.#context.expiry.whenTimeKnown(retry, (error) =>
        this.#replies.refuse(respond, error),
      )
    if (!this.#isCurrent && appliedIndex < lastIndex)
      return this.#catchUp(timeoutMs, respond, retry)
    this.#isCurrent = true
    if (isReady) return this.#propose(payload, timeMs, call)
    this.#context.expiry.removeExpired()
    const waiting = this.#context.pending.add(payload, timeMs)
    const check = (): boolean => {
      const now = this.#context.expiry.now() ?? timeMs
      const atMs = now - timeMs >= STARVED_MS && this.#context.expiry.hasBacklog(now) ? timeMs : now
      if (this.#context.expiry.hasBacklog(atMs)) return false
      this.#context.pending.end(waiting)
      this.#assignTime(payload, call, atMs)
      return true
    }
    this.#context.waits.wait(timeoutMs, check, () => {
      this.#context.pending.end(waiting)
      const message = 'too many keys have expired at once; they are being removed'
      this.#replies.refuse(respond, new QuorateError('UNAVAILABLE', message, { retryable: true }))
    })
  }

  #hold(payload: Uint8Array, call: CommandCall): void {
    const proceed = (): void => {
      try {
        this.#assignTime(payload, call)
      } catch (error) {
        this.#replies.refuse(call.respond, error)
      }
    }
    // Its sender repeats a batched command alone, so that it delays no other response.
    if (!call.isBatched && this.#context.pause.hold(payload.length, proceed)) return
    this.#replies.refuse(call.respond, pausedError())
  }

  /**
   * Whether a command may run behind the end of a transfer that another replica has applied first. The received keys
   * are not counted as expired before that step is applied here, and could use up the removals of the command.
   */
  #awaitsKeys(payload: Uint8Array, epoch: number): boolean {
    if (epoch <= this.#context.machine.epoch || isTransferStep(payload)) return false
    return this.#context.machine.info().ownership.incoming !== undefined
  }

  #propose(payload: Uint8Array, timeMs: number, call: CommandCall): void {
    const { timeoutMs, respond } = call
    const { quota, restores } = this.#context
    const refusal =
      closureOf(restores, { kind: 'command', payload }, call.pass) ??
      quota?.refusal(payload, this.#context)
    if (refusal !== undefined) return this.#replies.refuse(respond, refusal)
    quota?.reserve(payload.length)
    const { ttls, isBatchable } = outlineOf(payload)
    const pending = this.#context.pending.addProposed(payload, timeMs, ttls)
    this.#context.gate.queue.proposed(hasPhaseVersion(payload))
    const proposal = {
      payload,
      timeMs,
      timeoutMs,
      resolve: (body: Uint8Array) => {
        quota?.release(payload.length)
        this.#context.pending.end(pending)
        this.#context.gate.queue.settled()
        if (!isLockedResult(body)) return this.#replies.ok(respond, body)
        if (call.isBatched) return this.#replies.refuse(respond, lockedError())
        this.#context.gate.readmit(payload, (admitted) => this.#onAdmitted(admitted, call))
      },
      reject: (error: unknown) => {
        quota?.release(payload.length)
        this.#context.pending.end(pending, error)
        this.#context.gate.queue.settled()
        this.#replies.refuse(respond, error)
      },
    }
    this.#context.batcher.add(proposal, isBatchable)
  }

  /** Continues once all commands of earlier leaders are applied. */
  #catchUp(timeoutMs: number, respond: Respond, proceed: () => void): void {
    const { epoch } = this.#context.replica.consensus()
    this.#context.replica.readBarrier('quorum', { timeoutMs }).then(
      () => {
        const now = this.#context.replica.consensus()
        this.#isCurrent = now.role === 'leader' && now.epoch === epoch
        proceed()
      },
      (error: unknown) => this.#replies.refuse(respond, error),
    )
  }
}

function receivingError(): QuorateError {
  const message = 'the replica has not applied the end of a range transfer yet'
  return new QuorateError('UNAVAILABLE', message, { retryable: true })
}
