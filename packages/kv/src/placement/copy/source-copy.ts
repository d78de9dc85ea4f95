// Copies the keys of one source shard to their targets while the source serves them. A feed reports the keys that change
// meanwhile. If the feed is lost, or an earlier attempt has left keys in the targets, both sides are compared.
import { forEvery } from '@quorate/cluster/internal'
import { compareBytes } from '@quorate/core/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import { rawKey, rawKeyBytes } from '../../key.ts'
import type { RawKey } from '../../key.ts'
import { rangeBytes, rangeFromJson, rangeJson, rangeOfBytes } from '../../machine/key-range.ts'
import type { RangeJson } from '../../machine/key-range.ts'
import type { ByteRange, SentEntry } from '../../machine/range-transfer-command.ts'
import type { FeedPage, FeedRequest } from '../../protocol/range-feed.ts'
import { hasLifetime, isEitherAhead, shifted, timeShiftMs } from '../ranges/time-shift.ts'
import { afterKey, nextStart, readLastKey, readPage, stopped } from './context.ts'
import type { CopyContext, SentPage } from './context.ts'
import type { Receiver } from './receiver.ts'

/** The feed of changed keys is read after so many pages of the range, for at most so many pages of its own. */
const FEED = { everyPages: 4, pagesMax: 16 }
/** Keys that no shard serves wait only this long for the source's leader. Any replica can be compared instead. */
const LAST_CHANGES_MS = 2_000
/** Without a feed, the range is compared again until this many changes are left. */
const CHANGES_LEFT_MAX = 64
const PASSES_MAX = 5
/** Log time that is ahead runs slower, so the difference between two shards changes by 100 ms in this time. */
const SHIFT_VALID_MS = 100_000

/** Which keys go from where to where. */
export interface KeyFlow {
  readonly range: RangeJson
  /** Whether the targets keep the keys that their sources lack, because the sources may have been cleared. */
  readonly keepsKeys?: boolean
  sourceOf(key: Uint8Array): ShardId
  targetOf(key: Uint8Array): ShardId
  /** The current epoch of a target, which refuses later ones while it receives. */
  epochOf(target: ShardId): number
}

/** One source in one attempt. */
export class SourceCopy {
  readonly shard: ShardId
  /** Whether the source serves the keys no more. */
  isGiven = false
  readonly #context: CopyContext
  readonly #flow: KeyFlow
  readonly #range: ByteRange
  /** The targets that may get keys of this source, by shard. Keys of other targets are dropped. */
  readonly #receivers: ReadonlyMap<ShardId, Receiver>
  /** For calls with pages and pieces. */
  readonly #copying: CallOptions
  /** The position in the feed; `undefined` if there is none, or it was lost. */
  #feedAt: string | undefined
  /** How far each target's time is ahead of the source's, and until when that counts; read for keys with a TTL. */
  readonly #shifts = new Map<ShardId, { readonly ms: number; readonly untilMs: number }>()
  /** The shift with which each key was sent, unless it was 0. */
  readonly #sentShifts = new Map<RawKey, number>()

  constructor(
    context: CopyContext,
    shard: ShardId,
    flow: KeyFlow,
    receivers: readonly Receiver[],
    copying: CallOptions,
  ) {
    this.shard = shard
    this.#context = context
    this.#flow = flow
    this.#range = rangeBytes(rangeFromJson(flow.range))
    this.#receivers = new Map(receivers.map((receiver) => [receiver.shard, receiver]))
    this.#copying = copying
  }

