// Carries out a range transfer: copies keys to the target shard while the source continues to serve
// them, stops the source for the remaining changes, and lets the target serve them. Each step
// depends only on the state of both shards, so another leader can continue from any point.
import type { ShardHandover, ShardPlacement } from '@quorate/cluster'
import { QuorateError, compareBytes } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { rawKey, rawKeyBytes } from '../../key.ts'
import type { RawKey } from '../../key.ts'
import { rangeBytes, rangeFromJson, rangeJson, rangeOfBytes } from '../../machine/key-range.ts'
import type { ShardInfo } from '../../machine/query.ts'
import type { ByteRange, SentEntry } from '../../machine/range-transfer-command.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'
import type { FeedPage, FeedRequest } from '../../protocol/range-feed.ts'
import { epochAfterKeep } from '../map/range-changes.ts'
import { hasMappedRange, isAsMapped, notAsMapped } from './ownership-checks.ts'
import { hasLifetime, isEitherAhead, shifted, timeShiftMs } from './time-shift.ts'
import type { TimeShiftContext } from './time-shift.ts'

const CALL_MS = 5_000
const CALL: CallOptions = { timeoutMs: CALL_MS }
/** An attempt gets no more time from a longer call. */
const COPY_MAX_MS = 60_000
const KEYS_PER_PAGE = 2_048
/** With the overhead of its entries, a page usually fits into one piece. */
const PAGE_BYTES = 245_760
/** Most entries that one command deletes. On disk, one read must return them and one more. */
export const FORGET_MAX = 512
/** Most entries of one piece, and most bytes of it: no more than half of what a command may have. */
const PIECE_ENTRIES = 1_024
const PIECE_BYTES = 262_144
/** Bytes that an entry needs in a command besides its key and value. */
const ENTRY_OVERHEAD_BYTES = 24
/** The feed of changed keys is read after so many pages of the range, for at most so many pages of its own. */
const FEED = { everyPages: 4, pagesMax: 16 }
/** Keys that no shard serves wait only this long for the source's leader. Any replica can be compared instead. */
const LAST_CHANGES_MS = 2_000
/** Without a feed, the range is compared again until this many changes are left. */
const CHANGES_LEFT_MAX = 64
const PASSES_MAX = 5
/** Log time that is ahead runs slower, so the difference between two shards changes by 100 ms in this time. */
const SHIFT_VALID_MS = 100_000

/** What a range transfer works with. */
export interface RangeTransferContext extends TimeShiftContext {
  /** Reads the source's feed of changed keys. Releases up to 0.2.0 refuse the request. */
  readFeed?(request: FeedRequest, options: CallOptions): Promise<FeedPage>
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /**
   * Waits until this many bytes may be copied.
   *
   * @param isUrgent - counts them without a wait, since the keys are served by no shard meanwhile
   */
  limitRate(bytes: number, isUrgent: boolean): Promise<void>
  /** Called before the source stops serving the keys. */
  onYield?(): void
  /** Waits, briefly, until no other transfer keeps keys unserved. */
  giveWay?(): Promise<unknown> | undefined
  /** Whether every host refuses a `yield` that names an epoch which the shard has left behind. */
  refusesOutdated(): Promise<boolean>
  /** Whether every host knows the steps that abandon a split. */
  canAbandon(): Promise<boolean>
  readonly stalled: StalledSplits
  change(command: ShardMapChange): Promise<void>
  isStopped(): boolean
  /** Ends calls that copy keys, and that of {@link hasYielded}. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Completes a range transfer from any point, or abandons a split whose new shard does not answer.
 *
 * @param failures - how often it has failed; the time for a page or piece doubles with each, as the line may be slow
 */
export async function transferRange(
  context: RangeTransferContext,
  shard: ShardId,
  held: ShardPlacement,
  receiver: ShardPlacement,
  failures: number = 0,
): Promise<void> {
  const { handover } = held
  if (handover === undefined) return
  const timeoutMs = Math.min(CALL_MS * 2 ** failures, COPY_MAX_MS)
  const copying = { timeoutMs, signal: context.signal }
  const type = await new RangeTransfer(context, shard, handover, copying).run(held, receiver)
  await context.change({ type, shard, handover: handover.id })
}

/** Whether a shard has stopped serving the keys of its current transfer; `false` where it does not answer. */
export async function hasYielded(
  { router, signal }: RangeTransferContext,
  shard: ShardId,
  { id }: ShardHandover,
): Promise<boolean> {
  const asked = router.query(shard, { type: 'info' }, { ...CALL, signal }, 'the status of a shard')
  const info = await asked.catch(() => undefined)
  return info?.ownership.outgoing?.handover === id
}

/** Makes a shard delete transferred keys. */
export async function forgetGiven(
  { router, change, isStopped, giveWay }: RangeTransferContext,
  shard: ShardId,
  handover: number,
): Promise<void> {
  const route = router.routes.route(shard)
  const command = { type: 'forget', handover, max: FORGET_MAX } as const
  // One at a time, since the shard's writes wait behind them.
  for (;;) {
    await giveWay?.()
    if (isStopped()) throw stopped()
    if ((await router.propose(command, route, CALL)).succeeded) break
  }
  await change({ type: 'forgotten', shard, handover })
}

class RangeTransfer {
  readonly #context: RangeTransferContext
  readonly #from: ShardId
  readonly #transfer: ShardHandover
  readonly #range: ByteRange
  /** For calls with pages and pieces. */
  readonly #copying: CallOptions
  #token = 0
  #piece = 0
  /** The last piece, which is installed while the next page is read. */
  #installing: Promise<unknown> | undefined
  /** The position in the feed; `undefined` if there is none, or it was lost. */
  #feedAt: string | undefined
  /** Whether the giver serves the keys no more. */
  #isGiven = false
  #toEpoch = 0
  /** How far the receiver's time is ahead of the giver's, and until when that counts; read for keys with a lifetime. */
  #shift = { ms: 0, untilMs: Number.NEGATIVE_INFINITY }
  /** The shift with which each key was sent, unless it was 0. */
  readonly #sentShifts = new Map<RawKey, number>()

