// The host's side of the stream that carries a client's subscriptions. If the client reads slowly,
// it gets only the latest response of each subscription.
import { ByteReader, ByteWriter, QuorateError, isQuorateError } from '@quorate/core'
import type { MaybePromise, ShardId, Unsubscribe } from '@quorate/core'
import { errorResponse } from '@quorate/runtime/internal'
import { decodeStreamFrame } from '../../streams/stream-frame.ts'
import type { ServerStream, StreamHandler, StreamSender } from '../../streams/stream-server.ts'
import type { StoreGateway } from './gateway.ts'
import { MESSAGE_BYTES } from './protocol.ts'
import type { SessionPolicy } from './session-policy.ts'
import type { Target } from './untrusted.ts'

/**
 * A refused subscription gets an error response, which is queued until the client reads it. This is
 * the maximum number of such queued responses. They need a limit of their own, because they do not
 * count toward any of the host's memory limits.
 */
const REFUSALS_MAX = 8_192

/**
 * The authorization result for each query in a client's message, by query text. The value is the
 * query's name and key if the subscription is allowed, and the error response if it is refused.
 */
type Verdicts = ReadonlyMap<string, Target | string>

/**
 * The state that a stream shares with its session, the `StoreSession` that serves the client's
 * connection. The stream's methods are synchronous, so they cannot wait for authorization. The
 * session therefore authorizes new subscriptions before it calls the stream, and authorizes
 * outgoing results afterwards.
 */
export interface Watcher extends StreamSender {
  readonly gateway: StoreGateway
  readonly user: string | undefined
  readonly policy: SessionPolicy | undefined
  /** The authorization results for the client message that the stream is handling. */
  verdicts: Verdicts | undefined
  /**
   * The queries whose results `SubscriptionStream.pull` has put into the outgoing message. The
   * session authorizes these queries again before it sends the message.
   */
  readonly pulled: Target[]
}

/** Authorizes the new subscriptions in a stream request. */
export async function verdictsOn(
  request: Uint8Array,
  gateway: StoreGateway,
  authorize: (target: Target) => MaybePromise<void>,
): Promise<Verdicts> {
  const verdicts = new Map<string, Target | string>()
  const { type, message } = decodeStreamFrame(request)
  let refusals = 0
  for (const [, , query] of type === 'send' ? recordsOf(message) : []) {
    if (query === '' || verdicts.has(query)) continue
    try {
      const target = gateway.targetOf(query)
      await authorize(target)
      verdicts.set(query, target)
    } catch (error) {
      // If the error is temporary or unexpected, fail the whole request instead of refusing only
      // this subscription. After a temporary error, the client opens the stream again.
      if (!isQuorateError(error) || error.retryable) throw error
      if (++refusals > REFUSALS_MAX) throw tooManyRefusals()
      verdicts.set(query, errorResponse(error))
    }
  }
  return verdicts
}

export class SubscriptionStream implements StreamHandler {
  readonly #stream: ServerStream
  readonly #watcher: Watcher
  readonly #active = new Map<number, { readonly target: Target; readonly ends: Unsubscribe[] }>()
  readonly #unsent = new Map<number, string>()

  constructor(stream: ServerStream, watcher: Watcher) {
    this.#stream = stream
    this.#watcher = watcher
  }

  onMessage(message: Uint8Array): void {
    for (const [id, shard, query] of recordsOf(message)) {
      this.#end(id)
      this.#unsent.delete(id)
      if (query !== '') this.#subscribe(id, shard, query)
    }
  }

  pull(): Uint8Array {
    if (this.#unsent.size === 0) return new Uint8Array(0)
    const writer = new ByteWriter(256)
    for (const [id, response] of this.#unsent) {
      if (writer.length > MESSAGE_BYTES) break
      writer.varint(id)
      writer.text(response)
      this.#unsent.delete(id)
      const active = this.#active.get(id)
      if (active !== undefined) this.#watcher.pulled.push(active.target)
    }
    if (this.#unsent.size > 0) this.#stream.notify()
    return writer.finish()
  }

  onClose(): void {
    for (const id of this.#active.keys()) this.#end(id)
  }

  #end(id: number): void {
    for (const end of this.#active.get(id)?.ends ?? []) end()
    this.#active.delete(id)
  }

  #subscribe(id: number, shard: ShardId, query: string): void {
    if (this.#unsent.size - this.#active.size > REFUSALS_MAX) throw tooManyRefusals()
    const { gateway, user, policy, verdicts } = this.#watcher
    const onResponse = (response: string): void => {
      this.#unsent.set(id, policy?.response(response) ?? response)
      this.#stream.notify()
    }
    // This host cannot reach the subscription's shard. Close the stream, so that the client
    // continues on another host.
    const onStall = (): void => {
      this.#stream.close()
      policy?.onStall()
    }
    const onError = (error: unknown): void => {
      this.#end(id)
      if (isQuorateError(error, 'CLOSED')) onStall()
      else onResponse(errorResponse(error))
    }
    const verdict = verdicts?.get(query) as Target | string
    if (typeof verdict === 'string') return onResponse(verdict)
    try {
      const ends = policy === undefined ? [] : [policy.subscribe(query)]
      this.#active.set(id, { target: verdict, ends })
      ends.push(gateway.subscribe(user, shard, query, { onResponse, onError, onStall }))
    } catch (error) {
      if (!isQuorateError(error)) throw error
      onError(error)
    }
  }
}

function* recordsOf(message: Uint8Array): Generator<[id: number, shard: ShardId, query: string]> {
  for (const reader = new ByteReader(message); reader.remaining > 0;)
    yield [reader.varint(), reader.varint(), reader.text()]
}

function tooManyRefusals(): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', 'too many subscriptions were refused: use fewer')
}
