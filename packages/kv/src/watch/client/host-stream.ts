// A client's watch stream to one host: sends the subscriptions of the attached shards, and distributes the records.
import { StreamClient } from '@quorate/cluster/internal'
import { ByteWriter } from '@quorate/core'
import type { Clock, NodeId, ShardId } from '@quorate/core'
import type { Forward, ReplyError } from '../../protocol/wire.ts'
import { hostRecords, writeClientRecord } from '../records.ts'
import type { ClientRecord } from '../records.ts'
import type { Carrier, ShardSubscriptions } from './shard-subscriptions.ts'

const MESSAGE_BYTES = 32_768

/** The channel and the owner of a stream. */
export interface HostStreamContext {
  readonly clock: Clock
  readonly send: Forward
  /** A request of this size fits into a frame. */
  readonly requestBytesMax: number
  onOpen(): void
  onProgress(shard: ShardSubscriptions): void
  /** The host cannot serve a shard, which has been detached. */
  onUnavailable(shard: ShardId): void
  /** The stream has failed, and all shards have been detached. */
  onError(error: ReplyError): void
}

/** The stream to one host. It closes itself when it has no subscriptions. */
export class HostStream implements Carrier {
  readonly host: NodeId
  readonly #context: HostStreamContext
  readonly #stream: StreamClient
  readonly #shards = new Map<ShardId, ShardSubscriptions>()
  readonly #withUnsent = new Set<ShardSubscriptions>()
  readonly #cancellations = new Set<ClientRecord>()
  #lastId = 0

  constructor(host: NodeId, context: HostStreamContext) {
    this.host = host
    this.#context = context
    this.#stream = new StreamClient({
      clock: context.clock,
      request: (payload, timeoutMs, respond) =>
        context.send(host, { kind: 'stream', timeoutMs, payload }, respond),
      onOpen: () => context.onOpen(),
      pull: () => this.#pull(),
      onMessage: (message) => this.#onMessage(message),
      onError: (error) => {
        this.close()
        context.onError(error)
      },
    })
  }

  get isOpen(): boolean {
    return this.#stream.isOpen
  }

  open(): void {
    this.#stream.open()
  }

  has(shard: ShardId): boolean {
    return this.#shards.has(shard)
  }

  /** The stream must be open. */
  attach(subscriptions: ShardSubscriptions): void {
    this.#shards.set(subscriptions.shard, subscriptions)
    subscriptions.moveTo(this)
  }

  onUnsent(subscriptions: ShardSubscriptions): void {
    this.#withUnsent.add(subscriptions)
    this.#stream.notify()
  }

  cancel(shard: ShardId, id: number): void {
    this.#cancellations.add({ type: 'cancel', shard, id })
    this.#stream.notify()
  }

  nextId(): number {
    return ++this.#lastId
  }

  close(): void {
    this.#stream.close()
    this.#cancellations.clear()
    for (const subscriptions of this.#shards.values()) this.#detach(subscriptions)
  }

  #detach(subscriptions: ShardSubscriptions): void {
    this.#shards.delete(subscriptions.shard)
    this.#withUnsent.delete(subscriptions)
    subscriptions.moveTo(undefined)
  }

  /** Cancellations come first, so that a `leave` cannot remove later subscriptions. */
  #pull(): Uint8Array {
    const out = new ByteWriter(64)
    const bytesMax = Math.min(MESSAGE_BYTES, this.#context.requestBytesMax / 4)
    for (const record of this.#cancellations) {
      if (out.length >= bytesMax) break
      this.#cancellations.delete(record)
      writeClientRecord(out, record)
    }
    for (const subscriptions of this.#withUnsent) {
      this.#withUnsent.delete(subscriptions)
      if (subscriptions.writeUnsent(out, bytesMax)) continue
      this.#withUnsent.add(subscriptions)
      break
    }
    return out.finish()
  }

  #onMessage(message: Uint8Array): void {
    if (message.length === 0 && [...this.#shards.values()].every(({ size }) => size === 0))
      return this.close()
    for (const record of hostRecords(message)) {
      const { type, shard } = record
      const subscriptions = this.#shards.get(shard)
      if (subscriptions === undefined) continue
      if (record.type === 'unavailable') {
        this.#detach(subscriptions)
        // Subscriptions that were in flight may have been registered since.
        this.#cancellations.add({ type: 'leave', shard })
        this.#stream.notify()
        this.#context.onUnavailable(shard)
      } else subscriptions.onRecord(record)
      if (type === 'progress') this.#context.onProgress(subscriptions)
    }
  }
}
