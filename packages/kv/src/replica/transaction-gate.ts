// Decides which requests of a replica wait for transactions, and which transactions give way to waiting requests,
// backups and range transfers. Without transactions it decodes nothing.
import { QuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import { rawBound } from '../key.ts'
import { decodeCommand, encodeCommand, phaseBody } from '../machine/command.ts'
import type { SessionStep } from '../machine/command.ts'
import { footprintOf } from '../machine/footprint.ts'
import type { Footprint } from '../machine/footprint.ts'
import { rangeOfBytes } from '../machine/key-range.ts'
import { readTimed } from '../machine/query.ts'
import type { ByteRange } from '../machine/range-transfer-command.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import { LockQueue } from './lock-queue.ts'
import type { KvQuery } from '../machine/query.ts'

/** Transactions continue after this long if a backup or range transfer does not. */
const PAUSE_MS = 3_000

/** Continues with the command to propose; `undefined`: its keys are still locked. */
type Admit = (payload: Uint8Array | undefined) => void

/** The admission of requests at one replica. */
export class TransactionGate {
  readonly queue: LockQueue
  readonly #machine: ReplicaMachine
  readonly #clock: Clock
  readonly #isLocked: (footprint: Footprint) => boolean
  /** By backup. A pause also ends with the epoch of the shard, and with its seal. */
  readonly #pauses = new Map<
    number | 'transfer',
    { readonly untilMs: number; readonly epoch: number }
  >()

  /**
   * @param nowMs - the time of the shard, if known
   * @param onBlocked - gets each transaction that a request waits for
   */
  constructor(
    machine: ReplicaMachine,
    clock: Clock,
    nowMs: () => number | undefined,
    onBlocked?: (id: string) => void,
  ) {
    this.#machine = machine
    this.#clock = clock
    this.#isLocked = (footprint) =>
      machine.transactions.blocks(footprint, nowMs() ?? machine.timeMs, onBlocked)
    this.queue = new LockQueue(clock, this.#isLocked)
  }

  /** Whether every command may be proposed at once. */
  get isOpen(): boolean {
    return this.queue.isEmpty && !this.#isPaused()
  }

  /** Admits a command now or in its turn. A phase may hold locks in other shards, so it is rejected instead of queued. */
  admit(payload: Uint8Array, admit: Admit, mayWait = true): void {
    if (this.isOpen) return admit(payload)
    const command = decodeCommand(payload)
    if (command.type !== 'transaction') return admit(payload)
    const { phase } = command
    const footprint = footprintOf(command)
    if (phase === undefined) {
      if (this.queue.isContended(footprint))
        return mayWait ? this.#enqueue(payload, command, footprint, admit) : admit(undefined)
      this.queue.release(idOf(command))
      return admit(payload)
    }
    if (phase.type !== 'commit' && phase.type !== 'prepare' && phase.type !== 'decide')
      return admit(payload)
    const givesWay =
      (phase.type !== 'commit' && this.#isPaused()) || this.queue.isContended(footprint, phase.id)
    admit(
      givesWay
        ? encodeCommand({ ...command, ranges: [], ...phaseBody({ type: 'reject' }) })
        : payload,
    )
    this.queue.release(phase.id)
  }

  /** Admits a command again that the state machine has refused because of a lock. */
  readmit(payload: Uint8Array, admit: Admit): void {
    const command = decodeCommand(payload)
    // A copy, since the log holds these bytes and the command gets a new time.
    if (command.type === 'transaction')
      return this.#enqueue(new Uint8Array(payload), command, footprintOf(command), admit)
    this.pause('transfer')
    admit(undefined)
  }

  /** The footprint of a query, if its answer may lack a transaction that has committed. */
  lockedRead(payload: Uint8Array): Footprint | undefined {
    let query: KvQuery
    try {
      query = readTimed(payload).query
    } catch {
      // Its answer says that it is malformed.
      return undefined
    }

    const footprint: Footprint = {
      keys: new Map('keys' in query ? query.keys.map((key) => [rawBound(key), false]) : []),
      ranges: rangesOf(query).map((range) => [rangeOfBytes(range), false]),
    }
    return this.#isLocked(footprint) ? footprint : undefined
  }

  /** Rejects new prepares and decides for a while. */
  pause(reason: number | 'transfer'): void {
    this.#pauses.set(reason, { untilMs: this.#clock.now() + PAUSE_MS, epoch: this.#machine.epoch })
  }

  resume(reason: number): void {
    this.#pauses.delete(reason)
  }

  #isPaused(): boolean {
    if (this.#pauses.size === 0) return false
    for (const [reason, { untilMs, epoch }] of this.#pauses) {
      const isOver = epoch !== this.#machine.epoch || this.#machine.range === undefined
      if (isOver || untilMs <= this.#clock.now()) this.#pauses.delete(reason)
    }
    return this.#pauses.size > 0
  }

  #enqueue(payload: Uint8Array, step: SessionStep, footprint: Footprint, admit: Admit): void {
    this.queue.wait(
      'command',
      footprint,
      (isReady) => admit(isReady ? payload : undefined),
      idOf(step),
    )
  }
}

function rangesOf(query: KvQuery): readonly ByteRange[] {
  if (query.type === 'validate') return query.ranges
  return query.type === 'range' || query.type === 'lasting' ? [query] : []
}

/** Equal for all retries of a command. */
function idOf({ session, seq }: SessionStep): bigint {
  return (BigInt(session) << 64n) + BigInt(seq)
}

/** Routers of every release retry after this error. */
export function lockedError(): QuorateError {
  return new QuorateError('CONFLICT', 'a key is locked by a transaction in progress', {
    retryable: true,
  })
}
