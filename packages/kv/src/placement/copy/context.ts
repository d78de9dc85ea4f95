// What the copies of splits, merges and reshards work with.
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { ShardInfo } from '../../machine/query.ts'
import type { ByteRange, SentEntry } from '../../machine/range-transfer-command.ts'
import type { FeedPage, FeedRequest } from '../../protocol/range-feed.ts'
import type { TimeShiftContext } from '../ranges/time-shift.ts'

const CALL_MS = 5_000
/** The options of a call that carries no keys. */
export const CALL: CallOptions = { timeoutMs: CALL_MS }
/** An attempt gets no more time from a longer call. */
const COPY_MAX_MS = 60_000
const KEYS_PER_PAGE = 2_048
/** With the overhead of its entries, a page usually fits into one piece. */
const PAGE_BYTES = 245_760

/** The tools of a copy. */
export interface CopyContext extends TimeShiftContext {
  /** Reads the source's feed of changed keys. Without a feed, the copy compares all keys after the seal. */
  readFeed?(request: FeedRequest, options: CallOptions): Promise<FeedPage>
  /** Most bytes of one command. */
  readonly commandBytesMax: number
  /**
   * Waits until this many bytes may be copied.
   *
   * @param isUrgent - counts them without a wait, since the keys are served by no shard meanwhile
   */
  limitRate(bytes: number, isUrgent: boolean): Promise<void>
  /** Waits, briefly, until no other transfer keeps keys unserved. */
  giveWay?(): Promise<unknown> | undefined
  isStopped(): boolean
  /** Ends the calls that copy keys. */
  readonly signal?: AbortSignal | undefined
}

/** Entries in the order of their keys. */
export interface SentPage {
  readonly entries: readonly SentEntry[]
  readonly more: boolean
}

/** The options of calls with pages and pieces. Their time doubles with each failure of the copy, as the link may be slow. */
export function copyingOptions({ signal }: CopyContext, failures: number): CallOptions {
  return { timeoutMs: Math.min(CALL_MS * 2 ** failures, COPY_MAX_MS), signal }
}

export function infoOf(
  { router }: CopyContext,
  shard: ShardId,
): Promise<ShardInfo & { readonly revision: number }> {
  return router.query(shard, { type: 'info' }, CALL, 'the status of a shard')
}

/** The first stored entries of a range, whether or not the shard serves them. */
export function readPage(
  { router }: CopyContext,
  shard: ShardId,
  { start, end }: ByteRange,
  keysOnly: boolean,
  options: CallOptions,
): Promise<SentPage> {
  const bounds = { start, end, reverse: false, keysOnly }
  const limits = { limit: KEYS_PER_PAGE, bytesMax: PAGE_BYTES }
  return router.query(shard, { type: 'sent', ...bounds, ...limits }, options, 'copying keys')
}

/** The last stored key of a range, whether or not the shard serves it. */
export async function readLastKey(
  { router }: CopyContext,
  shard: ShardId,
  range: ByteRange,
  options: CallOptions,
): Promise<Uint8Array | undefined> {
  const last = { ...range, reverse: true, keysOnly: true, limit: 1, bytesMax: PAGE_BYTES }
  const { entries } = await router.query(shard, { type: 'sent', ...last }, options, 'copying keys')
  return entries[0]?.key
}

/** Where the next page starts; `undefined` after the last page. */
export function nextStart({ entries, more }: SentPage): Uint8Array | undefined {
  const last = entries.at(-1)
  return more && last !== undefined ? afterKey(last.key) : undefined
}

export function afterKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

export function stopped(): QuorateError {
  return new QuorateError('CLOSED', 'the management of the placement is being stopped')
}
