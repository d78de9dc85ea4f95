// Manages a remote client's subscriptions. They all share one stream to one host. After a temporary
// failure of the stream, the client picks a host again and resends every subscription.
import { ByteReader, ByteWriter } from '@quorate/core'
import type { ShardId, Timer, Unsubscribe } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import { errorOf } from '../../protocol/reply.ts'
import type { ReplyError } from '../../protocol/reply.ts'
import { StreamClient } from '../../streams/stream-client.ts'
import type { Subscriber } from '../queries/watch-results.ts'
import { MESSAGE_BYTES } from './protocol.ts'
import { HOST_FAILURES } from './remote-hosts.ts'
import type { RemoteHosts, SendToHost } from './remote-hosts.ts'

const RETRY_MIN_MS = 50
const RETRY_MAX_MS = 1_000

interface Subscription {
  readonly shard: ShardId
  readonly query: string
  readonly subscriber: Subscriber
}

export class RemoteSubscriptions {
  readonly #hosts: RemoteHosts
  readonly #stream: StreamClient
  readonly #active = new Map<number, Subscription>()
  /** The subscriptions whose start or cancellation has not been sent to the host yet. */
  #unsent = new Set<number>()
  #send: SendToHost | undefined
  #retry: Timer | undefined
  #failures = 0
  #lastId = 0

  constructor(hosts: RemoteHosts) {
    this.#hosts = hosts
    this.#stream = new StreamClient({
      clock: hosts.context.clock,
      request: (payload, timeoutMs, respond) =>
        this.#send?.({ kind: 'stream', shard: 0, timeoutMs, payload }, respond),
      onOpen: () => this.#stream.notify(),
      pull: () => this.#pull(),
      onMessage: (message) => this.#onMessage(message),
      onError: (error) => this.#onError(error),
    })
  }

  subscribe(shard: ShardId, query: string, subscriber: Subscriber): Unsubscribe {
    const id = ++this.#lastId
    this.#active.set(id, { shard, query, subscriber })
    this.#unsent.add(id)
    if (this.#active.size === 1) this.#open()
    else this.#stream.notify()
    return () => {
      if (!this.#active.delete(id)) return
      if (!this.#unsent.delete(id)) this.#unsent.add(id)
      if (this.#active.size > 0) return this.#stream.notify()
      this.#retry?.cancel()
      this.#stream.close()
    }
  }

  #open(): void {
    this.#unsent = new Set(this.#active.keys())
    this.#send = this.#hosts.pick()
    this.#stream.open()
  }

  #pull(): Uint8Array {
    const writer = new ByteWriter(256)
    for (const id of this.#unsent) {
      if (writer.length > MESSAGE_BYTES) break
      const { shard = 0, query = '' } = this.#active.get(id) ?? {}
      writer.varint(id)
      writer.varint(shard)
      writer.text(query)
      this.#unsent.delete(id)
    }
    return writer.finish()
  }

  #onMessage(message: Uint8Array): void {
    this.#failures = 0
    for (const reader = new ByteReader(message); reader.remaining > 0;) {
      const [id, response] = [reader.varint(), reader.text()]
      this.#active.get(id)?.subscriber.onResponse(response)
    }
  }

  #onError(error: ReplyError): void {
    const { clock, random } = this.#hosts.context
    if (error.retryable || HOST_FAILURES.includes(error.code)) {
      const delayMs = backoffMs(this.#failures++, RETRY_MIN_MS, RETRY_MAX_MS, random)
      this.#retry = clock.setTimer(delayMs, () => this.#open())
      return
    }
    for (const { subscriber } of this.#active.values()) subscriber.onError(errorOf(error))
  }
}
