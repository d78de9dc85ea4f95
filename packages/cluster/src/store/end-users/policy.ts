// The restrictions of an end user's connection, compared with the client port: fewer kinds of requests, per-user limits, and
// responses that reveal nothing about the cluster.
import { QuorateError } from '@quorate/core'
import type { Clock, ErrorCode, ShardId, Unsubscribe } from '@quorate/core'
import { MOVED, isBugResponse, isErrorResponse } from '@quorate/runtime/internal'
import type { Response } from '@quorate/runtime/internal'
import type { ReplyError } from '../../protocol/reply.ts'
import { decodeStreamFrame } from '../../streams/stream-frame.ts'
import { MESSAGE_BYTES, checkSize } from '../remote/protocol.ts'
import type { StoreRequest, StoreWelcome } from '../remote/protocol.ts'
import type { SessionPolicy } from '../remote/session-policy.ts'
import { USER_LIMIT } from './accounts.ts'
import type { Account } from './accounts.ts'
import { isUnintended } from './unintended-errors.ts'

/** The request kinds that end users may send. A new kind is refused until it is listed here. */
const KINDS: readonly StoreRequest['kind'][] = [
  'hosts',
  'locate',
  'commands',
  'query',
  'stream',
  'reshards',
]
/** The errors whose messages end users may see. Other messages can name hosts, addresses and files. */
const CALLER_ERRORS: readonly ErrorCode[] = [
  'INVALID_ARGUMENT',
  'LIMIT_EXCEEDED',
  'MALFORMED',
  'UNAUTHORIZED',
  'WIRE_VERSION_MISMATCH',
]
const HIDDEN = 'the store cannot serve this request now'
/** The minimum age of a connection that is closed for a stall. It limits how often a client reconnects while all hosts fail. */
const CONNECTION_MIN_MS = 3_000
const NEWLINE = 0x0a

interface PolicyContext {
  readonly clock: Clock
  readonly account: Account
  readonly callBytesMax: number
  readonly bytesPerShardMax: number
  readonly strictErrors: boolean
  /** Ends the connection once its calls have their responses. */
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

  admit({ kind, payload }: StoreRequest): void {
    const { account, callBytesMax } = this.#context
    if (kind === 'hello') return
    // `receive` is exempt from the rate limit, since a stream has only one such request at a time. Refusing it would delay
    // the subscription results of a user who sends many commands.
    if (kind === 'stream' && decodeStreamFrame(payload).type === 'receive') return
    account.admit()
    if (!KINDS.includes(kind)) {
      const message = `an end-user port serves only calls and subscriptions, not "${kind}": use the client port`
      throw new QuorateError('UNAUTHORIZED', message)
    }
    checkSize(payload.length, callBytesMax + (kind === 'stream' ? 2 * MESSAGE_BYTES : 0))
    if (kind === 'commands')
      account.charge(payload.reduce((lines, byte) => lines + Number(byte === NEWLINE), 0))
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

  /** Closes the connection, because a client behind a load balancer can reach another host only by reconnecting. */
  onStall(): void {
    const { clock, drain } = this.#context
    if (clock.now() - this.#openedMs >= CONNECTION_MIN_MS) drain('try another host')
  }

  welcome(welcome: StoreWelcome): StoreWelcome {
    const commandBytesMax = Math.min(welcome.commandBytesMax, this.#context.callBytesMax)
    return { ...welcome, host: '', commandBytesMax }
  }

  error({ code, message, retryable }: ReplyError): ReplyError {
    // A retryable limit other than a per-user limit means a full queue within the cluster, so its message is hidden.
    const isOverload = retryable && !message.startsWith(USER_LIMIT)
    const shown = CALLER_ERRORS.includes(code) && !isOverload ? message : HIDDEN
    return { code, message: shown, retryable, leader: undefined, epoch: 0 }
  }

  /** The application's deliberate errors pass unchanged. Other errors may lose their message, but keep their name and code. */
  response(response: string, isFromCluster: boolean = false): string {
    if (!isErrorResponse(response) || response === MOVED) return response
    const { error, isBug } = JSON.parse(response) as Response & Pick<Required<Response>, 'error'>
    const { name, code, details } = error
    const withMessage = (message: string): string =>
      JSON.stringify({ error: { name, message, code } })
    if (details !== undefined) return response
    if (!(this.#context.strictErrors || isFromCluster || isBug || isUnintended(error)))
      return response
    if (isBugResponse(response)) return withMessage("the function has failed; see the host's log")
    const isForCaller = code === 'CONFLICT' || CALLER_ERRORS.includes(code as ErrorCode)
    return name !== 'QuorateError' || isForCaller ? response : withMessage(HIDDEN)
  }
}
