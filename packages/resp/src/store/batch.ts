// Executes a batch as one read or one transaction of the store, so that no client sees its commands out of order.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions, PoolShare } from '@quorate/core'
import { chargeResponse } from '@quorate/core/internal'
import type { KvTransaction, KvView } from '@quorate/kv'
import { noList } from '../protocol/replies.ts'
import type { Reply } from '../protocol/replies.ts'
import { replyOf } from './failures.ts'
import { View, keyName } from './view.ts'
import type { Source } from './view.ts'
import { kindOf, shardOfRun } from './work.ts'
import type { DataCall, Outcome, Run, Unit, Watched, WorkContext } from './work.ts'

/** One execution of runs. */
export class Batch {
  readonly #context: WorkContext
  readonly #runs: readonly Run[]
  /** The units of all runs. */
  readonly #units: readonly Unit[]
  readonly #deadline: number
  /** What it has read. After an eviction, its next read fails. */
  readonly #memory: PoolShare

  constructor(
    context: WorkContext,
    runs: readonly Run[],
    units: readonly Unit[],
    deadline: number,
  ) {
    this.#context = context
    this.#runs = runs
    this.#units = units
    this.#deadline = deadline
    this.#memory = context.responses.open(units[0]?.user, () => {})
  }

  /** The outcome of each unit. Throws the errors of the store. */
  async execute(): Promise<readonly Outcome[]> {
    try {
      return await this.#execute()
    } finally {
      this.#memory.close()
    }
  }

