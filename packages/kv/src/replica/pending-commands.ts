// The commands of a leader that have their time and are not applied yet. One that is older than the end of a lifetime
// still finds the key, and may renew it: until then no fresh read may report the key as absent. The keys that they
// write may expire before they are applied, and then use up the removals of the next command.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { LogIndex, Replica } from '@quorate/core'
import { CallTable } from '@quorate/core/internal'
import { rawBound, rawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { decodeCommand } from '../machine/command.ts'
import type { TransactionBody } from '../machine/command.ts'
import { expiryOf } from '../machine/expiry-time.ts'
import type { Ttl } from '../machine/expiry-time.ts'
import { holds, rangeOfBytes } from '../machine/key-range.ts'
import { decodeQuery, encodeQuery } from '../machine/query.ts'
import type { ShardMachine } from '../machine/shard-machine.ts'

/** A command with its time. */
export interface PendingCommand {
  readonly id: number
  readonly payload: Uint8Array
  readonly timeMs: number
}

type Machine = Pick<ShardMachine, 'showsDue' | 'dueBy' | 'timeMs' | 'nextExpiryMs'>

/** The pending commands of one replica. */
export class PendingCommands {
  readonly #replica: Pick<Replica, 'consensus' | 'readBarrier'>
  readonly #machine: Machine
  readonly #open = new CallTable<PendingCommand>()
  #lastId = 0
  /** Commands whose proposal has ended without an outcome, and the last index at which each can be; oldest first. */
  readonly #unknown = new Map<PendingCommand, LogIndex>()
  /** For commands that may be in the log, the earliest times at which the lifetimes that they give can end. */
  readonly #ends = new Map<PendingCommand, readonly number[]>()
  /** None of those times is before this one. */
  #firstEndMs = Number.POSITIVE_INFINITY
  /** Up to here the log may have commands of earlier leaders. */
  #inheritedIndex: LogIndex = 0
  /** The commit index at the last change of leader. */
  #inheritedCommitIndex: LogIndex = 0

  constructor(replica: Pick<Replica, 'consensus' | 'readBarrier'>, machine: Machine) {
    this.#replica = replica
    this.#machine = machine
  }

  /** No key is due before this log time, applied or not. */
  get nextExpiryMs(): number {
    return Math.min(this.#machine.nextExpiryMs, this.#firstEndMs)
  }

  /** Whether a key that is not applied yet may be due by a log time. */
  mayEndBy(timeMs: number): boolean {
    return timeMs >= this.#firstEndMs
  }

  /** How many keys may be due by a log time once the log is applied; beyond `max` they are not counted. */
  dueBy(timeMs: number, max: number): number {
    let count = this.#machine.dueBy(timeMs, max)
    if (!this.mayEndBy(timeMs)) return count
    this.applied()
    let firstMs = Number.POSITIVE_INFINITY
    for (const ends of this.#ends.values()) {
      if (count >= max) return max
      for (const endMs of ends) {
        if (endMs <= timeMs) count++
        firstMs = Math.min(firstMs, endMs)
      }
    }
    this.#firstEndMs = firstMs
    return Math.min(count, max)
  }

  /** Notes a command that waits. */
  add(payload: Uint8Array, timeMs: number): PendingCommand {
    const command = { id: ++this.#lastId, payload, timeMs }
    this.#open.add(command)
    return command
  }

  /** Notes a command that is proposed, with the TTLs that it may set. */
  addProposed(payload: Uint8Array, timeMs: number, ttls: readonly Ttl[]): PendingCommand {
    const command = this.add(payload, timeMs)
    if (ttls.length === 0) return command
    const ends = ttls.map((ttl) => expiryOf(ttl, Math.max(timeMs, this.#machine.timeMs)))
    this.#ends.set(command, ends)
    for (const endMs of ends) this.#firstEndMs = Math.min(this.#firstEndMs, endMs)
    return command
  }

  /** A command waits no longer, or its proposal has ended: with `error`, if it has failed. */
  end(command: PendingCommand, error?: unknown): void {
    this.#open.remove(command)
    if (error === undefined || !isQuorateError(error, 'OUTCOME_UNKNOWN')) this.#ends.delete(command)
    else this.#unknown.set(command, this.#replica.consensus().lastIndex)
  }

  /** Called after commands were applied. */
  applied(): void {
    if (this.#unknown.size === 0) return
    const { appliedIndex } = this.#replica.consensus()
    for (const [command, index] of this.#unknown) {
      if (index > appliedIndex) return
      this.#unknown.delete(command)
      this.#ends.delete(command)
    }
  }

  /** Called when the group has another leader, or none. */
  leadershipChanged(): void {
    for (const command of this.#unknown.keys()) this.#ends.delete(command)
    this.#unknown.clear()
    const { lastIndex, commitIndex } = this.#replica.consensus()
    this.#inheritedIndex = lastIndex
    this.#inheritedCommitIndex = commitIndex
  }

  /**
   * Resolves if no command can still find a key of a query that is due by a time, which has passed.
   *
   * @throws QuorateError `UNAVAILABLE` if one may; the errors of a read barrier
   */
  async confirmGone(query: Uint8Array, timeMs: number, timeoutMs: number): Promise<void> {
    // The barrier of the read may be older than the key's end: another leader may have renewed the key since.
    await this.#replica.readBarrier('quorum', { timeoutMs })
    if (!this.#mayFindDue(query, timeMs)) return
    const message = 'a key has expired, but an earlier write that may renew it is not applied yet'
    throw new QuorateError('UNAVAILABLE', message, { retryable: true })
  }

  /** Whether a command may still find a key of a query that is due by a time. Only a leader can rule that out. */
  #mayFindDue(query: Uint8Array, timeMs: number): boolean {
    const { role, appliedIndex } = this.#replica.consensus()
    if (role !== 'leader' || appliedIndex < this.#inheritedIndex) return true
    if (!this.#hasReplacedLogs()) return true
    this.applied()
    const commands = [...this.#open.matching(), ...this.#unknown.keys()]
    const isAsked = askedBy(query)
    return commands.some((command) =>
      keysReadBy(command.payload).some(
        (key) => isAsked(key) && this.#isDue(key, timeMs) && !this.#isDue(key, command.timeMs),
      ),
    )
  }

  /**
   * Whether no later leader can adopt a command that only an earlier one has: this one has committed something, or every
   * member has its log. A read barrier does not show that.
   */
  #hasReplacedLogs(): boolean {
    const { commitIndex, peers } = this.#replica.consensus()
    if (commitIndex > this.#inheritedCommitIndex) return true
    return peers.every(({ matchIndex }) => matchIndex >= this.#inheritedIndex)
  }

  #isDue(key: Uint8Array, timeMs: number): boolean {
    return this.#machine.showsDue(encodeQuery({ type: 'get', keys: [key] }), timeMs)
  }
}

/** A test for the keys that the answer to a query may show. */
function askedBy(payload: Uint8Array): (key: Uint8Array) => boolean {
  const query = decodeQuery(payload)
  if ('keys' in query) {
    const keys = new Set(query.keys.map(rawBound))
    return (key) => keys.has(rawKey(key))
  }
  if (!('start' in query)) return () => false
  const range = rangeOfBytes(query)
  return (key) => holds(range, rawKey(key))
}

/** The keys on which the effect or the result of a command depends. */
function keysReadBy(payload: Uint8Array): readonly Uint8Array[] {
  const { comparisons, success, failure } = bodyOf(payload)
  const ops = [...success, ...failure].filter(({ type }) => type !== 'put')
  const keys = [...comparisons, ...ops].map(({ key }) => key)
  return keys.filter(({ length }) => length <= kvLimits.keyBytesMax)
}

/** The comparisons and operations of a command; none unless it is a transaction. */
function bodyOf(payload: Uint8Array): TransactionBody {
  try {
    const command = decodeCommand(payload)
    if (command.type === 'transaction') return command
  } catch {
    // It is refused when it is applied.
  }
  return { comparisons: [], success: [], failure: [] }
}
