// Avoids resending a call whose earlier attempt has timed out but is still pending on the
// connection. The client's session retries a call after two seconds. On a slow link, each resent
// copy would queue behind the previous copy. A retry therefore waits for the response to the
// pending request instead.
import { decodeUtf8 } from '@quorate/core'
import type { Clock } from '@quorate/core'
import type { Reply } from '../../protocol/reply.ts'
import type { Attempts } from '../../rpc/call-spec.ts'
import type { Link } from '../../rpc/link.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/** How long a request stays pending after its timeout. The session retries within this time. */
const RETRY_WITHIN_MS = 1_000

interface Call extends Attempts {
  untilMs: number
  /** The connection that the latest attempt used. */
  link: Link<StoreRequest, StoreWelcome>
  /**
   * The callback of the latest attempt. `isPending` is true if the attempt has timed out but the
   * host may still respond.
   */
  respond(reply: Reply, isPending?: boolean): void
}

export class OverdueCalls {
  readonly #clock: Clock
  /**
   * The calls that have timed out, by `identityOf` their request, in the order in which they timed
   * out.
   */
  readonly #calls = new Map<string, Call>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the connection on which an earlier attempt of `request` is pending, but only if that
   * connection is still transferring a large frame.
   */
  transferring(request: StoreRequest): Call['link'] | undefined {
    const call = this.#calls.size === 0 ? undefined : this.#calls.get(identityOf(request))
    return call?.unanswered.length && call.link.isTransferring ? call.link : undefined
  }

  /**
   * Sends a batch of commands or a query. After `respond` has reported a timeout, it may be called
   * again with a late successful response.
   */
  send(
    link: Link<StoreRequest, StoreWelcome>,
    request: StoreRequest,
    respond: Call['respond'],
  ): void {
    const call = this.#take(request) ?? { untilMs: 0, unanswered: [], link, respond }
    call.untilMs = this.#clock.now() + request.timeoutMs + RETRY_WITHIN_MS
    call.link = link
    call.respond = respond
    const onReply = (reply: Reply): void => {
      if (reply.ok) return call.respond(reply)
      const isPending = call.unanswered.length > 0
      if (isPending) this.#calls.set(identityOf(request), call)
      respond(reply, isPending)
    }
    link.send(request, '', onReply, call)
  }

  #take(request: StoreRequest): Call | undefined {
    for (const [identity, { unanswered }] of this.#calls) {
      if (unanswered.length > 0) break
      this.#calls.delete(identity)
    }
    if (this.#calls.size === 0) return undefined
    const identity = identityOf(request)
    const call = this.#calls.get(identity)
    this.#calls.delete(identity)
    return call
  }
}

/**
 * Returns a string that is equal only for the attempts of one call. The payload is unique, because
 * a command contains its session and sequence number, and a query contains its call ID.
 */
function identityOf({ shard, payload }: StoreRequest): string {
  return `${shard} ${decodeUtf8(payload)}`
}
