// Runs commands on the store, those of one slot in their order. Commands that come while others of
// their slot are under way are done together: one read, or one transaction, for all of them.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, Clock, Logger } from '@quorate/core'
import type { Consistency, KvEntry, KvStore, ReadOptions } from '@quorate/kv'
import { keysOf } from '../commands/command.ts'
import type { DataCommand } from '../commands/command.ts'
import { Failure, noList } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import type { Arguments } from '../protocol/requests.ts'
import { failureOf, replyOf } from './failures.ts'
import { View, keyName, loadedEntry } from './view.ts'

/** One command with its arguments. */
export interface Call {
  readonly command: DataCommand
  readonly args: Arguments
}

/** The versions that keys had when they were watched, by name; 0: absent. */
export type Watched = ReadonlyMap<string, { readonly key: Buffer; readonly version: number }>

/** Calls that are done together or not at all. */
export interface Unit {
  readonly calls: readonly Call[]
  readonly watched?: Watched | undefined
}

/** What running commands needs. */
export interface LanesContext {
  readonly kv: KvStore
  /** What ends commands that were not checked. */
  readonly users: { readonly untilNeeded: AbortSignal | undefined }
  readonly clock: Clock
  /** How long a command may take. */
  readonly timeoutMs: number
  /** How fresh reads are. */
  readonly consistency: Consistency | undefined
  /** Called with errors that are faults of this program. */
  readonly logger: Logger
}

/**
 * What came of a unit: a reply for each call, `noList` where a watched key had changed, or why the store
 * did none of it, or cannot say whether it did.
 */
export type Outcome = readonly Reply[] | typeof noList | Failure

/** Commands that are done together have at most so many calls and bytes. */
const CALLS_MAX = 512
const BYTES_MAX = 262_144

interface Waiting extends Unit {
  readonly writes: boolean
  readonly bytes: number
  readonly deadline: number
  readonly signal: AbortSignal | undefined
  settle(outcome: Outcome): void
}

/** The queues of all slots. */
export class Lanes {
  readonly context: LanesContext
  readonly #queues = new Map<number, Waiting[]>()

  constructor(context: LanesContext) {
    this.context = context
  }

  /** Does a unit after all earlier ones of its slot. */
  run(slot: number, unit: Unit): Promise<Outcome> {
    const { clock, timeoutMs } = this.context
    return new Promise((settle, reject) => {
      const waiting: Waiting = {
        ...unit,
        writes: unit.watched !== undefined || unit.calls.some(({ command }) => command.writes),
        bytes: bytesOf(unit),
        deadline: clock.now() + timeoutMs,
        signal: this.context.users.untilNeeded,
        settle,
      }
      const queue = this.#queues.get(slot)
      if (queue !== undefined) return void queue.push(waiting)
      const begun = [waiting]
      this.#queues.set(slot, begun)
      this.#drain(slot, begun).catch(reject)
    })
  }