  /** The store, with its reads charged to this batch. */
  #charged(): KvView {
    return this.#context.hosted?.trusted(this.#memory) ?? this.#context.kv
  }

  #execute(): Promise<readonly Outcome[]> {
    switch (kindOf(this.#units)) {
      case 'read':
        return this.#read()
      case 'put':
        return this.#put()
      case 'increment':
        return this.#increment()
      default:
        return this.#transact(this.#units)
    }
  }

  /** Shards answer at different times, so a run over several is read twice. Unchanged keys had their values all at once. */
  async #read(): Promise<readonly Outcome[]> {
    const { consistency = 'linearizable' } = this.#context
    const view = await this.#load(this.#units)
    const outcomes = await this.#apply(this.#units, view)
    if (consistency !== 'linearizable' && consistency !== 'lease' && consistency !== 'follower')
      return outcomes
    const spread = this.#runs.filter(
      (run) => view.reads > 1 || shardOfRun(this.#context, run) === undefined,
    )
    if (spread.length === 0) return outcomes
    // An absent key may have existed in between. Ruling that out takes two more requests, which the single-key reads of
    // a pipeline do not pay for.
    const absent = spread
      .flat()
      .flatMap(({ calls, watched }) => (watched === undefined ? calls : []))
      .flatMap(({ keys }) => (keys.length > 1 ? keys : []))
      .filter((key) => view.versionOf(key) === 0)
    const wasWritten =
      absent.length > 0 ? await this.#context.kv.trackWrites(absent, this.#options()) : undefined
    const changed = await this.#changedKeys(spread, view)
    if (await wasWritten?.(this.#options())) for (const key of absent) changed.add(keyName(key))
    const isStable = ({ calls, watched }: Unit): boolean =>
      calls.every(({ keys }) =>
        keys.every((key) => {
          if (changed.size > 0 && changed.has(keyName(key))) return false
          return watched === undefined || view.versionOf(key) !== 0
        }),
      )
    const unstable = spread.filter((run) => !run.every(isStable)).flat()
    if (unstable.length === 0) return outcomes
    const repeated = new Map<Unit | undefined, Outcome>(
      (await this.#transact(unstable)).map((outcome, at) => [unstable[at], outcome]),
    )
    return outcomes.map((outcome, at) => repeated.get(this.#units[at]) ?? outcome)
  }

  /**
   * Reads the keys of runs again, and returns the names of those with another version than in `first`. After a large
   * first read it reads in parts, so that the values are not held twice.
   */
  async #changedKeys(runs: readonly Run[], first: View): Promise<Set<string>> {
    const keys: Buffer[] = []
    for (const run of runs)
      for (const { calls } of run)
        for (const call of calls) for (const key of call.keys) keys.push(key)
    const changed = new Set<string>()
    const { amount } = this.#memory
    const parts = 1 + Math.floor((8 * amount) / this.#context.responses.capacity)
    const step = Math.ceil(keys.length / parts)
    for (let from = 0; from < keys.length; from += step) {
      const [view, part] = [this.#view(), keys.slice(from, from + step)]
      await view.load(part, [])
      for (const name of view.changedSince(first)) changed.add(name)
      this.#memory.set(amount)
    }
    return changed
  }

  async #put(): Promise<readonly Outcome[]> {
    const view = this.#view()
    const outcomes = await this.#apply(this.#units, view)
    const steps = view.steps()
    if (shardOfRun(this.#context, this.#units) === undefined) {
      // Unlike `transact`, it resolves at the commit point, one disk sync before all shards have applied it.
      await this.#context.kv.atomically(
        (tx) => steps.forEach((step) => tx.finishKey(step)),
        this.#options(),
      )
    } else if (steps.length > 0) await this.#context.kv.transact({ do: steps }, this.#options())
    return outcomes
  }

  /** Lets the store add, so that other hosts cause no conflict. */
  async #increment(): Promise<readonly Outcome[]> {
    const steps = this.#units
      .flatMap(({ calls }) => calls as DataCall[])
      .map(
        ({ command, args }) =>
          ({ type: 'increment', key: args[1] as Buffer, by: command.adds?.(args) }) as const,
      )
    try {
      const { results } = await this.#context.kv.transact({ do: steps }, this.#options())
      const sums = results.map((result) => (result.type === 'increment' ? result.value : null))
      return this.#units.map(({ calls }) => sums.splice(0, calls.length))
    } catch (error) {
      // A value is no number, or beyond 2^53. Nothing was applied.
      if (isQuorateError(error, 'INVALID_ARGUMENT')) return this.#transact(this.#units)
      throw error
    }
  }

  #transact(units: readonly Unit[]): Promise<readonly Outcome[]> {
    return this.#charged().atomically(
      async (tx) => {
        this.#memory.set(0)
        const view = await this.#load(units, tx)
        const outcomes = await this.#apply(units, view)
        for (const step of view.steps()) tx.finishKey(step)
        return outcomes
      },
      { ...this.#options(), lifetimes: true },
    )
  }

  async #apply(units: readonly Unit[], view: View): Promise<Outcome[]> {
    const outcomes: Outcome[] = []
    for (const { calls, watched } of units) {
      if (watched && watched.size > 0 && (await this.#hasChanged(watched, view))) {
        outcomes.push(noList)
        continue
      }
      const replies: Reply[] = []
      for (const call of calls) {
        const { command, args } = call
        replies.push(
          command === undefined
            ? await call.run(view)
            : replyOf(() => command.run(args, view), this.#context.logger),
        )
        view.checkSize()
      }
      outcomes.push(replies)
    }
    return outcomes
  }

  async #hasChanged(watched: Watched, view: View): Promise<boolean> {
    const keys = [...watched.values()]
    if (keys.some(({ key, version }) => view.versionOf(key) !== version)) return true
    const checks = new Set(keys.flatMap(({ wasWritten }) => wasWritten ?? []))
    return (await Promise.all([...checks].map((check) => check(this.#options())))).includes(true)
  }

  async #load(units: readonly Unit[], tx?: KvTransaction): Promise<View> {
    const [read, timed]: [Buffer[], Buffer[]] = [[], []]
    for (const { calls, watched } of units) {
      if (watched) for (const { key } of watched.values()) read.push(key)
      for (const { command, args, keys } of calls) {
        if (command?.isBlind?.(args) !== true) for (const key of keys) read.push(key)
        if (command?.readsExpiry?.(args) === true) timed.push(keys[0] as Buffer)
      }
    }
    const view = this.#view(tx)
    await view.load(read, timed)
    return view
  }

  #view(tx?: KvTransaction): View {
    const { kv, clock, consistency } = this.#context
    const source: Source = {
      options: () => this.#options(),
      charge: (bytes) => chargeResponse(this.#memory, bytes),
      get: async (keys) => {
        if (tx !== undefined) return Promise.all(keys.map((key) => tx.getEntry(key)))
        const { timeoutMs, signal } = this.#options()
        const options = { timeoutMs, signal, consistency, lifetimes: true }
        return keys.length === 1
          ? [await this.#charged().get(keys[0] as Buffer, options)]
          : this.#charged().getMany(keys, options)
      },
      scan: (prefix) => (tx ?? kv).scan({ prefix }),
      expiryOf: async (key, version) => {
        try {
          return await kv.storedExpiry(key, version, this.#options())
        } catch (error) {
          if (isQuorateError(error, 'NOT_SUPPORTED') || isQuorateError(error, 'UNAUTHORIZED'))
            return undefined
          throw error
        }
      },
    }
    return new View(Math.floor(clock.wallNow()), source)
  }

  #options(): CallOptions {
    const timeoutMs = Math.ceil(this.#deadline - this.#context.clock.now())
    if (timeoutMs > 0) return { timeoutMs, signal: this.#units[0]?.signal }
    throw new QuorateError('TIMEOUT', 'timed out waiting for earlier commands')
  }
}
