// A session retries a call after two seconds, as a new request. On a slow link each copy would queue behind the last, so
// a retry instead joins the request that is still pending, and takes its response.
import { decodeUtf8 } from '@quorate/core'
import type { Clock } from '@quorate/core'
import type { Reply } from '../../protocol/reply.ts'
import type { Attempts } from '../../rpc/call-spec.ts'
import type { Link } from '../../rpc/link.ts'
import type { StoreRequest, StoreWelcome } from './protocol.ts'

/** How long a request stays pending after its timeout. The session retries sooner. */
const RETRY_WITHIN_MS = 1_000

interface Call extends Attempts {
  untilMs: number
  /** The link of the latest attempt. */
  link: Link<StoreRequest, StoreWelcome>
  /** The callback of the latest attempt. `isPending` marks a timeout, after which the host may still respond. */
  respond(reply: Reply, isPending?: boolean): void
}

export class OverdueCalls {
  readonly #clock: Clock
  /** In the order of their timeouts. */
  readonly #calls = new Map<string, Call>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The link on which an earlier attempt of a request is pending, if that link is busy with a transfer. */
  transferring(request: StoreRequest): Call['link'] | undefined {
    const call = this.#calls.size === 0 ? undefined : this.#calls.get(identityOf(request))
    return call?.unanswered.length && call.link.isTransferring ? call.link : undefined
  }

  /** Sends commands or a query. A success can follow a timeout. */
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

/** Commands contain their session and sequence number, and queries their call ID, so equal bytes mean a retry. */
function identityOf({ shard, payload }: StoreRequest): string {
  return `${shard} ${decodeUtf8(payload)}`
}
