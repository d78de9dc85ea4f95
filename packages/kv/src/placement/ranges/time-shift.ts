// A key ends at a log time, and that of one shard can be far ahead of another's after a clock was wrong. Keys that
// are transferred between such shards keep what is left of their lifetimes.
import type { CallOptions, ShardId } from '@quorate/core'
import type { SentEntry } from '../../machine/range-transfer-command.ts'
import type { Router } from '../../routing/router.ts'
import { APART_MS } from '../../time/shard-time.ts'

const READINGS_MAX = 3
/** How long keys that no shard serves wait for a tick of their source, and for the report of its leader. */
const GIVEN_TICK_MS = 1_000

/** What the times of shards are read with. */
export interface TimeShiftContext {
  /** Sends requests to shards. */
  readonly router: Router
  /** The median time of all hosts; 0 until it is known. */
  timeMs(): number
  /** Whether that time is based on a majority of the clocks. */
  isTimeAgreed(): boolean
  /** How far the time of a shard is ahead of the majority's, if its leader reports that. */
  aheadMs(shard: ShardId, options: CallOptions): Promise<number | undefined>
}

/** The two shards of a transfer. */
export interface TransferEnds {
  readonly from: ShardId
  readonly to: ShardId
  /** The epoch of the target, which refuses later ones while it receives. */
  readonly toEpoch: number
  /** Whether the source serves the keys no more. */
  readonly isGiven: boolean
}

/**
 * Whether the time of one of the shards is ahead of the majority's. No delay makes it seem so: a leader compares both
 * times at one moment, and a log time is compared with a later time of the majority.
 */
export async function isEitherAhead(
  { router, timeMs, aheadMs }: TimeShiftContext,
  { from, to, toEpoch, isGiven }: TransferEnds,
  options: CallOptions,
): Promise<boolean> {
  const isLogAhead = async (shard: ShardId): Promise<boolean> =>
    (await logTime(router, shard, options)) - timeMs() > APART_MS
  // The rest of the transfer only reads from a source that has yielded, which works through any of its replicas.
  const report = (shard: ShardId): Promise<number | undefined> =>
    shard === from && isGiven
      ? aheadMs(shard, { timeoutMs: GIVEN_TICK_MS, signal: options.signal }).catch(() => undefined)
      : aheadMs(shard, options)
  const isAhead = async (shard: ShardId): Promise<boolean> => {
    // The log shows it also where a new leader has not applied it yet.
    const [reportedMs, isShown] = await Promise.all([report(shard), isLogAhead(shard)])
    return isShown || (reportedMs ?? 0) > APART_MS
  }
  // Until their next command with a time, replicas can differ in how far their shard is ahead, as after a restart of one.
  // A source that is ahead unnoticed only lets keys stay longer.
  await router.propose({ type: 'tick', epoch: toEpoch }, router.routes.route(to), options)
  return (await Promise.all([isAhead(from), isAhead(to)])).includes(true)
}

async function logTime(router: Router, shard: ShardId, options: CallOptions): Promise<number> {
  return (await router.query(shard, { type: 'info' }, options, 'the time of a shard')).timeMs
}

/**
 * How far the time of the target is ahead of that of the source, in milliseconds. The source is read first, so a delay
 * only lets keys stay longer; a slow reading is repeated.
 */
export async function timeShiftMs(
  { router, timeMs, isTimeAgreed }: TimeShiftContext,
  { from, to, toEpoch, isGiven }: TransferEnds,
  options: CallOptions,
): Promise<number> {
  // The log time of a shard without writes is old.
  const tick = (shard: ShardId, within: CallOptions, epoch?: number): Promise<unknown> =>
    router.propose({ type: 'tick', epoch }, router.routes.route(shard), within)
  let canCommit = true
  const sourceTime = async (): Promise<number> => {
    try {
      if (canCommit) await tick(from, isGiven ? { ...options, timeoutMs: GIVEN_TICK_MS } : options)
    } catch (error) {
      if (!isGiven) throw error
      // Keys that no shard serves do not wait for a source that answers and cannot commit, as on a full disk.
      canCommit = false
    }
    const logMs = await logTime(router, from, options)
    // A tick would have had at least this time, and too early a time only lets keys stay longer.
    return canCommit ? logMs : Math.max(logMs, timeMs())
  }
  for (let readings = 1; ; readings++) {
    const beganMs = router.clock.now()
    const sourceMs = await sourceTime()
    // A time from a slow clock jumps ahead later. Without an agreed time, any that is behind the source may be one.
    const leastMs = isTimeAgreed() ? timeMs() : sourceMs
    // Also after the tick of `isEitherAhead`: the time of the target must not be older than that of the source.
    await tick(to, options, toEpoch)
    const shiftMs = Math.max(await logTime(router, to, options), leastMs) - sourceMs
    if (Math.abs(shiftMs) <= APART_MS) return 0
    const isExact = router.clock.now() - beganMs <= APART_MS
    if (isExact || readings === READINGS_MAX) return shiftMs
  }
}

/** Whether an entry has a lifetime. */
export function hasLifetime({ stored }: SentEntry): boolean {
  return stored !== undefined && stored.expiresMs > 0
}

/** An entry with its end in the time of the target. */
export function shifted(entry: SentEntry, shiftMs: number): SentEntry {
  const { key, stored } = entry
  if (stored === undefined || stored.expiresMs === 0) return entry
  const expiresMs = Math.min(Math.max(1, stored.expiresMs + shiftMs), Number.MAX_SAFE_INTEGER)
  return { key, stored: { ...stored, expiresMs } }
}
