// A lease keeps keys alive while its owner runs. It exists only in the client: each key has its own
// TTL, which the lease renews every `ttlMs / 3`, in batches per shard. It follows two rules.
//
// 1. The signal aborts before any key can expire. The lease counts a TTL from when it sent the
//    write, which is earlier than the timestamp from which the shard counts.
// 2. A key that another client has overwritten is neither renewed nor deleted. Each renewal and
//    delete therefore compares the key's version, and a key with a foreign version leaves the
//    lease.
//
// The hard case is a write of the lease itself that got no response. It may have changed the
// version, which then looks foreign. Dropping that key would let it expire without a signal, so the
// lease reads the key, and recognizes its own write by the value.
import { QuorateError, equalBytes, isQuorateError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, ShardId, Timer } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { KvValue, WriteResult } from '../kv.ts'
import type { TransactionStep } from '../kv-store.ts'
import type { AdapterKv } from '../kv-view.ts'
import { plainValues, storedKey } from '../operations/entry.ts'
import type { ValueFormat } from '../operations/entry.ts'
import { renewalStep } from '../operations/steps.ts'
import type { Router } from '../routing/router.ts'
import type { KvKey } from '../tuple.ts'
import { isUncertain } from '../uncertain.ts'
import type { Lease } from '../kv-locks.ts'
import { FailedPuts } from './failed-puts.ts'
import { earlier, momentOf, remainingMs } from './lifetime.ts'
import type { Moment } from './lifetime.ts'

const RETRY_MS = 100
/** Most keys, and bytes of keys and values, that are renewed by one command. */
const GROUP_KEYS = 500
const GROUP_BYTES = 131_072

/** What a lease works with. */
export interface LeaseContext {
  readonly store: Pick<AdapterKv, 'getMany' | 'put' | 'transact'>
  readonly clock: Clock
  /** Aborted when the store is closed. */
  readonly closed: AbortSignal
  readonly router: Pick<Router, 'shardOf'>
}

/** A key of a lease. */
interface Leased {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The version of the put. */
  readonly putAt: number
  /** The version of the last known write. */
  version: number
  /** Whether a write without an answer may have made another version, or may still do so. */
  isUncertain: boolean
  /** When the last acknowledged write was sent. The lease counts the TTL from here. */
  sent: Moment
  /** The last renewal, which may still be in flight. */
  renewal?: Promise<unknown>
  /** Whether this lease has deleted the key. */
  isDeleted?: boolean
}

export class KeptKeys<V = KvValue> implements Lease<V> {
  readonly #format: ValueFormat<V, unknown>
  readonly #context: LeaseContext
  readonly #ttlMs: number
  readonly #keys = new Map<RawKey, Leased>()
  /** The puts in flight, with their keys and values. */
  readonly #writes = new Map<Promise<unknown>, Pick<Leased, 'key' | 'value'>>()
  readonly #failed = new FailedPuts()
  readonly #lost = new AbortController()
  readonly #onClosed = (): void => this.#lose('the store was closed')
  /** A lower bound on `sent` of all keys, cached so that a put need not visit every key. */
  #oldest: Moment
  #expiryTimer: Timer | undefined
  #renewalTimer: Timer | undefined
  #hasEnded = false
  #failure: unknown
  #releasing: Promise<void> | undefined
  /** Whether renewals keep the version. They change it on engines. */
  #keepsVersions: boolean

