// A client's subscriptions in one shard. They use one stream, and share its progress records.
import type { ByteWriter, NodeId, ShardId } from '@quorate/core'
import { writeClientRecord } from '../records.ts'
import type { HostRecord } from '../records.ts'
import { subscriptionBytes, tooManyWatches } from '../subscription.ts'
import type { Subscriber, Subscription, SubscriptionEnd } from '../subscription.ts'

/** The ID of a subscription that no host has. No progress record covers it. */
const UNSENT = 0
const NO_PROGRESS = { id: 0, revision: 0 }

/** The stream that carries the subscriptions of a shard. */
export interface Carrier {
  readonly host: NodeId
  /** Asks for a call of {@link ShardSubscriptions.writeUnsent}. */
  onUnsent(shard: ShardSubscriptions): void
  cancel(shard: ShardId, id: number): void
  nextId(): number
}

class Entry implements Subscription {
  readonly subscriber: Subscriber
  readonly #owner: ShardSubscriptions
  id: number = UNSENT
  after: number

  constructor(owner: ShardSubscriptions, after: number, subscriber: Subscriber) {
    this.#owner = owner
    this.after = after
    this.subscriber = subscriber
  }

  get shard(): ShardId {
    return this.#owner.shard
  }

  get position(): number {
    const { id, revision } = this.#owner.progress
    return this.id !== UNSENT && this.id <= id ? Math.max(this.after, revision) : this.after
  }

  cancel(): void {
    this.#owner.cancel(this)
  }

  /** Keeps the position reached, and stops following the progress of the shard. */
  unregister(): void {
    this.after = this.position
    this.id = UNSENT
  }
}

/** Tracks which subscriptions the current host has, and how far each has advanced. */
export class ShardSubscriptions {
  readonly shard: ShardId
  /** The last progress record of the current carrier. */
  progress: { readonly id: number; readonly revision: number } = NO_PROGRESS
  readonly #usage: { bytes: number }
  readonly #unsent = new Set<Entry>()
  readonly #sent = new Map<number, Entry>()
  readonly #wantProgress = new Set<Entry>()
  #carrier: Carrier | undefined

  /** @param usage - the size of the subscriptions of all shards */
  constructor(shard: ShardId, usage: { bytes: number }) {
    this.shard = shard
    this.#usage = usage
  }

  get size(): number {
    return this.#unsent.size + this.#sent.size
  }

  add(after: number, subscriber: Subscriber): Subscription {
    const entry = new Entry(this, after, subscriber)
    this.#usage.bytes += subscriptionBytes(subscriber.filter.prefix)
    this.#unsent.add(entry)
    if (subscriber.onProgress !== undefined) this.#wantProgress.add(entry)
    this.#carrier?.onUnsent(this)
    return entry
  }

  cancel(entry: Entry): void {
    if (entry.id !== UNSENT) this.#carrier?.cancel(this.shard, entry.id)
    this.#remove(entry)
  }

  /** Registers all subscriptions with another stream, each from its position. */
  moveTo(carrier: Carrier | undefined): void {
    for (const entry of this.#sent.values()) {
      entry.unregister()
      this.#unsent.add(entry)
    }
    this.#sent.clear()
    this.progress = NO_PROGRESS
    this.#carrier = carrier
    carrier?.onUnsent(this)
  }

  /** Appends subscriptions until the message has `bytesMax`, and returns whether all were written. */
  writeUnsent(out: ByteWriter, bytesMax: number): boolean {
    for (const entry of this.#unsent) {
      if (out.length >= bytesMax || this.#carrier === undefined) return false
      const { shard, after, subscriber } = entry
      entry.id = this.#carrier.nextId()
      this.#unsent.delete(entry)
      this.#sent.set(entry.id, entry)
      writeClientRecord(out, {
        type: 'subscribe',
        shard,
        id: entry.id,
        after,
        filter: subscriber.filter,
      })
    }
    return true
  }

  onRecord(record: Exclude<HostRecord, { readonly type: 'unavailable' }>): void {
    if (record.type === 'progress') {
      // A subscription that is catching up lowers the revision. The earlier record remains true.
      if (record.revision >= this.progress.revision) this.progress = record
      return
    }
    const entry = this.#sent.get(record.id)
    if (entry === undefined) return
    const host = this.#carrier?.host
    // A copy, or a slow consumer would retain the whole message.
    if (record.type === 'page')
      return this.#end(entry, { type: 'page', page: new Uint8Array(record.page) })
    if (record.type === 'refused')
      return this.#end(entry, { type: 'error', error: tooManyWatches(`host ${host}`) })
    entry.after = record.revision
    this.#end(entry, { type: 'fetch' })
  }

  reportProgress(): void {
    for (const { subscriber } of this.#wantProgress) subscriber.onProgress?.()
  }

  /** Ends all subscriptions. The shard must have no carrier. */
  endAll(end: SubscriptionEnd): void {
    for (const entry of Array.from(this.#unsent)) this.#end(entry, end)
  }

  #end(entry: Entry, end: SubscriptionEnd): void {
    if (this.#remove(entry)) entry.subscriber.onEnd(entry, end)
  }

  #remove(entry: Entry): boolean {
    if (!this.#sent.delete(entry.id) && !this.#unsent.delete(entry)) return false
    entry.unregister()
    this.#wantProgress.delete(entry)
    this.#usage.bytes -= subscriptionBytes(entry.subscriber.filter.prefix)
    return true
  }
}
