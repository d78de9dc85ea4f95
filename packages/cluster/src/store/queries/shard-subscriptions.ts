// This host's subscriptions to one shard (ADR 77). A replica reports each change, and the distinct queries then run again;
// with `perKey`, only those of the changed keys. The runs of a query are linearizable and sequential, so its results
// never go back in time.
import { decodeUtf8, encodeUtf8, isQuorateError } from '@quorate/core'
import type { Clock, Unsubscribe } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { POSTPONED, textBytes } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../../api/sets.ts'
import { TAGS, tagged } from '../tags.ts'
import { keyHash } from './key-changes.ts'
import type { QueryQueue } from './query-queue.ts'
import { HOLD_MS } from './revision-waits.ts'
import type { RevisionReport } from './revision-waits.ts'
import { SubscriptionShare, memoryError } from './subscription-memory.ts'
import type { SubscriptionMemory } from './subscription-memory.ts'
import type { Subscriber } from './watch-results.ts'

const SUBSCRIBER_BYTES = 1_024
const RETRY_MS = 100
const STALLED_AFTER_MS = 3_000
/** The pause after a round of queries is three times as long as the round took, within these bounds. */
const REST_MIN_MS = 10
const REST_MAX_MS = 1_000

interface ShardContext {
  readonly clock: Clock
  readonly queue: QueryQueue
  readonly memory: SubscriptionMemory
  readonly newCall: (query: string) => string
  send(request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array>
}

/** The subscribers with the same query, key, arguments and user. */
interface Shared {
  readonly query: string
  readonly keyHash: number
  readonly share: SubscriptionShare
  readonly subscribers: Set<Subscriber>
  /** Subscribers without a result. They need a run that starts after they have subscribed. */
  readonly joining: Set<Subscriber>
  response: string
  isStale: boolean
  /** The call that has no response yet, and the subscribers that were joining when it began. */
  call?: { readonly query: string; readonly joined: readonly Subscriber[] } | undefined
  running: Promise<void> | undefined
}

export class ShardSubscriptions {
  readonly #context: ShardContext
  readonly #byQuery = new Map<string, Shared>()
  readonly #byKeyHash = new Map<number, Set<Shared>>()
  readonly #closing = new AbortController()
  #isFollowing = false

  constructor(context: ShardContext) {
    this.#context = context
  }

