// Manages this host's subscriptions to one shard. The host long-polls a replica for changes. After
// each change, it runs every distinct subscribed query again. In a store with `perKey`, it runs
// only the queries on the keys that have changed.
//
// Each run of a query is linearizable, and starts only after the previous run has ended. A
// subscriber therefore never gets an older result after a newer one.
//
// Replicas keep no subscriptions, so a subscription survives failovers, moves and migrations, and
// resumes on another host without a token. In exchange, a call can take one more hop, and a watched
// shard does not stay in hibernation.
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
/**
 * After running the queries that a change affects, the host pauses for three times as long as they
 * took. These constants are the minimum and maximum of that pause.
 */
const REST_MIN_MS = 10
const REST_MAX_MS = 1_000

interface ShardContext {
  readonly clock: Clock
  readonly queue: QueryQueue
  readonly memory: SubscriptionMemory
  readonly newCall: (query: string) => string
  send(request: Uint8Array, options: ShardCallOptions): Promise<Uint8Array>
}

/**
 * A group of subscribers that have the same query, key, arguments and user. They share each run of
 * the query and its response.
 */
interface Shared {
  readonly query: string
  readonly keyHash: number
  readonly share: SubscriptionShare
  readonly subscribers: Set<Subscriber>
  /**
   * The subscribers that have not received their first result. That result must come from a run
   * that started after they subscribed, so that it reflects all commands that had completed by
   * then.
   */
  readonly joining: Set<Subscriber>
  response: string
  isStale: boolean
  /**
   * The run of the query that is still waiting for a response, if any. `joined` lists the
   * subscribers that were in `joining` when the run began. The run's response will be their first
   * result.
   */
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

  /** @throws QuorateError `LIMIT_EXCEEDED` if the subscription exceeds the memory limits */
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

  /**
   * Runs a query and publishes its response. It retries after temporary errors for as long as the
   * query has subscribers. Never rejects.
   */
  async #run(shared: Shared): Promise<void> {
    const { clock, queue, newCall } = this.#context
    const call = (shared.call ??= { query: newCall(shared.query), joined: [...shared.joining] })
    const beganMs = clock.now()
    while (shared.subscribers.size > 0) {
      try {
        const response = await queue.run(shared.share.user, call.query)
        if (response !== POSTPONED) return this.#publish(shared, response, call.joined)
        // The shard has postponed the query because the query is slow. Return instead of retrying
        // in this loop, because the shard's other subscriptions wait until this method returns.
        // `#refresh` then starts the retry.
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
      // Copy the response. It is a substring of the shard's reply to a whole batch of queries, and
      // would keep all of that reply in memory.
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
    // If a run is pending, the query must still count toward the memory limits. `#refresh` releases
    // its memory when the run ends. Releasing the memory here would let a client fill the query
    // queue without limit by subscribing and cancelling repeatedly.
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
