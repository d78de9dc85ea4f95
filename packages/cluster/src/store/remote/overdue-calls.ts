// Avoids sending the same request twice when the client retries a call. An attempt can time out
// while its request is still pending on the connection. On a slow link, each resent copy would
// queue behind the previous copy. A retry therefore waits for the response to the pending request
// instead, or takes the response that has arrived since the timeout.
import { decodeUtf8 } from '@quorate/core'
import type { Clock } from '@quorate/core'
import type { Reply } from '../../protocol/reply.ts'
import type { Attempts } from '../../rpc/call-spec.ts'
import type { Link } from '../../rpc/link.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/**
 * How long a request stays pending after its attempt has timed out. The client's pause between that
 * timeout and the next attempt is shorter than this.
 */
const RETRY_WITHIN_MS = 1_000

/** `isPending` is true if the attempt has timed out but the host may still respond. */
type Respond = (reply: Reply, isPending?: boolean) => void

class Call implements Attempts {
  readonly unanswered: Attempts['unanswered'] = []
  /** The connection that the latest attempt used. */
  link!: Link<StoreRequest, StoreWelcome>
  /** The callback of the latest attempt. */
  respond!: Respond
  /** When the latest attempt times out. */
  dueMs = 0
  /** When the latest attempt got its response, or was told of its timeout. */
  endedMs: number | undefined
  /** A successful response. If it arrives between two attempts, it is kept here for the next one. */
  response: Reply | undefined
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A pause of this process delays the report of the timeout, and the retry with it. */
  get untilMs(): number {
    return Math.max(this.dueMs, this.endedMs ?? this.#clock.now()) + RETRY_WITHIN_MS
  }
}

export class OverdueCalls {
  readonly #clock: Clock
  /**
   * The calls whose attempt has timed out, in the order in which they timed out. The map's keys
   * come from `identityOf`.
   */
  readonly #calls = new Map<string, Call>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the connection on which an earlier attempt of `request` is pending, but only if that
   * connection is in the middle of sending or receiving a large message.
   */
  transferring(request: StoreRequest): Call['link'] | undefined {
    const call = this.#calls.size === 0 ? undefined : this.#calls.get(identityOf(request))
    return call?.unanswered.length && call.link.isTransferring ? call.link : undefined
  }

  /**
   * Sends a batch of commands or a query. `respond` can be called twice: first with a timeout
   * error, and then with a successful response that has arrived late.
   *
   * @param routed - the routed call of a query. It has its own timer, and may be retried before the
   *   connection has reported the timeout.
   */
  send(
    link: Link<StoreRequest, StoreWelcome>,
    request: StoreRequest,
    respond: Respond,
    routed?: Attempts,
  ): void {
    const call = this.#take(request) ?? new Call(this.#clock)
    if (call.response !== undefined) return respond(call.response)
    call.dueMs = this.#clock.now() + request.timeoutMs
    call.endedMs = undefined
    call.link = link
    call.respond = respond
    const onReply = (reply: Reply): void => {
      call.endedMs ??= this.#clock.now()
      if (reply.ok) {
        call.response = reply
        return call.respond(reply)
      }
      respond(reply, this.#keepIfPending(request, call))
    }
    if (routed !== undefined) routed.onTimeout = () => void this.#keepIfPending(request, call)
    link.send(request, '', onReply, call)
  }

  /** Keeps a call for its next attempt if its request is still pending, and returns whether it is. */
  #keepIfPending(request: StoreRequest, call: Call): boolean {
    const isPending = call.unanswered.length > 0
    if (isPending) this.#calls.set(identityOf(request), call)
    return isPending
  }

  #take(request: StoreRequest): Call | undefined {
    if (this.#calls.size === 0) return undefined
    const identity = identityOf(request)
    const call = this.#calls.get(identity)
    this.#calls.delete(identity)
    this.#forgetEnded()
    return call?.unanswered.length === 0 && call.response === undefined ? undefined : call
  }

  /** Forgets the oldest calls that have neither a pending request nor a response for a retry. */
  #forgetEnded(): void {
    const now = this.#clock.now()
    for (const [identity, { unanswered, response, untilMs }] of this.#calls) {
      if (unanswered.length > 0 || (response !== undefined && now < untilMs)) break
      this.#calls.delete(identity)
    }
  }
}

/**
 * Returns a string that is the same for all attempts of one call, and differs between calls. The
 * payload identifies the call, because a command contains its session and sequence number, and a
 * query contains its call ID.
 */
function identityOf({ shard, payload }: StoreRequest): string {
  return `${shard} ${decodeUtf8(payload)}`
}
