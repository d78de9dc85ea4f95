// The commands of a leader that have their time and are not applied yet. One that is older than the end of a lifetime
// still finds the key, and may renew it: until then no fresh read may report the key as absent.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { LogIndex, Replica } from '@quorate/core'
import { rawBound, rawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { decodeCommand } from '../machine/command.ts'
import type { TransactionBody } from '../machine/command.ts'
import { holds, rangeOfBytes } from '../machine/key-range.ts'
import { decodeQuery, encodeQuery } from '../machine/query.ts'
import type { ShardMachine } from '../machine/shard-machine.ts'

/** A command with its time. */
export interface PendingCommand {
  readonly payload: Uint8Array
  readonly timeMs: number
  /** Whether it is not proposed until it removes all keys that are due. */
  readonly isWaiting: boolean
}

type Machine = Pick<ShardMachine, 'showsDue' | 'dueBy' | 'timeMs'>

/**
 * Whether more keys have expired than a command of that time removes, so that it could see one of them. A command
 * with the same time as the previous one removes none.
 */
export function isCrowded(machine: Machine, timeMs: number): boolean {
  const max = timeMs > machine.timeMs ? kvLimits.expiredPerCommandMax : 0
  return machine.dueBy(timeMs, max + 1) > max
}

/** The pending commands of one replica. */
export class PendingCommands {
  readonly #replica: Pick<Replica, 'consensus' | 'readBarrier'>
  readonly #machine: Machine
  readonly #open = new Set<PendingCommand>()
  /** Commands whose proposal has ended without an outcome, and the last index at which each can be; oldest first. */
  readonly #unknown = new Map<PendingCommand, LogIndex>()
  /** Up to here the log may have commands of earlier leaders. */
  #inheritedIndex: LogIndex = 0

  constructor(replica: Pick<Replica, 'consensus' | 'readBarrier'>, machine: Machine) {
    this.#replica = replica
    this.#machine = machine
  }

  /** Notes a command that waits, or is proposed. */
  add(payload: Uint8Array, timeMs: number, isWaiting: boolean = false): PendingCommand {
    const command = { payload, timeMs, isWaiting }
    this.#open.add(command)
    return command
  }

  /** A command waits no longer, or its proposal has ended: with `error`, if it has failed. */
  end(command: PendingCommand, error?: unknown): void {
    this.#open.delete(command)
    if (error === undefined || !isQuorateError(error, 'OUTCOME_UNKNOWN')) return
    this.#unknown.set(command, this.#replica.consensus().lastIndex)
  }

  /** Called after commands were applied. */
  applied(): void {
    if (this.#unknown.size === 0) return
    const { appliedIndex } = this.#replica.consensus()
    for (const [command, index] of this.#unknown) {
      if (index > appliedIndex) return
      this.#unknown.delete(command)
    }
  }

  /** Called when the group has another leader, or none. */
  leadershipChanged(): void {
    this.#unknown.clear()
    this.#inheritedIndex = this.#replica.consensus().lastIndex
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
    this.applied()
    const commands = [...this.#open, ...this.#unknown.keys()]
    if (this.#mayCrowd(commands, timeMs)) return true
    const isAsked = askedBy(query)
    return commands.some((command) =>
      keysReadBy(command.payload).some(
        (key) => isAsked(key) && this.#isDue(key, timeMs) && this.#mayFind(command, key),
      ),
    )
  }

  /** Whether a command is from before the end of a key, or keys that were applied after its proposal use up its removals. */
  #mayFind({ timeMs, isWaiting }: PendingCommand, key: Uint8Array): boolean {
    return !this.#isDue(key, timeMs) || (!isWaiting && isCrowded(this.#machine, timeMs))
  }

  /** Whether commands write keys that end by a time, and may use up the removals of a later command before a due key. */
  #mayCrowd(commands: readonly PendingCommand[], timeMs: number): boolean {
    const max = kvLimits.expiredPerCommandMax
    const ending = commands.reduce((sum, command) => sum + keysEnding(command, timeMs), 0)
    return ending > 0 && ending + this.#machine.dueBy(timeMs, max) > max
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

/** To how many keys a command may give a lifetime that ends by a time. */
function keysEnding(command: PendingCommand, timeMs: number): number {
  const { success, failure } = bodyOf(command.payload)
  const lifetimes = [...success, ...failure].map((op) => ('ttlMs' in op ? op.ttlMs : 0))
  return lifetimes.filter((ttlMs) => ttlMs > 0 && command.timeMs + ttlMs <= timeMs).length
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
