// The typed calls of a custom store, over any way of reaching its shards.
import { QuorateError, activeCalls, flatKey, rejectUnknownOptions } from '@quorate/core'
import type {
  AbortOptions,
  CallOptions,
  Clock,
  Key,
  KeyPart,
  Random,
  ShardId,
  Unsubscribe,
} from '@quorate/core'
import type { Calls } from '@quorate/runtime'
import { SessionClient, invocationOf, requestBatcher } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../api/sets.ts'
import { parsedValueOf, watchResults } from './queries/watch-results.ts'
import type { Subscriber } from './queries/watch-results.ts'
import type { StoreSpec } from './spec.ts'
import { TAGS, tagged } from './tags.ts'

/** How long `close` waits for calls in flight. */
const DRAIN_MS = 1_000

/**
 * Queries that run on every shard, and resolve with the results in the order of the shards.
 *
 * @typeParam Queries - the queries of the store, by name
 */
export type AllShards<Queries> = {
  readonly [Name in keyof Queries]: Queries[Name] extends (
    state: never,
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => Promise<Result[]>
    : never
}

/**
 * Queries that yield their current result, and then each changed result.
 *
 * @typeParam Queries - the queries as a client calls them, by name
 */
export type WatchedQueries<Queries> = {
  readonly [Name in keyof Queries]: Queries[Name] extends (
    ...args: infer Args
  ) => Promise<infer Result>
    ? (...args: Args) => AsyncIterableIterator<Result>
    : never
}

/**
 * Subscribes to queries.
 *
 * A subscription may skip results, but never goes back in time. It ends with its loop, its `signal`
 * or the client, and throws what its query throws. `timeoutMs` limits the wait for the first
 * result.
 *
 * @typeParam Queries - the queries of the store, by name
 */
export interface StoreWatches<Queries> {
  /** The queries of the shard that holds `key`. */
  key(key: Key | readonly KeyPart[], options?: CallOptions): WatchedQueries<Calls<Queries>>
  /** The queries of a shard, by its number. */
  shard(shard: ShardId, options?: CallOptions): WatchedQueries<Calls<Queries>>
  /** The queries of all shards. Each result is an array with the latest value of each shard. */
  all(options?: CallOptions): WatchedQueries<AllShards<Queries>>
}

/**
 * Calls a custom store.
 *
 * Commands take effect exactly once, and queries are linearizable within a shard. A call rejects
 * with what its function throws, or with `OUTCOME_UNKNOWN` if a command may have taken effect.
 *
 * @typeParam Commands - the commands of the store, by name
 * @typeParam Queries - the queries of the store, by name
 */
export interface StoreClient<Commands, Queries> {
  /** The number of shards. */
  readonly shards: number
  /**
   * Returns the commands and queries of the shard that holds `key`.
   *
   * @example
   * ```ts
   * import type { StoreClient } from '@quorate/cluster'
   *
   * type Commands = { release(state: object, seat: string): void }
   * declare const seats: StoreClient<Commands, unknown>
   *
   * await seats.key('12A', { timeoutMs: 2000 }).release('12A')
   * ```
   */
  key(key: Key | readonly KeyPart[], options?: CallOptions): Calls<Commands & Queries>
  /** Returns the commands and queries of a shard, selected by number. */
  shard(shard: ShardId, options?: CallOptions): Calls<Commands & Queries>
  /**
   * Returns queries that run on every shard.
   *
   * Each shard is read at its own moment, so the results are not one snapshot.
   *
   * @example
   * ```ts
   * import type { StoreClient } from '@quorate/cluster'
   *
   * declare const seats: StoreClient<unknown, { count(state: object): number }>
   *
   * const counts = await seats.all().count()
   * const total = counts.reduce((sum, count) => sum + count)
   * ```
   */
  all(options?: CallOptions): AllShards<Queries>
  /**
   * Subscriptions to the results of queries.
   *
   * @example
   * ```ts
   * import type { StoreClient } from '@quorate/cluster'
   *
   * declare const seats: StoreClient<unknown, { count(state: object): number }>
   *
   * for await (const count of seats.watch.shard(0).count()) console.log(count)
   * ```
   */
  readonly watch: StoreWatches<Queries>
}

/** What a client needs of a definition. Of the functions, only the names count. */
export interface ClientSpec extends Pick<StoreSpec, 'partitioner'> {
  readonly program: Readonly<Record<'initial' | 'commands' | 'queries', object>> & {
    readonly hasContext: boolean
  }
}

/** How a client reaches the shards of one store. */
export interface ShardChannel {
  readonly clock: Clock
  readonly random: Random
  readonly commandBytesMax: number
  /** Whether calls ask for the stack of an unexpected error. Gateways drop that request. */
  readonly wantsStack?: boolean
  /** Sends a tagged request to the leader of a shard. */
  send(shard: ShardId, request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array>
  subscribe(shard: ShardId, query: string, subscriber: Subscriber): Unsubscribe
}

type UntypedCalls = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>
type UntypedQueries = Record<string, (state: never, ...args: unknown[]) => unknown>

const taggedQueries = new WeakMap<Uint8Array, Uint8Array>()

/** Returns the same bytes for each attempt of a call, by which a remote client recognises a retry. */
function taggedQuery(query: Uint8Array): Uint8Array {
  const request = taggedQueries.get(query) ?? tagged(TAGS.query, query)
  taggedQueries.set(query, request)
  return request
}

/** A {@link StoreClient} without types. */
export class ShardCalls {
  readonly shards: number
  readonly watch: StoreWatches<UntypedQueries> = {
    key: (key, options) => this.watch.shard(this.#spec.partitioner.shardOf(flatKey(key)), options),
    shard: (shard, options) => this.#watchesOf([this.#checked(shard)], false, options),
    all: (options) =>
      this.#watchesOf(
        Array.from({ length: this.shards }, (_, shard) => shard),
        true,
        options,
      ),
  }
  readonly #closing = new AbortController()
  readonly #spec: ClientSpec
  readonly #channel: ShardChannel
  readonly #sessions = new Map<ShardId, SessionClient>()
  /** The calls without options. */
  readonly #defaults: UntypedCalls[] = []
  readonly #active = activeCalls(this)
  #draining: Promise<void> | undefined

  constructor(spec: ClientSpec, channel: ShardChannel) {
    this.shards = spec.partitioner.shards
    this.#spec = spec
    this.#channel = channel
  }

  key(key: Key | readonly KeyPart[], options?: CallOptions): UntypedCalls {
    return this.shard(this.#spec.partitioner.shardOf(flatKey(key)), options)
  }

  shard(shard: ShardId, options?: CallOptions): UntypedCalls {
    this.#checked(shard)
    if (options === undefined) return (this.#defaults[shard] ??= this.#callsOf(shard, {}))
    return this.#callsOf(shard, options)
  }

  all(options: CallOptions = {}): UntypedCalls {
    return this.#bound(this.#spec.program.queries, options, (name, args) =>
      Promise.all(
        Array.from({ length: this.shards }, (_, shard) =>
          this.#sessionOf(shard).query(name, args, options),
        ),
      ),
    )
  }

  /** Ends the subscriptions, refuses new calls, and waits for those in flight. */
  protected drain(options?: AbortOptions): Promise<void> {
    this.#closing.abort()
    return (this.#draining ??= this.#active.drain(this.#channel.clock, DRAIN_MS, options))
  }

  #checked(shard: ShardId): ShardId {
    if (!Number.isInteger(shard) || shard < 0 || shard >= this.shards) {
      const message = `the shard must be from 0 to ${this.shards - 1}, got ${String(shard)}`
      throw new QuorateError('INVALID_ARGUMENT', message)
    }
    return shard
  }

  #watchesOf<Watches>(
    shards: readonly ShardId[],
    isAll: boolean,
    options: CallOptions = {},
  ): Watches {
    rejectUnknownOptions(options, ['timeoutMs', 'signal'], 'a subscription')
    const read = (responses: readonly string[]): unknown =>
      isAll ? responses.map(parsedValueOf) : parsedValueOf(responses[0] as string)
    const watched = { clock: this.#channel.clock, shards, read, closed: this.#closing.signal }
    const watch = (name: string, ...args: unknown[]): AsyncIterableIterator<unknown> => {
      this.#active.check()
      const query = `{${invocationOf(name, args)}}`
      const subscribe = (shard: ShardId, subscriber: Subscriber): Unsubscribe =>
        this.#channel.subscribe(shard, query, subscriber)
      return watchResults({ ...watched, subscribe }, options)
    }
    const names = Object.keys(this.#spec.program.queries)
    return Object.fromEntries(names.map((name) => [name, watch.bind(undefined, name)])) as Watches
  }

  #callsOf(shard: ShardId, options: CallOptions): UntypedCalls {
    const { commands, queries } = this.#spec.program
    const session = this.#sessionOf(shard)
    return {
      ...this.#bound(commands, options, (name, args) => session.call(name, args, options)),
      ...this.#bound(queries, options, (name, args) => session.query(name, args, options)),
    }
  }

  #sessionOf(shard: ShardId): SessionClient {
    const { clock, random, commandBytesMax, wantsStack, send } = this.#channel
    // A leader of release 0.2.0 refuses `commands`. It would log a `command` for replay.
    const { initial, hasContext } = this.#spec.program
    const session =
      this.#sessions.get(shard) ??
      new SessionClient({
        clock,
        random: random.fork(`${shard}`),
        initial: hasContext ? {} : initial,
        wantsStack,
        send: requestBatcher(
          (requests, count, options) =>
            send(shard, tagged(count > 1 || hasContext ? TAGS.commands : TAGS.command, requests), {
              ...options,
              once: true,
            }),
          commandBytesMax,
        ),
        query: (query, options) => send(shard, taggedQuery(query), options),
      })
    this.#sessions.set(shard, session)
    return session
  }

  #bound(
    functions: object,
    options: CallOptions,
    call: (name: string, args: unknown[]) => Promise<unknown>,
  ): UntypedCalls {
    rejectUnknownOptions(options, ['timeoutMs', 'signal'], 'a call')
    return Object.fromEntries(
      Object.keys(functions).map((name) => [
        name,
        async (...args: unknown[]) => this.#active.run(() => call(name, args)),
      ]),
    )
  }
}
