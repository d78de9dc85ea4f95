// What a shard has of a lock, and the wait until that changes: a watch of one shard shows it, so that
// waiting callers need not ask again and again.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Clock, ShardId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { prefixEnd } from '../key.ts'
import { kvLimits } from '../limits.ts'
import type { RangeQuery } from '../machine/query.ts'
import { rangeAfter, rangeOf } from '../operations/bounds.ts'
import { plainValues } from '../operations/entry.ts'
import { readRange } from '../operations/read-range.ts'
import type { Router } from '../routing/router.ts'
import { retryIfKeysMoved, shardOf } from '../routing/moved-keys.ts'
import { nextChanges } from './next-changes.ts'
import { readRecord } from './records.ts'
import type { LockRecord } from './records.ts'

/** The unit of `idlePollsMax`: how long a poll without changes takes. */
const POLL_WAIT_MS = 1_250
/** Every change of a single holder is pushed, so the leader is read only as a safeguard. */
const HOLDER_WAIT_MS = 10_000
const RETRY_MS = 1_000
/** Enough that one of them is in the right shard, with any partitioner. */
const KEYS_MAX = 10_000

/** A key of a lock, and who has it. */
export interface Held extends LockRecord {
  readonly key: string
}

/** What a wait is for. */
export interface Awaited {
  /** The key to watch. */
  readonly key: string
  /** All keys that begin with it are watched instead: the part of them that is in the shard of `key`. */
  readonly prefix?: string | undefined
  /** The keys that are known, with their owners. */
  readonly held: readonly Pick<Held, 'key' | 'owner'>[]
  /** The wait ends in any case after the time of this many polls without a change. */
  readonly idlePollsMax?: number | undefined
}

/** The first of some keys that is in a shard; with sorted ranges, where names decide the place, the first one. */
export function keyInShard(
  router: Pick<Router, 'ranged' | 'shardOf'>,
  shard: ShardId | undefined,
  keyAt: (attempt: number) => string,
): string {
  let key = keyAt(0)
  for (let attempt = 1; attempt < KEYS_MAX && !router.ranged; attempt++) {
    if (router.shardOf(encodeUtf8(key)) === shard) break
    key = keyAt(attempt)
  }
  return key
}

/** Some keys of a lock. */
export type HeldRange = Pick<RangeQuery, 'start' | 'end'> &
  Partial<Pick<RangeQuery, 'limit' | 'reverse'>>

/** What a shard has from one key to another, and the revision of the first page. */
export async function readHeld(
  router: Router,
  shard: ShardId,
  bounds: HeldRange,
  options: CallOptions,
): Promise<{ readonly held: readonly Held[]; readonly revision: number }> {
  const { pageEntriesMax: limit, pageBytesMax: bytesMax } = kvLimits
  let range: RangeQuery = { reverse: false, keysOnly: false, limit, bytesMax, ...bounds }
  const held: Held[] = []
  let revision: number | undefined
  for (;;) {
    const page = await router.query(
      shard,
      { type: 'range', ...range },
      options,
      'the read of a lock',
    )
    revision ??= page.revision
    for (const entry of page.entries)
      held.push({ ...readRecord(entry), key: decodeUtf8(entry.key) })
    const last = page.entries.at(-1)
    const isEnough = held.length >= (bounds.limit ?? Infinity)
    if (!page.more || last === undefined || isEnough) return { held, revision }
    range = rangeAfter(range, last.key)
  }
}

/** The same in sorted ranges, where a split may have divided the keys of a lock. */
export async function scanHeld(
  router: Router,
  bounds: HeldRange,
  options: CallOptions,
): Promise<readonly Held[]> {
  const held: Held[] = []
  for await (const entry of await readRange(router, rangeOf(plainValues, bounds), {
    ...bounds,
    ...options,
  }))
    held.push({ ...readRecord(entry), key: decodeUtf8(entry.key) })
  return held
}

/**
 * Resolves once a key may have another owner than the known one, and after `idlePollsMax` in any case. The
 * caller looks then.
 */
export async function untilChanged(
  { router, clock }: { readonly router: Router; readonly clock: Clock },
  { key: first, prefix, held: known, idlePollsMax }: Awaited,
  signal: AbortSignal,
): Promise<void> {
  const start = encodeUtf8(prefix ?? first)
  // A range may end between a key and the next one that begins with it.
  const end = prefix === undefined ? encodeUtf8(`${first}\0`) : prefixEnd(start)
  const owners = new Map(known.map(({ key, owner }) => [key, owner]))
  const isOther = (key: string, owner: string | undefined): boolean => owners.get(key) !== owner
  const pollsMax = idlePollsMax ?? 1
  const isOneHolder = idlePollsMax === undefined && prefix === undefined
  const waitMs = isOneHolder ? HOLDER_WAIT_MS : pollsMax * POLL_WAIT_MS
  /** Reads the keys at the leader and watches them; `false`: a poll has ended without any change. */
  const isOver = async (options: CallOptions): Promise<boolean> => {
    const shard = shardOf(router, encodeUtf8(first))
    const { held, revision } = await readHeld(router, shard, { start, end }, options)
    if (held.length !== owners.size || held.some((one) => isOther(one.key, one.owner))) return true
    for (let after = revision; ;) {
      const page = await nextChanges(router, { shard, after, prefix: start, waitMs, signal })
      if (page === undefined) return true
      if (page.changes.length === 0) return false
      const isChanged = page.changes.some(
        ({ handover, key, value }) =>
          handover !== undefined ||
          isOther(decodeUtf8(key), value && readRecord({ value, version: 0 }).owner),
      )
      if (isChanged) return true
      after = page.revision
    }
  }
  try {
    for (let polls = 0; polls < pollsMax; polls++) {
      if (await retryIfKeysMoved(router, { signal }, 'the wait for a lock', isOver)) return
    }
  } catch {
    // Also where a range ends between the keys. The next look returns an error that persists.
    if (!router.closed.aborted) await sleep(clock, RETRY_MS, signal)
  }
}
