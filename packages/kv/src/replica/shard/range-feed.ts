// Tracks the keys that change while a split or merge copies a range, and delays writes that would outrun the copy (ADR 7).
// Nothing here is replicated: a copy whose feed is lost compares the whole range instead.
import { QuorateError } from '@quorate/core'
import type { Clock, Timer } from '@quorate/core'
import { rawKeyBytes } from '../../key.ts'
import type { RawKey } from '../../key.ts'
import { holds, rangeFromJson } from '../../machine/key-range.ts'
import type { KeyRange } from '../../machine/key-range.ts'
import type { SentEntry } from '../../machine/range-transfer-command.ts'
import type { KeyTracker, ReplicaMachine } from '../../machine/shard-machine.ts'
import { encodeFeedPage } from '../../protocol/range-feed.ts'
import type { FeedRequest } from '../../protocol/range-feed.ts'

/** Writes wait above this backlog, which is half of what a copy advances between two reads of the feed. */
const BACKLOG_BYTES_MAX = 524_288
/** What a key costs besides its bytes, so that a backlog of small keys is quick to copy too. */
const KEY_COST_BYTES = 128
const PAGE_BYTES = 262_144
/** Delayed writes proceed after this long, unless the backlog has grown to these bytes. */
const DELAY = { ms: 250, backlogBytesMax: 4_194_304 }
/** The move rate may slow a copy without limit, so the shard's growth delays a write for no longer than this. */
const GROWTH_DELAY_MS_MAX = 2_000
/** A feed that has not been read for so long delays nothing, and later ends. Its reader may have failed. */
const UNREAD_MS = { delays: 2_000, ends: 60_000 }
const KEYS_MAX = 262_144

interface Feed {
  /** Unique, so that a request that another leader or an earlier feed has answered is never continued here. */
  readonly id: string
  readonly range: KeyRange
  readonly tracker: KeyTracker
  /** The changed keys, with their costs. */
  readonly keys: Map<RawKey, number>
  bytes: number
  /**
   * While the range is read: how far, and the size above which the shard's growth counts as backlog. A shard that
   * doubled during each split would never get smaller.
   */
  pass?: { readonly at: string; shardBytesMax: number } | undefined
  pages: number
  readAtMs: number
  /** For a retry. */
  last?: { readonly after: string; readonly page: Uint8Array }
}

/** The feed of one replica. A new one replaces the previous one. */
export class RangeFeed {
  readonly #machine: Pick<ReplicaMachine, 'trackKeys' | 'revision' | 'info'>
  readonly #clock: Clock
  readonly #host: string
  readonly #delayed: (() => void)[] = []
  #feed: Feed | undefined
  #opened = 0
  #timer: Timer | undefined

  constructor(
    machine: Pick<ReplicaMachine, 'trackKeys' | 'revision' | 'info'>,
    clock: Clock,
    host: string,
  ) {
    this.#machine = machine
    this.#clock = clock
    this.#host = host
  }

  /** Whether a write must go through {@link RangeFeed.delay}. */
  get isBehind(): boolean {
    return this.#delayed.length > 0 || this.#exceeds(BACKLOG_BYTES_MAX)
  }

  /** Calls `write`, which must not throw, once the copy has caught up, in order of arrival. */
  delay(write: () => void): void {
    this.#delayed.push(write)
    this.#timer ??= this.#clock.setTimer(DELAY.ms, () => this.#onDelayOver(DELAY.ms))
  }

  /** @throws QuorateError `COMPACTED` if the feed may have missed a change */
  answer({ range, unread, after }: FeedRequest, pageBytesMax: number): Uint8Array {
    if (after === undefined) return this.#open(rangeFromJson(range))
    const feed = this.#feed
    if (feed?.last?.after === after) return feed.last.page
    if (feed === undefined || after !== positionOf(feed) || !feed.tracker.isLive())
      throw new QuorateError('COMPACTED', 'the changes of the range are no longer tracked')
    // First, so that a retry after a failed read finds the feed lost.
    feed.pages++
    feed.readAtMs = this.#clock.now()
    const entries = take(feed, unread && rangeFromJson(unread), Math.min(PAGE_BYTES, pageBytesMax))
    const page = encodeFeedPage({ position: positionOf(feed), entries, more: feed.keys.size > 0 })
    feed.last = { after, page }
    if (unread?.start !== feed.pass?.at) {
      const before = feed.pass?.shardBytesMax ?? this.#machine.info().bytes
      feed.pass = unread && { at: unread.start, shardBytesMax: before + BACKLOG_BYTES_MAX }
    }
    if (!this.#exceeds(BACKLOG_BYTES_MAX)) this.#release()
    return page
  }

  /** Ends the current feed. */
  close(): void {
    this.#feed?.tracker.stop()
    this.#feed = undefined
    this.#release()
  }

  #open(range: KeyRange): Uint8Array {
    this.close()
    const id = [this.#host, this.#clock.wallNow(), this.#machine.revision, ++this.#opened].join('/')
    const tracker = this.#machine.trackKeys((key, bytes) => this.#changed(feed, key, bytes))
    const feed: Feed = {
      id,
      range,
      tracker,
      keys: new Map(),
      bytes: 0,
      pages: 0,
      readAtMs: this.#clock.now(),
    }
    this.#feed = feed
    return encodeFeedPage({ position: positionOf(feed), entries: [], more: false })
  }

  #changed(feed: Feed, key: RawKey, valueBytes: number): void {
    if (feed.keys.size >= KEYS_MAX || this.#clock.now() - feed.readAtMs > UNREAD_MS.ends) {
      // Not `close`, since no write may be proposed while a command is applied.
      feed.tracker.stop()
      Object.assign(feed, { bytes: 0, pass: undefined, last: undefined }).keys.clear()
    } else if (holds(feed.range, key)) {
      const cost = KEY_COST_BYTES + key.length + valueBytes
      feed.bytes += cost - (feed.keys.get(key) ?? 0)
      feed.keys.set(key, cost)
    }
  }

  #exceeds(bytes: number): boolean {
    const feed = this.#feed
    if (feed === undefined || this.#clock.now() - feed.readAtMs >= UNREAD_MS.delays) return false
    const grown = feed.pass ? this.#machine.info().bytes - feed.pass.shardBytesMax : 0
    return Math.max(feed.bytes, grown) > bytes
  }

  #onDelayOver(waitedMs: number): void {
    if (this.#feed !== undefined && waitedMs >= GROWTH_DELAY_MS_MAX) this.#feed.pass = undefined
    if (!this.#exceeds(DELAY.backlogBytesMax)) return this.#release()
    this.#timer = this.#clock.setTimer(DELAY.ms, () => this.#onDelayOver(waitedMs + DELAY.ms))
  }

  #release(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const write of this.#delayed.splice(0)) write()
  }
}

function positionOf({ id, pages }: Feed): string {
  return `${id}/${pages}`
}

/** Removes a page of keys from the backlog, and returns the entries of those that the copy will not read. */
function take(feed: Feed, unread: KeyRange | undefined, bytesMax: number): SentEntry[] {
  const entries: SentEntry[] = []
  let bytes = 0
  for (const [key, cost] of feed.keys) {
    if (key === unread?.start || !holds(unread, key)) {
      bytes += cost
      if (entries.length > 0 && bytes > bytesMax) break
      entries.push({ key: rawKeyBytes(key), stored: feed.tracker.get(key) })
    }
    feed.keys.delete(key)
    feed.bytes -= cost
  }
  return entries
}
