// Passes the calls of remote users from this host to the shards of one store, and holds the host's subscriptions.
import { QuorateError, decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, MaybePromise, ShardId, Unsubscribe } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import {
  AGAIN,
  invocationOf,
  linesOf,
  queryCalls,
  refuseInternal,
  unlessPostponed,
  withReplayNotice,
} from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../../api/sets.ts'
import { fingerprint } from '../../routing/fingerprint.ts'
import { protocolOf } from '../form-protocol.ts'
import { QueryQueue } from '../queries/query-queue.ts'
import { ShardSubscriptions } from '../queries/shard-subscriptions.ts'
import type { SubscriptionMemory } from '../queries/subscription-memory.ts'
import { valueJsonOf, watchResults } from '../queries/watch-results.ts'
import type { Subscriber, Watched } from '../queries/watch-results.ts'
import type { RecordAdmin } from '../records/protocol.ts'
import type { StoreSpec } from '../spec.ts'
import { ShardCalls } from '../store-client.ts'
import type { ShardChannel } from '../store-client.ts'
import { TAGS, tagged } from '../tags.ts'
import type { TimerAdmin } from '../timers/protocol.ts'
import { checkSize } from './protocol.ts'
import type { StoreDescription } from './protocol.ts'
import { checkedCommands, checkedKeyRange, checkedQuery, targetOfQuery } from './untrusted.ts'
import type { Target } from './untrusted.ts'

/** Most users whose sessions this host keeps. */
const CLIENTS_MAX = 256
/** The part of a caller's timeout that a request waits during a replay, so that the reason arrives in time. */
const REPLAY_WAIT_RATIO = 0.8

type User = string | undefined

interface CommandGuards {
  /** Throws or rejects to refuse one request of a message. */
  readonly permit?: (target: Target) => MaybePromise<void>
  readonly isEndUser?: true | undefined
  /** The most bytes that the end user may store in the shard. */
  readonly bytesMax?: number | undefined
}

interface Readers {
  readonly queue: QueryQueue
  readonly subscriptions: ShardSubscriptions
}

/** It validates requests, and leaves permissions and the call budget to its callers. */
export class StoreGateway {
  readonly spec: StoreSpec
  readonly description: StoreDescription
  readonly hashing: number
  readonly timers: TimerAdmin
  readonly records: RecordAdmin
  readonly #channel: ShardChannel
  readonly #memory: SubscriptionMemory
  readonly #readers = new Map<ShardId, Readers>()
  /** Least recently used first. */
  readonly #clients = new Map<User, ShardCalls>()
  #closeReason: QuorateError | undefined

  constructor(
    spec: StoreSpec,
    channel: ShardChannel,
    memory: SubscriptionMemory,
    { timers, records }: Pick<StoreGateway, 'timers' | 'records'>,
  ) {
    const { name, partitioner, program } = spec
    this.spec = spec
    this.description = {
      name,
      version: program.version,
      shards: partitioner.shards,
      commands: Object.keys(program.commands).filter((one) => !program.internal.includes(one)),
      queries: Object.keys(program.queries).filter((one) => !program.internal.includes(one)),
      ...protocolOf(spec).mark,
    }
    this.hashing = fingerprint(partitioner)
    this.timers = timers
    this.records = records
    this.#channel = channel
    this.#memory = memory
  }

