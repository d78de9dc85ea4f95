// Keys that live as long as their owner: a lease gives them a lifetime and renews it, those of each shard
// together. The rule over shards is that of one key: without renewals each is gone after the lifetime.
import { QuorateError, equalBytes, isQuorateError, offAbort, onAbort } from '@quorate/core'
import type { CallOptions, Clock, ShardId, Timer } from '@quorate/core'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { KvValue, WriteResult } from '../kv.ts'
import type { KvStore, TransactionStep } from '../kv-store.ts'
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
  readonly store: Pick<KvStore, 'getMany' | 'put' | 'transact'>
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
  /** When the last write that was answered was sent. */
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
  /** No key was last written before it: a put need not look at all of them. */
  #oldest: Moment
  #expiryTimer: Timer | undefined
  #renewalTimer: Timer | undefined
  #hasEnded = false
  #failure: unknown
  #releasing: Promise<void> | undefined
  /** Whether renewals keep the version. On engines and older hosts each one is a write. */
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
      value: new Uint8Array(this.#format.toBytes(value, undefined, this.#format.isStrict)),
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

  /** How long all keys are certainly there. */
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
    // Without an answer there is time for a second attempt.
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
    // After a failure the keys of other shards need no other renewal.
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

  /** Renews or removes keys of one shard. Those that another caller has written since leave the lease. */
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
        // The keys must get one version.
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
      // The key may have expired instead: no timer runs for the time in which the machine was suspended.
      this.#checkExpiry()
      const raw = rawKey(first.key)
      // The key stays without a renewal, so the lease ends before it expires, unless a put is answered by then.
      if (mayBeOwn) return
      // Unless it was written again by this owner.
      if (this.#keys.get(raw) === first) this.#keys.delete(raw)
      return
    }
    const middle = group.length >> 1
    await settleAll([
      this.#write(group.slice(0, middle), type, options),
      this.#write(group.slice(middle), type, options),
    ])
  }

  /** Whether a key has the value of a put of this lease without an answer: its version looks like that of another caller. */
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
   * Learns the versions of keys of one shard; `false`: one has another value, is no longer of this put, or may have
   * expired, so that the next owner may have written the same value.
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
 * Waits for all writes, then throws the first failure. A renewal that began while an earlier one is in flight would
 * take that for the write of another caller.
 */
async function settleAll(writes: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(writes)).find((outcome) => outcome.status === 'rejected')
  if (failed !== undefined) throw failed.reason
}

/**
 * What is known of a key after a put. An uncertain renewal recognises the key by its value, so it may have taken over
 * the version of this put. A renewal in flight then succeeds, and only the record before the put learns its version.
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
