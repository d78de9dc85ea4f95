// Restricts the connection of an end user. Unlike other clients, an end user may send only some
// kinds of requests, is subject to per-user limits, and sees no details about the cluster in
// responses.
import { QuorateError } from '@quorate/core'
import type { Clock, ErrorCode, ShardId, Unsubscribe } from '@quorate/core'
import { MOVED, isBugResponse, isErrorResponse } from '@quorate/runtime/internal'
import type { Response } from '@quorate/runtime/internal'
import type { ReplyError } from '../../protocol/reply.ts'
import { decodeStreamFrame } from '../../streams/stream-frame.ts'
import type { EachRange } from '../keys/key-range.ts'
import type { StoreGateway } from '../remote/gateway.ts'
import { MESSAGE_BYTES, checkSize } from '../remote/protocol.ts'
import type { StoreRequest, StoreWelcome } from '../remote/protocol.ts'
import type { SessionPolicy } from '../remote/session-policy.ts'
import { checkedEach } from '../remote/untrusted.ts'
import type { Account } from './accounts.ts'
import type { IndexPages, PageRequest } from './index-pages.ts'

/** The request kinds that end users may send. A new kind is refused until it is listed here. */
const KINDS: readonly StoreRequest['kind'][] = [
  'hosts',
  'locate',
  'commands',
  'query',
  'ordered',
  'stream',
  'reshards',
]
/**
 * The error codes whose messages end users may see. The messages of other errors can contain host
 * names, addresses and file paths.
 */
const CALLER_ERRORS: readonly ErrorCode[] = [
  'INVALID_ARGUMENT',
  'LIMIT_EXCEEDED',
  'MALFORMED',
  'UNAUTHORIZED',
  'WIRE_VERSION_MISMATCH',
]
const HIDDEN = 'the store cannot serve this request now'
/**
 * How long a connection must have been open before `onStall` may close it. This limits how often a
 * client reconnects when it uses a shard that no host can reach.
 */
const CONNECTION_MIN_MS = 3_000
const NEWLINE = 0x0a

interface PolicyContext {
  readonly clock: Clock
  readonly user: string
  readonly account: Account
  readonly indexPages: IndexPages
  readonly callBytesMax: number
  readonly bytesPerShardMax: number
  /** Closes the connection after the responses to its calls in flight have been sent. */
  drain(reason: string): void
}

export class EndUserPolicy implements SessionPolicy {
  readonly bytesMax: number | undefined
  readonly #context: PolicyContext
  readonly #openedMs: number

  constructor(context: PolicyContext) {
    this.bytesMax = context.bytesPerShardMax < Infinity ? context.bytesPerShardMax : undefined
    this.#context = context
    this.#openedMs = context.clock.now()
  }

  admit({ kind, payload }: StoreRequest, gateway: StoreGateway | undefined): void {
    const { account, callBytesMax } = this.#context
    if (kind === 'hello') return
    // A `receive` request polls for subscription results, and is exempt from the rate limit. Such
    // requests cannot flood the host, because each stream has only one of them in flight. Counting
    // them toward the limit would delay the subscription results of a user who sends many commands.
    if (kind === 'stream' && decodeStreamFrame(payload).type === 'receive') return
    account.admit()
    if (!KINDS.includes(kind)) {
      const remedy =
        kind === 'each' ? 'pass an index that allowIndex allows' : 'use the client port'
      const message = `an end-user port serves only calls, subscriptions and indexes, not "${kind}": ${remedy}`
      throw new QuorateError('UNAUTHORIZED', message, { details: { reason: 'end-user-port' } })
    }
    checkSize(payload.length, callBytesMax + (kind === 'stream' ? 2 * MESSAGE_BYTES : 0))
    if (kind === 'commands')
      account.charge(payload.reduce((lines, byte) => lines + Number(byte === NEWLINE), 0))
    // Charge the shards now. Otherwise a burst of pages would be admitted at one call each.
    if (kind === 'ordered' && gateway !== undefined)
      account.charge(gateway.shardsRead(checkedEach(payload, true)[0]) - 1)
  }

  each(
    gateway: StoreGateway,
    range: EachRange,
    query: string,
    options: PageRequest['options'],
  ): Promise<string> {
    const { indexPages, user, account } = this.#context
    return indexPages.page({ user, account, gateway, range, query, options })
  }

  openSession(store: string, shard: ShardId): void {
    this.#context.account.openSession(`${store}/${shard}`)
  }

  subscribe(query: string): Unsubscribe {
    const { account, callBytesMax } = this.#context
    account.charge(1)
    checkSize(query.length, callBytesMax)
    return account.subscribe()
  }

  /**
   * Called when a call or subscription has been unable to reach its shard from this host. This
   * method closes the connection, because a client behind a load balancer can try another host only
   * by reconnecting.
   */
  onStall(): void {
    const { clock, drain } = this.#context
    if (clock.now() - this.#openedMs >= CONNECTION_MIN_MS) drain('try another host')
  }

  welcome(welcome: StoreWelcome): StoreWelcome {
    const commandBytesMax = Math.min(welcome.commandBytesMax, this.#context.callBytesMax)
    return { ...welcome, host: '', commandBytesMax }
  }

  error({ code, message, retryable, reason }: ReplyError): ReplyError {
    // A retryable error is either about a per-user limit or about an overloaded cluster, such as a
    // full queue. In the second case the message describes the cluster, so hide it.
    const isOverload = retryable && reason !== 'user-limit'
    const shown =
      CALLER_ERRORS.includes(code) && !isOverload ? { message, reason } : { message: HIDDEN }
    return { code, ...shown, retryable, leader: undefined, epoch: 0 }
  }

  /**
   * Returns the response of a command or query in the form that an end user may see. A successful
   * result is returned unchanged, and so is an error of the application. A bug, such as any
   * `TypeError`, or a failure of the cluster gets a generic message, but keeps its name and code.
   */
  response(response: string): string {
    if (!isErrorResponse(response) || response === MOVED) return response
    const { error } = JSON.parse(response) as Response & Pick<Required<Response>, 'error'>
    const { name, code, details } = error
    const withMessage = (message: string): string =>
      JSON.stringify({ error: { name, message, code } })
    if (details !== undefined) return response
    if (isBugResponse(response)) return withMessage("the function has failed; see the host's log")
    const isForCaller = code === 'CONFLICT' || CALLER_ERRORS.includes(code as ErrorCode)
    return name !== 'QuorateError' || isForCaller ? response : withMessage(HIDDEN)
  }
}