  constructor(
    context: RangeTransferContext,
    from: ShardId,
    transfer: ShardHandover,
    copying: CallOptions,
  ) {
    this.#copying = copying
    this.#context = context
    this.#from = from
    this.#transfer = transfer
    this.#range = rangeBytes(rangeFromJson(transfer))
  }

  /** Ends with the receiver serving the keys, or with the giver keeping them. */
  async run(giver: ShardPlacement, receiver: ShardPlacement): Promise<'handed' | 'abandoned'> {
    const { router, stalled } = this.#context
    const { id, to } = this.#transfer
    const [giverEpoch, receiverEpoch] = [giver.epoch + 1, receiver.epoch + 1]
    // Both shards of a split are asked at once, since other transfers wait while neither answers.
    const asked = receiver.range === undefined && this.#info(this.#from).catch(() => undefined)
    let target: ShardInfo
    try {
      target = await this.#info(to)
    } catch (error) {
      if (asked !== false && (await this.#keep(giver, await asked))) return 'abandoned'
      throw error
    }
    this.#toEpoch = target.epoch
    stalled.forget(to)
    if (target.ownership.received === id) return 'handed'
    // A release before 0.1.0 begins a merge unchecked, and no shard serves its keys once they are yielded.
    const fits = target.ownership.incoming?.handover === id ? hasMappedRange : isAsMapped
    if (!fits(target.ownership, receiver)) throw notAsMapped(to)
    const receive = { type: 'receive', handover: id, ...this.#range } as const
    const { revision: token } = await router.propose(receive, router.routes.route(to), CALL)
    this.#token = token
    const source = (await this.#info(this.#from)).ownership
    if (source.received === id) return 'abandoned'
    this.#isGiven = source.outgoing?.handover === id
    if (!this.#isGiven) {
      if (!isAsMapped(source, giver)) throw notAsMapped(this.#from)
      await this.#copyWhileServed()
      this.#context.onYield?.()
      await this.#installing
      const given = { type: 'yield', handover: id, to, next: giverEpoch, ...this.#range } as const
      // Replicas of the first 0.0.0 build apply it with any version, and all replicas must do the same.
      const epoch = (await this.#context.refusesOutdated()) ? giverEpoch : undefined
      await router.propose({ ...given, epoch }, router.routes.route(this.#from), CALL)
      this.#isGiven = true
    }
    await this.#copyChanged(Infinity)
    if (this.#feedAt === undefined) await this.#copy()
    const { outgoing } = (await this.#info(this.#from)).ownership
    await this.#installing
    if (outgoing?.handover !== id) throw new QuorateError('CONFLICT', 'the source kept the keys')
    const { revision } = outgoing
    const own = { type: 'own', handover: id, token, next: receiverEpoch, revision } as const
    await router.propose({ ...own, from: this.#from }, router.routes.route(to), CALL)
    return 'handed'
  }

  /** Lets the giver keep the keys if only the receiver has been silent for too long; resolves with whether it keeps them. */
  async #keep(giver: ShardPlacement, source: ShardInfo | undefined): Promise<boolean> {
    const { router, stalled, canAbandon } = this.#context
    const { id, to } = this.#transfer
    if (source === undefined) {
      stalled.forget(to)
      return false
    }
    const { received } = source.ownership
    if (received === id) return true
    // It has yielded, or has missed an earlier transfer.
    if (!hasMappedRange(source.ownership, giver)) return false
    if (!stalled.stalls(to) || !(await canAbandon())) return false
    const next = epochAfterKeep(giver)
    const keep = { type: 'keep', handover: id, epoch: giver.epoch, next } as const
    await router.propose(keep, router.routes.route(this.#from), CALL)
    stalled.forget(to)
    return true
  }

  async #info(shard: ShardId): Promise<ShardInfo> {
    return this.#context.router.query(shard, { type: 'info' }, CALL, 'the status of a shard')
  }

  /** One pass is enough if the feed lasts, since it has every key that changes behind the pass. */
  async #copyWhileServed(): Promise<void> {
    const { start, end } = this.#range
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      await this.#readFeed()
      const isEmpty = (await this.#page(this.#transfer.to, start, end, true)).entries.length === 0
      const changes = await (isEmpty ? this.#fill() : this.#copy())
      await this.#copyChanged(FEED.pagesMax)
      if (this.#feedAt !== undefined || changes <= CHANGES_LEFT_MAX) return
    }
  }

  /** Copies the range to an empty receiver, up to its present last key, and resolves with the number of keys. */
  async #fill(): Promise<number> {
    const { router, isStopped } = this.#context
    const query = {
      type: 'sent',
      ...this.#range,
      reverse: true,
      keysOnly: true,
      limit: 1,
      bytesMax: PAGE_BYTES,
    } as const
    const [final] = (await router.query(this.#from, query, this.#copying, 'copying keys')).entries
    let count = 0
    for (let { start } = this.#range, pages = 1; ; pages++) {
      if (isStopped()) throw stopped()
      await this.#context.giveWay?.()
      const { entries, more } = await this.#page(this.#from, start, this.#range.end, false)
      await this.#send(await this.#inTargetTime(entries))
      count += entries.length
      const last: SentEntry | undefined = entries.at(-1)
      if (!more || !last || !final || compareBytes(last.key, final.key) >= 0) return count
      start = afterKey(last.key)
      if (pages % FEED.everyPages === 0)
        await this.#copyChanged(FEED.pagesMax, { start: last.key, end: final.key })
    }
  }

  /** Copies the keys that the feed has. It must not overlap the read of a page, which could then install an older value. */
  async #copyChanged(pagesMax: number, unread?: ByteRange): Promise<void> {
    for (let pages = 0; pages < pagesMax && this.#feedAt !== undefined; pages++) {
      const page = await this.#readFeed(unread)
      await this.#send(await this.#inTargetTime(page?.entries ?? []), false)
      if (page?.more === false) return
    }
  }

  /** Reads the next page, or begins a feed. Any failure loses the feed, since the page may have been taken. */
  async #readFeed(unread?: ByteRange): Promise<FeedPage | undefined> {
    const { start, end } = this.#transfer
    const request: FeedRequest = {
      op: 'range-feed',
      shard: this.#from,
      range: { start, ...(end && { end }) },
      after: this.#feedAt,
      unread: unread && rangeJson(rangeOfBytes(unread)),
    }
    const options = this.#isGiven ? { ...this.#copying, timeoutMs: LAST_CHANGES_MS } : this.#copying
    const page = await this.#context.readFeed?.(request, options).catch(() => undefined)
    this.#feedAt = page?.position
    return page
  }

  /** Makes the receiver's entries those of the giver; resolves with how many differed. */
  async #copy(): Promise<number> {
    let changes = 0
    let start: Uint8Array | undefined = this.#range.start
    while (start !== undefined) {
      if (this.#context.isStopped()) throw stopped()
      const page = await this.#page(this.#from, start, this.#range.end, true)
      const last = page.entries.at(-1)
      const next: Uint8Array | undefined =
        page.more && last !== undefined ? afterKey(last.key) : undefined
      const there = await this.#versions(start, next ?? this.#range.end)
      changes += await this.#install(page.entries, there)
      await this.#copyChanged(FEED.pagesMax)
      start = next
    }
    return changes
  }

  /** Updates the target's part of a page to that of the source. */
  async #install(
    entries: readonly SentEntry[],
    there: ReadonlyMap<RawKey, SentEntry>,
  ): Promise<number> {
    const gone = new Map(there)
    const wanted = new Set<RawKey>()
    for (const entry of entries) {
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
      const page = await this.#page(this.#from, start, end, false)
      const chosen = page.entries.filter(({ key }) => wanted.has(rawKey(key)))
      await this.#send(await this.#inTargetTime(chosen))
      const shown: SentEntry | undefined = page.entries.at(-1)
      start = page.more && shown !== undefined ? afterKey(shown.key) : undefined
    }
    return removed.length + wanted.size
  }

  async #inTargetTime(entries: readonly SentEntry[]): Promise<readonly SentEntry[]> {
    if (!entries.some(hasLifetime)) return entries
    const { clock } = this.#context.router
    if (clock.now() >= this.#shift.untilMs) {
      const { to } = this.#transfer
      const ends = { from: this.#from, to, toEpoch: this.#toEpoch, isGiven: this.#isGiven }
      const mayDiffer = await isEitherAhead(this.#context, ends, this.#copying)
      const ms = mayDiffer ? await timeShiftMs(this.#context, ends, this.#copying) : 0
      this.#shift = { ms, untilMs: clock.now() + SHIFT_VALID_MS }
    }
    const shiftMs = this.#shift.ms
    for (const { key } of entries.filter(hasLifetime)) {
      if (shiftMs === 0) this.#sentShifts.delete(rawKey(key))
      else this.#sentShifts.set(rawKey(key), shiftMs)
    }
    return entries.map((entry) => shifted(entry, shiftMs))
  }

  /** @param isLimited - new writes are exempt from the move rate, as in a move, or the copy might never catch up */
  async #send(entries: readonly SentEntry[], isLimited: boolean = true): Promise<void> {
    const { router, limitRate, commandBytesMax } = this.#context
    const { id, to } = this.#transfer
    const bytesMax = Math.min(PIECE_BYTES, commandBytesMax / 2)
    for (const { bytes, entries: some } of pieces(entries, bytesMax)) {
      if (isLimited) await limitRate(bytes, this.#isGiven)
      const piece = ++this.#piece
      const install = { type: 'install', handover: id, token: this.#token, piece } as const
      await this.#installing
      this.#installing = router.propose(
        { ...install, entries: some },
        router.routes.route(to),
        this.#copying,
      )
      // The next step reports a failure.
      this.#installing.catch(() => {})
    }
  }

  /** What the receiver has of a stretch. */
  async #versions(from: Uint8Array, end: Uint8Array): Promise<ReadonlyMap<RawKey, SentEntry>> {
    const found = new Map<RawKey, SentEntry>()
    let start: Uint8Array | undefined = from
    while (start !== undefined) {
      const page = await this.#page(this.#transfer.to, start, end, true)
      for (const entry of page.entries) found.set(rawKey(entry.key), entry)
      const last: SentEntry | undefined = page.entries.at(-1)
      start = page.more && last !== undefined ? afterKey(last.key) : undefined
    }
    return found
  }

  async #page(
    shard: ShardId,
    start: Uint8Array,
    end: Uint8Array,
    keysOnly: boolean,
  ): Promise<{ readonly entries: readonly SentEntry[]; readonly more: boolean }> {
    if (shard !== this.#from) await this.#installing
    const bounds = { start, end, reverse: false, keysOnly }
    const limits = { limit: KEYS_PER_PAGE, bytesMax: PAGE_BYTES }
    const query = { type: 'sent', ...bounds, ...limits } as const
    return this.#context.router.query(shard, query, this.#copying, 'copying keys')
  }
}

interface Piece {
  readonly entries: readonly SentEntry[]
  /** Bytes of their keys and values. */
  readonly bytes: number
}

/** Entries in portions that fit into a command each, one larger entry excepted. */
function* pieces(entries: readonly SentEntry[], bytesMax: number): Generator<Piece> {
  let some: SentEntry[] = []
  let bytes = 0
  for (const entry of entries) {
    const size = entry.key.length + (entry.stored?.value.length ?? 0)
    const inAll = bytes + size + (some.length + 1) * ENTRY_OVERHEAD_BYTES
    if (some.length === PIECE_ENTRIES || (some.length > 0 && inAll > bytesMax)) {
      yield { entries: some, bytes }
      some = []
      bytes = 0
    }
    some.push(entry)
    bytes += size
  }
  if (some.length > 0) yield { entries: some, bytes }
}

function afterKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

function stopped(): QuorateError {
  return new QuorateError('CLOSED', 'the management of the placement is being stopped')
}

/**
 * Times the splits whose new shard does not answer although the old one does. Such a group may never have a leader, for
 * example if most of its initial members have a repaired disk, and the old shard cannot be moved meanwhile.
 */
export class StalledSplits {
  readonly #clock: Pick<Clock, 'now'>
  readonly #patienceMs: number
  /** By new shard, on the monotonic clock. */
  readonly #since = new Map<ShardId, number>()

  constructor(clock: Pick<Clock, 'now'>, patienceMs: number) {
    this.#clock = clock
    this.#patienceMs = patienceMs
  }

  /** Only the old shard has answered; returns whether that has lasted for too long. */
  stalls(shard: ShardId): boolean {
    const now = this.#clock.now()
    const since = this.#since.get(shard) ?? now
    this.#since.set(shard, since)
    return now - since >= this.#patienceMs
  }

  /** The new shard has answered, or neither has: its time begins again. */
  forget(shard: ShardId): void {
    this.#since.delete(shard)
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
  }
}