  /** @throws QuorateError `LIMIT_EXCEEDED` */
  subscribe(query: string, user: string | undefined, subscriber: Subscriber): Unsubscribe {
    const shared = this.#byQuery.get(query) ?? this.#create(query, user)
    const { share, subscribers, joining } = shared
    const added = subscribers.size === 0 ? query : ''
    if (!share.add(SUBSCRIBER_BYTES + added.length, SUBSCRIBER_BYTES + textBytes(added)))
      throw memoryError(this.#context.memory)
    this.#byQuery.set(query, shared)
    const ofKey = this.#byKeyHash.get(shared.keyHash) ?? new Set()
    this.#byKeyHash.set(shared.keyHash, ofKey.add(shared))
    subscribers.add(subscriber)
    joining.add(subscriber)
    this.#refresh(shared)
    if (!this.#isFollowing) this.#follow().catch((error: Error) => this.close(error))
    return () => {
      if (!subscribers.delete(subscriber)) return
      joining.delete(subscriber)
      if (subscribers.size === 0) this.#remove(shared)
      else share.add(-SUBSCRIBER_BYTES)
    }
  }

  close(reason: Error): void {
    this.#closing.abort()
    for (const shared of this.#byQuery.values()) this.#fail(shared, reason)
  }

  #create(query: string, user: string | undefined): Shared {
    const shared: Shared = {
      query,
      keyHash: keyHash((JSON.parse(query) as { readonly key?: string }).key ?? ''),
      share: new SubscriptionShare(this.#context.memory, user, () =>
        this.#fail(shared, memoryError(this.#context.memory)),
      ),
      subscribers: new Set(),
      joining: new Set(),
      response: '',
      isStale: false,
      running: undefined,
    }
    return shared
  }

  async #follow(): Promise<void> {
    const { clock } = this.#context
    this.#isFollowing = true
    let known: RevisionReport | undefined
    while (this.#byQuery.size > 0) {
      const report = await this.#nextRevision(known).catch(() => undefined)
      if (report !== undefined && report.revision === known?.revision) continue
      known = report
      const beganMs = clock.now()
      const affected = this.#affectedBy(report)
      for (const shared of affected) this.#refresh(shared)
      await Promise.all(affected.flatMap(({ running }) => running ?? []))
      const restMs = Math.min(REST_MAX_MS, Math.max(REST_MIN_MS, 3 * (clock.now() - beganMs)))
      await sleep(clock, report === undefined ? RETRY_MS : restMs, this.#closing.signal)
    }
    this.#isFollowing = false
  }

  #affectedBy(report: RevisionReport | undefined): readonly Shared[] {
    if (report?.changed === undefined) return [...this.#byQuery.values()]
    return report.changed.flatMap((hash) => Array.from(this.#byKeyHash.get(hash) ?? []))
  }

  async #nextRevision(known: RevisionReport | undefined): Promise<RevisionReport> {
    const request = tagged(TAGS.revision, encodeUtf8(`${known?.revision ?? ''}`))
    const options = { host: known?.host, timeoutMs: 1.5 * HOLD_MS, signal: this.#closing.signal }
    return JSON.parse(decodeUtf8(await this.#context.send(request, options))) as RevisionReport
  }

  #refresh(shared: Shared, isStale = shared.running !== undefined): void {
    shared.isStale = isStale
    shared.running ??= this.#run(shared).then(() => {
      shared.running = undefined
      if (shared.subscribers.size === 0) shared.share.close()
      else if (shared.call !== undefined) this.#refresh(shared, shared.isStale)
      else if (shared.isStale) this.#refresh(shared)
    })
  }

  /** Runs a query until it has a response or no subscribers. Never rejects. */
  async #run(shared: Shared): Promise<void> {
    const { clock, queue, newCall } = this.#context
    const call = (shared.call ??= { query: newCall(shared.query), joined: [...shared.joining] })
    const beganMs = clock.now()
    while (shared.subscribers.size > 0) {
      try {
        const response = await queue.run(shared.share.user, call.query)
        if (response !== POSTPONED) return this.#publish(shared, response, call.joined)
        // End this run and retry in a new one, because the shard's other subscriptions wait for this run to end.
        return await sleep(clock, RETRY_MS, this.#closing.signal)
      } catch (error) {
        if (isPermanent(error)) return this.#fail(shared, error as Error)
        if (clock.now() - beganMs >= STALLED_AFTER_MS)
          for (const subscriber of shared.subscribers) subscriber.onStall?.()
        await sleep(clock, RETRY_MS, this.#closing.signal)
      }
    }
  }

  #publish(shared: Shared, response: string, joined: readonly Subscriber[]): void {
    const { share, subscribers, joining } = shared
    shared.call = undefined
    if (response !== shared.response) {
      const growth = response.length - shared.response.length
      if (!share.add(growth, textBytes(response) - textBytes(shared.response)))
        return this.#fail(shared, memoryError(this.#context.memory))
      // Copy the response, because a substring would keep its whole page in memory.
      shared.response = decodeUtf8(encodeUtf8(response))
      for (const subscriber of subscribers)
        if (!joining.has(subscriber)) subscriber.onResponse(shared.response)
    }
    for (const subscriber of joined)
      if (joining.delete(subscriber)) subscriber.onResponse(shared.response)
  }

  #fail(shared: Shared, error: Error): void {
    const subscribers = [...shared.subscribers]
    this.#remove(shared)
    for (const subscriber of subscribers) subscriber.onError(error)
  }

  #remove(shared: Shared): void {
    // A queued query stays charged until its run ends. Otherwise repeated subscribing and cancelling could fill the queue.
    if (shared.running === undefined) shared.share.close()
    shared.subscribers.clear()
    shared.joining.clear()
    if (this.#byQuery.get(shared.query) === shared) this.#byQuery.delete(shared.query)
    const ofKey = this.#byKeyHash.get(shared.keyHash)
    if (ofKey?.delete(shared) === true && ofKey.size === 0) this.#byKeyHash.delete(shared.keyHash)
  }
}

function isPermanent(error: unknown): boolean {
  if (!isQuorateError(error)) return true
  return !error.retryable && error.code !== 'TIMEOUT' && error.code !== 'OUTCOME_UNKNOWN'
}
