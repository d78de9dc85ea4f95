// The operations of a store send requests to shards. For a store on another database there is one shard,
// and the requests go to its engine.
import { DEFAULT_TIMEOUT_MS } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { checkTimeout } from '@quorate/core/internal'
import type { Consistency, ReadOptions } from '../kv.ts'
import type { Comparison, Op, TransactionBody } from '../machine/command.ts'
import type { KvAnswer, KvQuery } from '../machine/query.ts'
import { encodeWatchPage } from '../protocol/watch-page.ts'
import { checkStaleness } from '../routing/router.ts'
import type { DoneResult, Router } from '../routing/router.ts'
import { routeTable } from '../routing/routes.ts'
import type { RouteTable } from '../routing/routes.ts'
import type { WatchFilter } from '../protocol/wire.ts'
import type { KvEngine } from './engine.ts'
import { Feeds } from './feeds.ts'
import { comparesIntegers, renewsLease } from '../machine/command.ts'

/** What a router to an engine is made of. */
export interface EngineRouterContext {
  readonly engine: KvEngine
  readonly clock: Clock
  /** Names the engine in messages. */
  readonly name: string
  /** Most concurrent calls. */
  readonly callsMax: number
}

/** What a router shares with those for single reads. */
interface Shared extends EngineRouterContext {
  readonly feeds: Feeds
  /** How many calls are under way. */
  calls: number
  readonly closing: AbortController
}

/** A router with one shard, which is an engine. */
export class EngineRouter implements Router {
  readonly ranged = false
  readonly routes: RouteTable = routeTable({
    version: 1,
    shards: [{ epoch: 1, leader: undefined, members: [] }],
    addresses: new Map(),
  })
  readonly clock: Clock
  readonly #shared: Shared
  /** Whether all queries see the revision of the first one. */
  readonly #isSteady: boolean
  #revision: number | undefined

  constructor(context: EngineRouterContext | Shared, isSteady: boolean = false) {
    const { engine, clock } = context
    this.clock = clock
    this.#shared =
      'feeds' in context
        ? context
        : { ...context, feeds: new Feeds(engine, clock), calls: 0, closing: new AbortController() }
    this.#isSteady = isSteady
  }

  get closed(): AbortSignal {
    return this.#shared.closing.signal
  }

  get calls(): number {
    return this.#shared.calls
  }

  shardOf(): ShardId {
    return 0
  }

  relearn(): Promise<void> {
    return Promise.resolve()
  }

  transact(
    _shard: ShardId,
    body: TransactionBody,
    options: CallOptions,
    what: string,
  ): Promise<DoneResult> {
    return this.#run(options, async () => {
      const { timeoutMs, signal } = options
      this.#checkConditions(body)
      const result = await this.#shared.engine.transact(withOwnValues(body), {
        timeoutMs,
        signal,
        what,
      })
      return { ok: true, ...result }
    })
  }

  #checkConditions(body: TransactionBody): void {
    const { ranges = [], comparisons } = body
    const { name, engine } = this.#shared
    if (renewsLease(body)) {
      throw new QuorateError('NOT_SUPPORTED', `${name} cannot renew a key and keep its version`)
    }
    if (ranges.length > 0 && engine.supports?.ranges !== true) {
      throw new QuorateError(
        'NOT_SUPPORTED',
        `${name} cannot validate a scan in a transaction that writes; read single keys`,
      )
    }
    if (comparisons.some(comparesIntegers) && engine.supports?.integers !== true) {
      throw new QuorateError(
        'NOT_SUPPORTED',
        `${name} has no integer conditions; compare the value in atomically`,
      )
    }
  }

  steady(): Router {
    return new EngineRouter(this.#shared, true)
  }

  query<Type extends KvQuery['type']>(
    _shard: ShardId,
    query: KvQuery & { readonly type: Type },
    options: ReadOptions,
    what: string,
  ): Promise<KvAnswer & { readonly type: Type }> {
    return this.#run(options, async () => {
      const answer = await this.#answer(query, options, what)
      if (this.#isSteady) this.#revision = answer.revision
      return answer as KvAnswer & { readonly type: Type }
    })
  }

  async #answer(query: KvQuery, options: ReadOptions, what: string): Promise<KvAnswer> {
    const { engine } = this.#shared
    const { timeoutMs, signal, consistency } = options
    const local = isLocal(consistency)
    const read = { timeoutMs, signal, what, local, revision: this.#revision }
    switch (query.type) {
      case 'get':
      case 'lasting-get': {
        const lifetimes = query.type === 'lasting-get'
        return { type: query.type, ...(await engine.get(query.keys, { ...read, lifetimes })) }
      }
      case 'range':
      case 'lasting': {
        const lifetimes = query.type === 'lasting'
        return { type: query.type, ...(await engine.range(query, { ...read, lifetimes })) }
      }
      default:
        throw this.#missing(`the question ${query.type}`)
    }
  }

  watch(
    _shard: ShardId,
    after: number | undefined,
    prefix: Uint8Array,
    options: CallOptions & WatchFilter,
  ): Promise<Uint8Array> {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, exact = false, before = false } = options
    return this.#run(options, async () => {
      const { signal = new AbortController().signal } = options
      if (after !== undefined) {
        if (options.checkOnly === true) return encodeWatchPage(after, [])
        return this.#shared.feeds.poll({ after, prefix, exact, before, signal }, timeoutMs / 2)
      }
      const call = { timeoutMs, signal, what: 'beginning a watch' }
      return encodeWatchPage(await this.#shared.engine.revision(prefix, call), [])
    })
  }

  propose(): Promise<never> {
    return Promise.reject(this.#missing('a move of keys'))
  }

  admin(): Promise<never> {
    return Promise.reject(this.#missing('an administrative request'))
  }

  close(): void {
    this.#shared.closing.abort()
    this.#shared.feeds.close()
  }

  async #run<T>(options: CallOptions, call: () => Promise<T>): Promise<T> {
    checkTimeout(options.timeoutMs)
    const shared = this.#shared
    const { callsMax } = shared
    if (this.closed.aborted) throw new QuorateError('CLOSED', 'the store is closed')
    if (shared.calls >= callsMax) {
      const message = `more than ${callsMax} calls are in flight`
      throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
    }
    shared.calls++
    try {
      return await call()
    } finally {
      shared.calls--
    }
  }

  #missing(what: string): QuorateError {
    const { name } = this.#shared
    return new QuorateError('NOT_SUPPORTED', `${name} has no shards: ${what} is not possible there`)
  }
}

/** Whether any replica will do: an engine cannot say how far behind one is, nor what it has of one's own. */
function isLocal(consistency: Consistency = 'linearizable'): boolean {
  if (typeof consistency === 'object') checkStaleness(consistency)
  else if (!['linearizable', 'lease', 'follower', 'session', 'local'].includes(consistency)) {
    throw new TypeError(`unknown consistency: ${String(consistency)}`)
  }
  return consistency === 'local'
}

/** An engine may keep or transfer a value, so it must not get the pooled bytes of the process. */
function withOwnValues(body: TransactionBody): TransactionBody {
  const { comparisons, success, failure } = body
  return {
    ...body,
    comparisons: comparisons.map(withOwnValue),
    success: success.map(withOwnValue),
    failure: failure.map(withOwnValue),
  }
}

function withOwnValue<Item extends Op | Comparison>(item: Item): Item {
  return 'value' in item ? { ...item, value: new Uint8Array(item.value) } : item
}