  /**
   * One pass is enough if the feed lasts, since it has every key that changes behind the pass.
   *
   * @param isEmpty - whether the targets have no key of this source
   */
  async copyWhileServed(isEmpty: boolean): Promise<void> {
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      await this.#readFeed()
      const changes = await (isEmpty && pass === 0 ? this.#fill() : this.#copy())
      await this.#copyChanged(FEED.pagesMax)
      if (this.#feedAt !== undefined || changes <= CHANGES_LEFT_MAX) return
    }
  }

  /** Copies recent changes while other sources are still copied. A lost feed is replaced before the seal. */
  async keepUp(): Promise<void> {
    if (this.#feedAt === undefined) return
    await this.#copyChanged(FEED.pagesMax)
    if (this.#feedAt === undefined) await this.copyWhileServed(false)
  }

  /** Copies all changes up to the seal. */
  async copyRest(): Promise<void> {
    await this.#copyChanged(Infinity)
    if (this.#feedAt === undefined) await this.#copy()
  }

  /** Copies the range to empty targets, up to its present last key, and resolves with the number of keys. */
  async #fill(): Promise<number> {
    const { isStopped } = this.#context
    const final = await readLastKey(this.#context, this.shard, this.#range, this.#copying)
    let count = 0
    for (let { start } = this.#range, pages = 1; ; pages++) {
      if (isStopped()) throw stopped()
      await this.#context.giveWay?.()
      const { entries, more } = await this.#page(start, this.#range.end, false)
      await this.#send(entries)
      count += entries.length
      const last: SentEntry | undefined = entries.at(-1)
      if (!more || !last || !final || compareBytes(last.key, final) >= 0) return count
      start = afterKey(last.key)
      if (pages % FEED.everyPages === 0)
        await this.#copyChanged(FEED.pagesMax, { start: last.key, end: final })
    }
  }

  /** Copies the keys that the feed has. It must not overlap the read of a page, which could then install an older value. */
  async #copyChanged(pagesMax: number, unread?: ByteRange): Promise<void> {
    for (let pages = 0; pages < pagesMax && this.#feedAt !== undefined; pages++) {
      const page = await this.#readFeed(unread)
      await this.#send(page?.entries ?? [], false)
      if (page?.more === false) return
    }
  }

  /** Reads the next page, or begins a feed. Any failure loses the feed, since the page may have been taken. */
  async #readFeed(unread?: ByteRange): Promise<FeedPage | undefined> {
    const { start, end } = this.#flow.range
    const request: FeedRequest = {
      op: 'range-feed',
      shard: this.shard,
      range: { start, ...(end && { end }) },
      after: this.#feedAt,
      unread: unread && rangeJson(rangeOfBytes(unread)),
    }
    const options = this.isGiven ? { ...this.#copying, timeoutMs: LAST_CHANGES_MS } : this.#copying
    const page = await this.#context.readFeed?.(request, options).catch(() => undefined)
    this.#feedAt = page?.position
    return page
  }

  /** Makes the entries of the targets those of the source; resolves with how many differed. */
  async #copy(): Promise<number> {
    // Keys that are appended during the pass are left to the feed or a later pass, or this one might never end.
    const end = this.isGiven ? this.#range.end : await this.#presentEnd()
    let changes = 0
    let start: Uint8Array | undefined = this.#range.start
    while (start !== undefined) {
      if (this.#context.isStopped()) throw stopped()
      const page = await this.#page(start, end, true)
      const next: Uint8Array | undefined = nextStart(page)
      const there = await this.#versions(start, next ?? end)
      changes += await this.#install(page.entries, there)
      await this.#copyChanged(FEED.pagesMax)
      start = next
    }
    return changes
  }

  /** The position after the last key of the source and its targets. A target may have keys that the source has deleted. */
  async #presentEnd(): Promise<Uint8Array> {
    const keys = await forEvery([...this.#receivers.values()], (to) => to.lastKey(this.#range))
    keys.push(await readLastKey(this.#context, this.shard, this.#range, this.#copying))
    const sorted = keys.filter((key) => key !== undefined).sort(compareBytes)
    return afterKey(sorted.at(-1) ?? this.#range.start)
  }

  /** Updates the targets' part of a page to that of the source. */
  async #install(
    entries: readonly SentEntry[],
    there: ReadonlyMap<RawKey, SentEntry>,
  ): Promise<number> {
    const gone = new Map(this.#flow.keepsKeys === true ? [] : there)
    const wanted = new Set<RawKey>()
    for (const entry of entries) {
      if (this.#receiverOf(entry.key) === undefined) continue
      const raw = rawKey(entry.key)
      gone.delete(raw)
      const copy = there.get(raw)?.stored
      const { stored } = shifted(entry, this.#sentShifts.get(raw) ?? 0)
      // A lease renewal changes only the expiry.
      if (copy?.version !== stored?.version || copy?.expiresMs !== stored?.expiresMs)
        wanted.add(raw)
    }
    const removed = [...gone.keys()].map((key) => ({ key: rawKeyBytes(key), stored: undefined }))
    await this.#send(removed)
    const sorted = [...wanted].sort()
    const [first] = sorted
    const last = sorted.at(-1)
    if (first === undefined || last === undefined) return removed.length
    let start: Uint8Array | undefined = rawKeyBytes(first)
    const end = afterKey(rawKeyBytes(last))
    while (start !== undefined) {
      const page = await this.#page(start, end, false)
      const chosen = page.entries.filter(({ key }) => wanted.has(rawKey(key)))
      await this.#send(chosen)
      start = nextStart(page)
    }
    return removed.length + wanted.size
  }

  /** @param isLimited - new writes are exempt from the move rate, as in a move, or the copy might never catch up */
  async #send(entries: readonly SentEntry[], isLimited: boolean = true): Promise<void> {
    const parts = new Map<Receiver, SentEntry[]>()
    for (const entry of entries) {
      const receiver = this.#receiverOf(entry.key)
      if (receiver === undefined) continue
      if (!parts.has(receiver)) parts.set(receiver, [])
      parts.get(receiver)?.push(entry)
    }
    const limitRate = (bytes: number): Promise<void> => this.#context.limitRate(bytes, this.isGiven)
    await forEvery([...parts], async ([receiver, part]) =>
      receiver.send(
        await this.#inTargetTime(part, receiver.shard),
        isLimited ? limitRate : undefined,
      ),
    )
  }

  #receiverOf(key: Uint8Array): Receiver | undefined {
    return this.#receivers.get(this.#flow.targetOf(key))
  }

  async #inTargetTime(entries: readonly SentEntry[], to: ShardId): Promise<readonly SentEntry[]> {
    if (!entries.some(hasLifetime)) return entries
    const { clock } = this.#context.router
    let shift = this.#shifts.get(to)
    if (shift === undefined || clock.now() >= shift.untilMs) {
      const ends = { from: this.shard, to, toEpoch: this.#flow.epochOf(to), isGiven: this.isGiven }
      const mayDiffer = await isEitherAhead(this.#context, ends, this.#copying)
      const ms = mayDiffer ? await timeShiftMs(this.#context, ends, this.#copying) : 0
      this.#shifts.set(to, (shift = { ms, untilMs: clock.now() + SHIFT_VALID_MS }))
    }
    const shiftMs = shift.ms
    for (const { key } of entries.filter(hasLifetime)) {
      if (shiftMs === 0) this.#sentShifts.delete(rawKey(key))
      else this.#sentShifts.set(rawKey(key), shiftMs)
    }
    return entries.map((entry) => shifted(entry, shiftMs))
  }

  /** What the targets have of this source's keys in a stretch. */
  async #versions(from: Uint8Array, end: Uint8Array): Promise<ReadonlyMap<RawKey, SentEntry>> {
    const found = new Map<RawKey, SentEntry>()
    await forEvery([...this.#receivers.values()], async (receiver) => {
      for (let start: Uint8Array | undefined = from; start !== undefined;) {
        const page: SentPage = await receiver.page({ start, end })
        for (const entry of page.entries)
          if (this.#flow.sourceOf(entry.key) === this.shard) found.set(rawKey(entry.key), entry)
        start = nextStart(page)
      }
    })
    return found
  }

  #page(start: Uint8Array, end: Uint8Array, keysOnly: boolean): Promise<SentPage> {
    return readPage(this.#context, this.shard, { start, end }, keysOnly, this.#copying)
  }
}
