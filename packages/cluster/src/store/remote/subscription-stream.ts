// The host's end of a client's subscriptions. A slow client gets only the latest response of each.
import { ByteReader, ByteWriter, QuorateError, isQuorateError } from '@quorate/core'
import type { ShardId, Unsubscribe } from '@quorate/core'
import { errorResponse } from '@quorate/runtime/internal'
import type { ServerStream, StreamHandler } from '../../streams/stream-server.ts'
import type { StoreGateway } from './gateway.ts'
import { MESSAGE_BYTES } from './protocol.ts'

/** Most refusals that a client has not read. They are in no memory pool. */
const REFUSALS_MAX = 8_192

export class SubscriptionStream implements StreamHandler {
  readonly #stream: ServerStream
  readonly #gateway: StoreGateway
  readonly #user: string | undefined
  readonly #active = new Map<number, Unsubscribe>()
  readonly #unsent = new Map<number, string>()

  constructor(stream: ServerStream, gateway: StoreGateway, user: string | undefined) {
    this.#stream = stream
    this.#gateway = gateway
    this.#user = user
  }

  onMessage(message: Uint8Array): void {
    for (const reader = new ByteReader(message); reader.remaining > 0;) {
      const [id, shard, query] = [reader.varint(), reader.varint(), reader.text()]
      this.#active.get(id)?.()
      this.#active.delete(id)
      this.#unsent.delete(id)
      if (query !== '') this.#subscribe(id, shard, query)
    }
  }

  pull(): Uint8Array {
    const writer = new ByteWriter(256)
    for (const [id, response] of this.#unsent) {
      if (writer.length > MESSAGE_BYTES) break
      writer.varint(id)
      writer.text(response)
      this.#unsent.delete(id)
    }
    if (this.#unsent.size > 0) this.#stream.notify()
    return writer.finish()
  }

  onClose(): void {
    for (const unsubscribe of this.#active.values()) unsubscribe()
  }

  #subscribe(id: number, shard: ShardId, query: string): void {
    if (this.#unsent.size - this.#active.size > REFUSALS_MAX)
      throw new QuorateError('LIMIT_EXCEEDED', 'too many subscriptions were refused: use fewer')
    const onResponse = (response: string): void => {
      this.#unsent.set(id, response)
      this.#stream.notify()
    }
    // The client continues on another host.
    const onStall = (): void => this.#stream.close()
    const onError = (error: unknown): void => {
      this.#active.delete(id)
      if (isQuorateError(error, 'CLOSED')) onStall()
      else onResponse(errorResponse(error))
    }
    try {
      const subscriber = { onResponse, onError, onStall }
      this.#active.set(id, this.#gateway.subscribe(this.#user, shard, query, subscriber))
    } catch (error) {
      if (!isQuorateError(error)) throw error
      onError(error)
    }
  }
}