  /** Sends a message of `requestBatcher` once. The client resends a request that is left out, alone, and then gets its error. */
  async commands(
    user: User,
    shard: ShardId,
    message: Uint8Array,
    options: CallOptions,
    { permit, isEndUser, bytesMax }: CommandGuards = {},
  ): Promise<Uint8Array> {
    this.#check(shard, message.length)
    const permits: Promise<void>[] = []
    const inspect = (target: Target, at: number, hasIdempotencyKey: boolean): void => {
      if (hasIdempotencyKey) this.#channel.checkIdempotency?.()
      // The executing host checks too. During a deployment, either one may have the older definition.
      if (target.name !== undefined) refuseInternal(this.spec.program, target.name)
      const permitted = permit?.(target)
      if (permitted === undefined) return
      const leaveOut = (error: unknown): void => {
        if (requests.length === 1) throw error
        requests[at] = undefined
      }
      permits.push(Promise.resolve(permitted).catch(leaveOut))
    }
    const isLimited = bytesMax !== undefined && this.#channel.countsUserBytes?.() === true
    const marks = isEndUser && { isEndUser, bytesMax: isLimited ? bytesMax : undefined }
    const requests = checkedCommands(message, user, inspect, marks)
    if (permits.length > 0) await Promise.all(permits)
    const valid = requests.filter((request) => request !== undefined)
    const bytes = encodeUtf8(valid.join('\n'))
    // The user's name can take a full message over the limit.
    if (valid.length === 0 || (requests.length > 1 && bytes.length > this.#channel.commandBytesMax))
      return encodeUtf8(requests.map(() => AGAIN.notRun).join('\n'))
    const sent = this.#explainingReplay(shard, options, (timeoutMs) =>
      this.#channel.send(shard, tagged(TAGS.commands, bytes), {
        ...options,
        timeoutMs,
        once: true,
      }),
    )
    if (valid.length === requests.length) return sent
    const responses = [...linesOf(await sent)]
    const lines = requests.map((request) =>
      request === undefined ? AGAIN.notRun : (responses.shift() ?? AGAIN.unknown),
    )
    return encodeUtf8(lines.join('\n'))
  }

  async query(
    user: User,
    shard: ShardId,
    query: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    const checked = this.#checkedQuery(user, shard, decodeUtf8(query))
    const response = await this.#explainingReplay(shard, options, (timeoutMs) =>
      this.#readersOf(shard).queue.run(user ?? '', checked, timeoutMs),
    )
    return encodeUtf8(unlessPostponed(response))
  }

  /** Responds with a page of keys. */
  async keys(
    user: User,
    shard: ShardId,
    range: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    this.#check(shard, range.length)
    const page = await this.clientOf(user).keys({ ...checkedKeyRange(range), ...options })
    return encodeUtf8(JSON.stringify(page))
  }

  /** What a remote query calls. Throws if the query is invalid. */
  targetOf(query: string): Target {
    checkSize(query.length, this.#channel.commandBytesMax)
    return targetOfQuery(query)
  }

  subscribe(user: User, shard: ShardId, query: string, subscriber: Subscriber): Unsubscribe {
    const checked = this.#checkedQuery(user, shard, query)
    return this.#readersOf(shard).subscriptions.subscribe(checked, user, subscriber)
  }

  /** Subscribes for a caller in this process. Its responses can have a stack, so it shares no run with remote callers. */
  subscribeEmbedded(shard: ShardId, query: string, subscriber: Subscriber): Unsubscribe {
    const checked = `${this.#checkedQuery(undefined, shard, query, true).slice(0, -1)},"isFromHost":true}`
    return this.#readersOf(shard).subscriptions.subscribe(checked, undefined, subscriber)
  }

  /** Yields the JSON of each shard's result. Subscribers share these strings, whereas each would need its own parsed value. */
  watchJson(
    user: User,
    shards: readonly ShardId[],
    { name, key, args }: Target & { readonly name: string; readonly args: readonly unknown[] },
    { onOutdated, ...options }: CallOptions & Pick<Watched<unknown>, 'onOutdated'>,
  ): AsyncIterable<readonly (string | undefined)[]> {
    const query = `{${invocationOf(name, args, protocolOf(this.spec).queryKey(key))}}`
    return watchResults(
      {
        clock: this.#channel.clock,
        shards,
        onOutdated,
        replayNotice: this.#channel.replayNotice,
        read: (responses) => responses.map(valueJsonOf),
        subscribe: (shard, subscriber) => this.subscribe(user, shard, query, subscriber),
      },
      options,
    )
  }

  /** A client for callers without sessions, such as HTTP requests. The calls of a user share one session per shard. */
  clientOf(user: User): ShardCalls {
    const { random } = this.#channel
    const client =
      this.#clients.get(user) ??
      new ShardCalls(this.spec, {
        ...this.#channel,
        random: random.fork(`user/${random.uint32()}`),
        send: (shard, request, options) =>
          request[0] === TAGS.query
            ? this.query(user, shard, request.subarray(1), options)
            : this.commands(user, shard, request.subarray(1), options),
        subscribe: (...given) => this.subscribe(user, ...given),
      })
    this.#clients.delete(user)
    this.#clients.set(user, client)
    if (this.#clients.size > CLIENTS_MAX) this.#clients.delete(this.#clients.keys().next().value)
    return client
  }

  close(): void {
    this.#closeReason = new QuorateError('CLOSED', 'the store is closed on this host')
    for (const { subscriptions } of this.#readers.values()) subscriptions.close(this.#closeReason)
  }

  /** A remote caller cannot tell a replay from a lost quorum, unless this host times out first and says so. */
  #explainingReplay<T>(
    shard: ShardId,
    { timeoutMs }: CallOptions,
    send: (timeoutMs: number | undefined) => Promise<T>,
  ): Promise<T> {
    const notice = this.#channel.replayNotice?.(shard)
    if (notice === undefined || timeoutMs === undefined) return send(timeoutMs)
    return send(Math.ceil(REPLAY_WAIT_RATIO * timeoutMs)).catch((cause: unknown) => {
      if (!isQuorateError(cause) || !['TIMEOUT', 'OUTCOME_UNKNOWN'].includes(cause.code))
        throw cause
      const { code, message, retryable } = cause
      throw new QuorateError(code, withReplayNotice(message, notice), { cause, retryable })
    })
  }

  #check(shard: ShardId, bytes: number): void {
    if (this.#closeReason !== undefined) throw this.#closeReason
    checkInteger('the shard', shard, 0, this.description.shards - 1, 'INVALID_ARGUMENT')
    checkSize(bytes, this.#channel.commandBytesMax)
  }

  /** Numbers such as 1e20 grow when they are encoded again. */
  #checkedQuery(user: User, shard: ShardId, query: string, isFromHost = false): string {
    this.#check(shard, query.length)
    const checked = checkedQuery(query, user, ({ name = '' }) => {
      if (!isFromHost) refuseInternal(this.spec.program, name)
    })
    this.#check(shard, encodeUtf8(checked).length)
    return checked
  }

  #readersOf(shard: ShardId): Readers {
    const known = this.#readers.get(shard)
    if (known !== undefined) return known
    const { clock, random } = this.#channel
    const send = (request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array> =>
      this.#channel.send(shard, request, options)
    const queue = new QueryQueue(clock, send)
    const [newCall, memory] = [queryCalls(clock, random.fork(`watch/${shard}`)), this.#memory]
    const subscriptions = new ShardSubscriptions({ clock, queue, send, memory, newCall })
    this.#readers.set(shard, { queue, subscriptions })
    return { queue, subscriptions }
  }
}

/** @throws QuorateError `INVALID_OPTIONS` unless `store` is a result of `hostStore` */
export function gatewayOf(store: unknown): StoreGateway {
  const gateway = (store as { readonly gateway?: StoreGateway } | null | undefined)?.gateway
  if (gateway?.spec.program.hasContext === true) return gateway
  throw new QuorateError('INVALID_OPTIONS', 'a served store must be a result of hostStore')
}