  constructor(
    context: LeaseContext,
    ttlMs: number,
    keepsVersions = false,
    format: ValueFormat<V, unknown> = plainValues as ValueFormat<never, unknown>,
  ) {
    this.#format = format
    this.#keepsVersions = keepsVersions
    this.#context = context
    this.#ttlMs = ttlMs
    this.#oldest = momentOf(context.clock)
    this.#scheduleRenewal(ttlMs / 3)
    if (context.closed.aborted) this.#onClosed()
    else onAbort(context.closed, this.#onClosed)
  }

  get size(): number {
    return this.#keys.size
  }

  get signal(): AbortSignal {
    // After a pause of the process, a program may read this before any timer has run.
    this.#checkExpiry()
    return this.#lost.signal
  }

  async put(key: KvKey, value: V, options: CallOptions = {}): Promise<WriteResult> {
    this.#checkExpiry()
    if (this.#hasEnded) throw new QuorateError('CLOSED', 'the lease has ended: acquire another one')
    const leased = {
      key: storedKey(this.#format, key),
      // Pooled bytes would keep their whole buffer alive for as long as the lease.
      value: new Uint8Array(this.#format.toBytes(value, undefined, true)),
      sent: momentOf(this.#context.clock),
    }
    const raw = rawKey(leased.key)
    const writing = this.#context.store.put(leased.key, leased.value, {
      ...options,
      ttlMs: this.#ttlMs,
    })
    this.#writes.set(writing, leased)
    try {
      const result = await writing
      const { version } = result
      // The answer to a later put may have overtaken this one.
      if ((this.#keys.get(raw)?.putAt ?? 0) < version) {
        this.#keys.set(raw, {
          ...leased,
          putAt: version,
          ...afterPut(this.#keys.get(raw), version),
        })
        this.#oldest = earlier(this.#oldest, leased.sent)
        this.#watchExpiry()
      }
      return result
    } catch (error) {
      if (isUncertain(error)) this.#failed.add(raw, leased.value)
      throw error
    } finally {
      this.#writes.delete(writing)
    }
  }

  async delete(key: KvKey, options: CallOptions = {}): Promise<boolean> {
    const raw = rawKey(storedKey(this.#format, key))
    const leased = this.#keys.get(raw)
    if (leased !== undefined) await this.#write([leased], 'delete', options)
    if (this.#keys.get(raw) === leased) this.#keys.delete(raw)
    return leased?.isDeleted === true
  }

  release(): Promise<void> {
    this.#releasing ??= this.#release()
    return this.#releasing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  async #release(): Promise<void> {
    this.#end()
    await Promise.allSettled(this.#writes.keys())
    // What cannot be removed expires.
    await this.#writeAll('delete', { timeoutMs: this.#ttlMs }).catch(() => {})
    this.#keys.clear()
  }

  /** The time until the oldest key may expire. */
  get #leftMs(): number {
    return remainingMs(this.#ttlMs, this.#oldest, momentOf(this.#context.clock))
  }

  /** Looks for the oldest key again: it may have been renewed or removed. */
  #findOldest(): void {
    this.#oldest = momentOf(this.#context.clock)
    for (const { sent } of this.#keys.values()) this.#oldest = earlier(this.#oldest, sent)
  }

  #scheduleRenewal(renewMs: number): void {
    this.#findOldest()
    this.#watchExpiry()
    this.#renewalTimer = this.#context.clock.setTimer(renewMs, () => this.#renew())
  }

  /** Sets the timer that aborts the signal before the oldest key can expire. */
  #watchExpiry(): void {
    this.#expiryTimer?.cancel()
    if (this.#hasEnded) return
    this.#expiryTimer = this.#context.clock.setTimer(Math.ceil(this.#leftMs), () => {
      this.#checkExpiry()
      this.#watchExpiry()
    })
  }

  #renew(): void {
    this.#findOldest()
    const leftMs = this.#leftMs
    if (this.#hasEnded || leftMs <= 0) return this.#checkExpiry()
    // Half of the remaining time, so that a lost response leaves time for a second attempt.
    this.#writeAll('touch', { timeoutMs: leftMs / 2 }).then(
      () => {
        if (!this.#hasEnded) this.#scheduleRenewal(this.#ttlMs / 3)
      },
      (error: unknown) => {
        this.#failure = error
        if (isQuorateError(error, 'NOT_SUPPORTED')) this.#keepsVersions = false
        if (isQuorateError(error, 'CLOSED')) return this.#onClosed()
        if (!this.#hasEnded) this.#scheduleRenewal(RETRY_MS)
      },
    )
  }

  #checkExpiry(): void {
    if (this.#hasEnded || this.#leftMs > 0) return
    this.#findOldest()
    if (this.#leftMs <= 0) this.#lose('it was not renewed in time')
  }

  #lose(why: string): void {
    if (this.#hasEnded) return
    this.#end()
    const message = `the lease was lost: ${why}; its keys expire`
    this.#lost.abort(new QuorateError('ABORTED', message, { cause: this.#failure }))
  }

  #end(): void {
    this.#hasEnded = true
    offAbort(this.#context.closed, this.#onClosed)
    this.#expiryTimer?.cancel()
    this.#renewalTimer?.cancel()
  }

  async #writeAll(type: 'touch' | 'delete', options: CallOptions): Promise<void> {
    // Skip recently written keys. While one shard fails, renewals are retried every `RETRY_MS`, and
    // would otherwise rewrite the keys of all healthy shards each time.
    const olderMs =
      type === 'touch' ? this.#context.clock.now() - this.#ttlMs / 6 : Number.POSITIVE_INFINITY
    const due = [...this.#keys.values()].filter(({ sent }) => sent.monotonicMs <= olderMs)
    await settleAll(
      this.#groups(due).map((group) => {
        const writing = this.#write(group, type, options)
        if (type === 'touch') for (const leased of group) leased.renewal = writing
        return writing
      }),
    )
  }

  /** Keys by shard, in parts that fit into a command. */
  #groups(keys: readonly Leased[]): readonly (readonly Leased[])[] {
    const groups: Leased[][] = []
    const open = new Map<ShardId | undefined, { readonly group: Leased[]; bytes: number }>()
    for (const leased of keys) {
      const shard = this.#context.router.shardOf(leased.key)
      const bytes = 2 * leased.key.length + leased.value.length
      let last = open.get(shard)
      const isFull =
        last === undefined || last.group.length === GROUP_KEYS || last.bytes + bytes > GROUP_BYTES
      if (last === undefined || isFull) {
        last = { group: [], bytes: 0 }
        open.set(shard, last)
        groups.push(last.group)
      }
      last.group.push(leased)
      last.bytes += bytes
    }
    return groups
  }

  /**
   * Renews or deletes keys of one shard in a transaction that compares all their versions.
   *
   * A failed comparison does not tell which key has changed. The group is therefore halved until
   * that key is alone, and the other keys succeed on the way. The same halving handles a group that
   * is too large for a command, or that a split has spread over two shards.
   */
  async #write(
    group: readonly Leased[],
    type: 'touch' | 'delete',
    options: CallOptions,
  ): Promise<void> {
    const sent = momentOf(this.#context.clock)
    const keepsVersion = type === 'touch' && this.#keepsVersions
    const step = ({ key }: Leased): TransactionStep => {
      if (keepsVersion) return renewalStep(key, this.#ttlMs)
      return type === 'touch' ? { type, key, ttlMs: this.#ttlMs } : { type, key }
    }
    /** Empty until the write is sent. It always compares versions: one that arrives late then changes nothing. */
    let conditions: readonly { readonly key: Uint8Array; readonly version: number }[] = []
    try {
      const uncertain = group.filter((leased) => leased.isUncertain)
      if (uncertain.length === 0 || (await this.#readVersions(uncertain, options))) {
        conditions = group.map(({ key, version }) => ({ key, version }))
        const body = { if: conditions, do: group.map(step) }
        // The result's `version` is recorded for every key, which is right only within one shard.
        const inOneShard = { ...options, singleShard: true }
        const { succeeded, version } = await this.#context.store.transact(body, inOneShard)
        if (succeeded) {
          const renewed = keepsVersion ? { sent } : { sent, version }
          const written = type === 'touch' ? renewed : { isDeleted: true }
          for (const leased of group) Object.assign(leased, written, { isUncertain: false })
          return
        }
      }
    } catch (error) {
      if (group.length === 1 || !needsSmallerGroups(error)) {
        if (isUncertain(error) && !keepsVersion)
          for (const leased of group) leased.isUncertain = true
        throw error
      }
    }
    const [first] = group
    if (group.length === 1 && first !== undefined) {
      const [compared] = conditions
      // The version may be that of a concurrent or late renewal, and not of another caller.
      if (type === 'delete') await Promise.allSettled([first.renewal])
      if (compared !== undefined && (first.isUncertain || first.version !== compared.version)) {
        return this.#write(group, type, options)
      }
      const mayBeOwn = type === 'touch' && (await this.#hasUnansweredValue(first, options))
      // The comparison also fails if the key has expired, as while the machine was suspended and no
      // timer ran. Check before dropping the key, or its expiry would never abort the signal.
      this.#checkExpiry()
      const raw = rawKey(first.key)
      // Keep the key although it cannot be renewed. Unless a put of it succeeds in time, the lease
      // then ends before the key expires.
      if (mayBeOwn) return
      // Another client has written the key. Drop it, unless this lease has put it again since.
      if (this.#keys.get(raw) === first) this.#keys.delete(raw)
      return
    }
    const middle = group.length >> 1
    await settleAll([
      this.#write(group.slice(0, middle), type, options),
      this.#write(group.slice(middle), type, options),
    ])
  }

  /** Whether a key holds the value of one of this lease's puts that is in flight or has failed. */
  async #hasUnansweredValue(leased: Leased, options: CallOptions): Promise<boolean> {
    const { key } = leased
    const raw = rawKey(key)
    const inFlight = (): readonly Pick<Leased, 'value'>[] =>
      [...this.#writes.values()].filter((put) => equalBytes(put.key, key))
    if (!this.#failed.mayConcern(raw) && inFlight().length === 0) return false
    const [entry] = await this.#context.store.getMany([key], options)
    const held = entry?.value
    if (held === undefined) return false
    const isInFlight = inFlight().some(({ value }) => equalBytes(value, held))
    return isInFlight || this.#failed.mayHaveWritten(raw, held)
  }

  /**
   * Adopts the current versions of keys after a write with an unknown outcome. Returns `false`
   * unless every key still has its value, has not been put again, and cannot have expired. The
   * value alone is no proof after an expiry, because the next owner may have written the same
   * value.
   */
  async #readVersions(group: readonly Leased[], options: CallOptions): Promise<boolean> {
    const keys = group.map(({ key }) => key)
    // Not a transaction: the values may fit neither into its command nor into its answer.
    const entries = await this.#context.store.getMany(keys, options)
    const now = momentOf(this.#context.clock)
    const isOwn = (leased: Leased, at: number): boolean =>
      entries[at] !== undefined &&
      equalBytes(entries[at].value, leased.value) &&
      this.#keys.get(rawKey(leased.key)) === leased &&
      remainingMs(this.#ttlMs, leased.sent, now) > 0
    if (!group.every(isOwn)) return false
    for (const [at, leased] of group.entries()) {
      leased.version = Math.max(leased.version, entries[at]?.version ?? 0)
    }
    return true
  }
}

/**
 * Waits for all writes, then throws the first failure. With `Promise.all`, the retry could start
 * while a renewal is still in flight, and mistake its new version for another client's write.
 */
async function settleAll(writes: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(writes)).find((outcome) => outcome.status === 'rejected')
  if (failed !== undefined) throw failed.reason
}

/**
 * The version to record when the response to a put arrives.
 *
 * Example: a key is put again with the same value, at version 8. Before the response arrives, a
 * renewal reads the key, recognizes the value, adopts version 8 and writes version 9. Only the
 * key's old record learns that. The new record is therefore marked uncertain, so that the next
 * renewal reads the version again.
 */
function afterPut(
  before: Leased | undefined,
  putAt: number,
): Pick<Leased, 'version' | 'isUncertain'> {
  const known = before?.version ?? 0
  return { version: Math.max(known, putAt), isUncertain: known >= putAt }
}

/** Whether nothing was written because a range was split between the keys, or the command was too large. */
function needsSmallerGroups(error: unknown): boolean {
  if (isQuorateError(error, 'LIMIT_EXCEEDED')) return !error.retryable
  return isQuorateError(error, 'CROSS_SHARD')
}
