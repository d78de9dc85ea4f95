// One watch stream on its host: registers subscriptions within their limits, and builds each message from the history,
// with the permissions that apply at that moment.
import type { ServerStream, StreamHandler } from '@quorate/cluster/internal'
import { ByteWriter, QuorateError } from '@quorate/core'
import type { Clock, PoolShare, ShardId } from '@quorate/core'
import { rawBound } from '../../key.ts'
import type { RawKey } from '../../key.ts'
import { encodeWatchPage } from '../../protocol/watch-page.ts'
import { clientRecords, writeHostRecord } from '../records.ts'
import type { ClientRecord, HostRecord } from '../records.ts'
import { CLIENT_BYTES_MAX, subscriptionBytes } from '../subscription.ts'
import type {
  Registration,
  ReplicaSubscriptions,
  SubscriptionGroup,
} from './replica-subscriptions.ts'
import { SCANNED_MAX, scanHistory } from './scan-history.ts'

const MESSAGE_BYTES_MAX = 262_144
/** One pass over the history serves one subscription for each of this many bytes of a message. */
const BYTES_PER_SUBSCRIPTION = 1_024
/** The work of handling a subscription, in scanned changes. */
const SUBSCRIPTION_WORK = 4
const PROGRESS_MS = 1_000
/** A client that lets more refusals accumulate is not reading, and loses its stream. */
const NOTICES_MAX = 16_384

/** What one stream depends on. */
export interface WatchStreamContext {
  readonly stream: ServerStream
  readonly clock: Clock
  /** The stream's part of the host's memory for subscriptions. */
  readonly share: PoolShare
  /** A response of this size fits into a frame. */
  readonly responseBytesMax: number
  replicaOf(shard: ShardId): ReplicaSubscriptions | undefined
  mayRead(prefix: RawKey): boolean
  /** Changes whenever permissions may have changed. */
  usersVersion(): number
}

/** The handler of one stream. */
export class WatchStream implements StreamHandler {
  readonly #context: WatchStreamContext
  readonly #bytesMax: number
  readonly #groups = new Map<ShardId, SubscriptionGroup>()
  /** Groups with pending subscriptions, in the order of their turns. */
  readonly #pending = new Set<SubscriptionGroup>()
  /** Unsent `refused` and `unavailable` records, without duplicates. */
  readonly #notices = new Map<string, HostRecord>()
  #lastId = 0
  #usersVersion: number
  #progressAtMs = Number.NEGATIVE_INFINITY

  constructor(context: WatchStreamContext) {
    this.#context = context
    this.#bytesMax = Math.min(MESSAGE_BYTES_MAX, context.responseBytesMax)
    this.#usersVersion = context.usersVersion()
  }