  async #drain(slot: number, queue: Waiting[]): Promise<void> {
    while (queue.length > 0) await this.#runTogether(queue.splice(0, together(queue)))
    this.#queues.delete(slot)
  }

  async #runTogether(units: readonly Waiting[]): Promise<void> {
    const calls = units.flatMap((unit) => unit.calls)
    const [{ deadline, signal, watched, writes }] = units as [Waiting]
    let outcome: Outcome
    try {
      const work = { calls, watched, deadline, signal }
      outcome = writes ? await this.#write(work) : await this.#read(work)
    } catch (error) {
      if (units.length > 1 && isApart(error)) {
        for (const unit of units) await this.#runTogether([unit])
        return
      }
      outcome = failureOf(error, this.context.logger)
    }
    let at = 0
    for (const unit of units) {
      if (outcome === noList || outcome instanceof Failure) unit.settle(outcome)
      else unit.settle(outcome.slice(at, at + unit.calls.length))
      at += unit.calls.length
    }
  }

  async #read(work: Work): Promise<readonly Reply[]> {
    const { calls } = work
    const { consistency } = this.context
    const view = await this.#view(calls, undefined, { ...this.#options(work), consistency })
    return calls.map((call) => this.#reply(call, view))
  }

  async #write(work: Work): Promise<readonly Reply[] | typeof noList> {
    const { calls, watched } = work
    const sums = watched === undefined ? await this.#add(work) : undefined
    if (sums !== undefined) return sums
    for (;;) {
      const view = await this.#view(calls, watched, this.#options(work))
      if (watched !== undefined && hasChanged(watched, view)) return noList
      const replies = calls.map((call) => this.#reply(call, view))
      const { conditions, steps } = view
      if (steps.length === 0) return replies
      const { kv } = this.context
      const done = await kv.transact({ if: conditions, do: steps }, this.#options(work))
      if (done.succeeded) return replies
    }
  }

  /** Has the store add, where that is all that is asked: then no other host can get in between. */
  async #add(work: Work): Promise<readonly Reply[] | undefined> {
    const steps = []
    for (const { command, args } of work.calls) {
      const by = command.adds?.(args)
      if (by === undefined) return undefined
      steps.push({ type: 'increment', key: args[1] as Buffer, by } as const)
    }
    try {
      const done = await this.context.kv.transact({ do: steps }, this.#options(work))
      return done.results.map((result) => (result.type === 'increment' ? result.value : null))
    } catch (error) {
      // A value that is no number, or one beyond 2^53: nothing was applied, and Redis has its own words.
      if (isQuorateError(error, 'INVALID_ARGUMENT')) return undefined
      throw error
    }
  }

  /** Reads what calls look at, and watched keys. */
  async #view(
    calls: readonly Call[],
    watched: Watched | undefined,
    options: ReadOptions,
  ): Promise<View> {
    const keys = new Map<string, Buffer>()
    for (const { command, args } of calls) {
      if (command.isBlind?.(args) === true) continue
      for (const key of keysOf(command, args)) keys.set(keyName(key), key)
    }
    for (const [name, { key }] of watched ?? []) keys.set(name, key)
    const entries = await this.#entries([...keys.values()], { ...options, lifetimes: true })
    const nowMs = Math.floor(this.context.clock.wallNow())
    const loaded = [...keys.keys()].map((name, at) => {
      const entry = entries[at]
      return [name, entry && loadedEntry(entry, nowMs)] as const
    })
    return new View(nowMs, new Map(loaded))
  }

  async #entries(
    keys: readonly Buffer[],
    options: ReadOptions,
  ): Promise<readonly (KvEntry | undefined)[]> {
    const { kv } = this.context
    const [first] = keys
    if (first === undefined) return []
    return keys.length === 1 ? [await kv.get(first, options)] : kv.getMany(keys, options)
  }

  #reply({ command, args }: Call, view: View): Reply {
    return replyOf(() => command.run(args, view), this.context.logger)
  }

  #options({ deadline, signal }: Work): CallOptions {
    const timeoutMs = deadline - this.context.clock.now()
    if (timeoutMs > 0) return { timeoutMs, signal }
    throw new QuorateError('TIMEOUT', 'timed out waiting for earlier commands')
  }
}

interface Work {
  readonly calls: readonly Call[]
  readonly watched: Watched | undefined
  readonly deadline: number
  readonly signal: AbortSignal | undefined
}

/**
 * Whether calls may be possible one by one: together they were too much, one of them has a key that the store
 * refuses, or their keys, which share a slot and no tag, are in several shards. Nothing was applied.
 */
function isApart(error: unknown): boolean {
  if (isQuorateError(error, 'INVALID_ARGUMENT')) return true
  return isQuorateError(error, 'LIMIT_EXCEEDED') || isQuorateError(error, 'CROSS_SHARD')
}

/** How many units from the first one on are done together. */
function together(queue: readonly Waiting[]): number {
  const [first] = queue as [Waiting]
  if (first.watched !== undefined) return 1
  let calls = 0
  let bytes = 0
  let count = 0
  for (const unit of queue) {
    calls += unit.calls.length
    bytes += unit.bytes
    const fits = calls <= CALLS_MAX && bytes <= BYTES_MAX
    const isAlike =
      unit.writes === first.writes && unit.signal === first.signal && unit.watched === undefined
    if (count > 0 && !(fits && isAlike)) break
    count++
  }
  return count
}

function bytesOf({ calls }: Unit): number {
  let bytes = 0
  for (const { args } of calls) for (const argument of args) bytes += argument.length
  return bytes
}

function hasChanged(watched: Watched, view: View): boolean {
  return [...watched.values()].some(({ key, version }) => view.versionOf(key) !== version)
}