  onMessage(message: Uint8Array): void {
    for (const record of clientRecords(message)) {
      if (record.type === 'subscribe') this.#subscribe(record)
      else if (record.type === 'leave') this.#leave(record.shard)
      else this.#remove(this.#groups.get(record.shard)?.all.get(record.id))
      if (this.#notices.size > NOTICES_MAX)
        throw new QuorateError('UNAVAILABLE', 'the watch stream is not read fast enough')
    }
  }

  /** A message takes no further pass once it is a quarter full. The pages of one pass fill at most half. */
  pull(): Uint8Array {
    // Most messages are empty heartbeats, and V8 allocates more than 64 bytes outside its heap, which is slow.
    const out = new ByteWriter(64)
    this.#recheckPermissions()
    for (const [name, notice] of this.#notices) {
      if (out.length > this.#bytesMax / 2) break
      this.#notices.delete(name)
      writeHostRecord(out, notice)
    }
    let work = 0
    for (const group of this.#pending) {
      if (out.length > this.#bytesMax / 4 || work >= SCANNED_MAX) break
      work += this.#writePages(out, group)
      this.#pending.delete(group)
      if (group.pending.size > 0) this.#pending.add(group)
    }
    // Progress must not overtake a notice: the client would apply it to subscriptions that were dropped.
    if (this.#notices.size === 0) this.#writeProgress(out)
    if (this.#notices.size + this.#pending.size > 0) this.#context.stream.notify()
    return out.finish()
  }

  onClose(): void {
    this.#context.share.close()
    for (const shard of this.#groups.keys()) this.#leave(shard)
  }

  #subscribe({ shard, id, after, filter }: ClientRecord & { readonly type: 'subscribe' }): void {
    if (id <= this.#lastId) throw new QuorateError('MALFORMED', 'subscription IDs must increase')
    this.#lastId = id
    const group = this.#groups.get(shard) ?? this.#join(shard)
    if (group === undefined) return this.#notify({ type: 'unavailable', shard })
    const { share } = this.#context
    const prefix = rawBound(filter.prefix)
    const bytes = subscriptionBytes(prefix)
    if (share.amount + bytes > CLIENT_BYTES_MAX || !share.request(bytes))
      return this.#notify({ type: 'refused', shard, id })
    const registration = {
      id,
      group,
      prefix,
      exact: filter.exact === true,
      before: filter.before === true,
      after,
    }
    group.all.set(id, registration)
    group.pending.add(registration)
    group.highestAfter = Math.max(group.highestAfter, after)
    group.reported = Math.min(group.reported, after)
    group.onPending()
  }

  #join(shard: ShardId): SubscriptionGroup | undefined {
    const replica = this.#context.replicaOf(shard)
    if (replica === undefined) return undefined
    const group: SubscriptionGroup = {
      replica,
      all: new Map(),
      pending: new Set(),
      highestAfter: 0,
      reported: Number.POSITIVE_INFINITY,
      onPending: () => {
        this.#pending.add(group)
        this.#context.stream.notify()
      },
      onUnavailable: () => {
        this.#leave(shard)
        this.#notify({ type: 'unavailable', shard })
      },
    }
    this.#groups.set(shard, group)
    replica.join(group)
    return group
  }

  #leave(shard: ShardId): void {
    const group = this.#groups.get(shard)
    if (group === undefined) return
    for (const registration of group.all.values()) this.#remove(registration)
    this.#groups.delete(shard)
    this.#pending.delete(group)
    group.replica.leave(group)
  }

  #remove(registration: Registration | undefined): void {
    if (registration === undefined) return
    const { share } = this.#context
    registration.group.replica.remove(registration)
    share.set(share.amount - subscriptionBytes(registration.prefix))
  }

  #notify(notice: HostRecord): void {
    this.#notices.set(`${notice.shard}/${'id' in notice ? notice.id : ''}`, notice)
    this.#context.stream.notify()
  }

  /** Pending subscriptions are always checked, so this also ends the idle watches that have lost their permission. */
  #recheckPermissions(): void {
    const version = this.#context.usersVersion()
    if (version === this.#usersVersion) return
    this.#usersVersion = version
    for (const group of this.#groups.values()) group.replica.wakeGroup(group)
  }

  /** Serves the oldest pending subscriptions of a group, and returns the work done. */
  #writePages(out: ByteWriter, { replica, pending }: SubscriptionGroup): number {
    const { shard } = replica.machine
    const batch: Registration[] = []
    for (const one of pending) if (batch.push(one) * BYTES_PER_SUBSCRIPTION >= this.#bytesMax) break
    const allowed = new Set(batch.filter(({ prefix }) => this.#context.mayRead(prefix)))
    const { revision, scanned, pages, unserved } = scanHistory(
      replica.machine,
      [...allowed],
      this.#bytesMax / 2,
    )
    for (const one of batch) {
      const { id, after, before } = one
      const changes = pages.get(one)?.changes
      if (changes !== undefined) {
        writeHostRecord(out, {
          type: 'page',
          shard,
          id,
          page: encodeWatchPage(revision, changes, before),
        })
        this.#remove(one)
      } else if (unserved.has(one) || !allowed.has(one)) {
        writeHostRecord(out, { type: 'fetch', shard, id, revision: after })
        this.#remove(one)
      } else replica.advance(one, revision)
    }
    return scanned + SUBSCRIPTION_WORK * batch.length
  }

  /** One record advances all idle watches of a shard, which keeps them within the history. */
  #writeProgress(out: ByteWriter): void {
    const nowMs = this.#context.clock.now()
    if (nowMs < this.#progressAtMs) return
    for (const [shard, group] of this.#groups) {
      if (group.replica.revision <= group.reported) continue
      const revision = group.replica.progressOf(group)
      if (group.all.size === 0 || revision <= group.reported) continue
      if (out.length > 0.9 * this.#bytesMax) return this.#context.stream.notify()
      group.reported = revision
      writeHostRecord(out, { type: 'progress', shard, id: this.#lastId, revision })
    }
    this.#progressAtMs = nowMs + PROGRESS_MS
  }
}
