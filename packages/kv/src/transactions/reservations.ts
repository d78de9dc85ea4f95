// After a conflict, a transaction queues for its keys at their leaders, so that its next attempt runs undisturbed.
import { isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId, Timer } from '@quorate/core'
import { rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { Footprint } from '../machine/footprint.ts'
import { holds, rangeBytes } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { shardOf } from '../routing/moved-keys.ts'
import type { Router } from '../routing/router.ts'
import { shardsOfRange } from '../routing/tagged-range.ts'

const RENEW_MS = 300
const RANGES_MAX = 1_024
const NOTHING: Footprint = { keys: new Map(), ranges: [] }
const WHAT = 'the reservation of a transaction'

/** The stores, by their routes, that have granted a reservation. An engine never does. */
const reserving = new WeakSet<object>()

/** Whether a store has ever granted a reservation. */
export function hasReservations(router: Router): boolean {
  return reserving.has(router.routes)
}

/** Both footprints, the later one first, since reservations omit what does not fit into a request. */
export function merged(later: Footprint, earlier: Footprint = NOTHING): Footprint {
  const keys = new Map(later.keys)
  for (const [key, isExclusive] of earlier.keys)
    keys.set(key, isExclusive || keys.get(key) === true)
  return { keys, ranges: [...later.ranges, ...earlier.ranges].slice(0, RANGES_MAX) }
}

/** The reservations of one attempt. */
export class Reservations {
  readonly #router: Router
  readonly #id: string
  readonly #held = new Set<ShardId>()
  #granted = NOTHING
  #timer: Timer | undefined

  constructor(router: Router, id: string) {
    this.#router = router
    this.#id = id
  }

  /** Reserves in shard order, which rules out deadlock. Does nothing on engines. */
  async acquire(
    wanted: Footprint,
    bytesMax: number,
    optionsFor: (shard: ShardId) => Promise<CallOptions>,
  ): Promise<void> {
    const router = this.#router
    const startMs = router.clock.now()
    try {
      for (const [shard, footprint] of byShard(router, wanted, bytesMax)) {
        const waitedMs = Math.floor(router.clock.now() - startMs)
        const query = {
          type: 'reserve',
          id: this.#id,
          action: 'acquire',
          footprint,
          waitedMs,
        } as const
        this.#held.add(shard)
        this.#timer ??= router.clock.setTimer(RENEW_MS, () => this.#renew())
        for (let isGranted = false; !isGranted;) {
          ;({ isGranted } = await router.query(shard, query, await optionsFor(shard), WHAT))
        }
        reserving.add(router.routes)
      }
      this.#granted = wanted
    } catch (error) {
      if (!isQuorateError(error, 'NOT_SUPPORTED')) throw error
      this.#held.clear()
    }
  }

  /** Whether other writers of a key wait for this attempt. */
  has(key: RawKey): boolean {
    const { keys, ranges } = this.#granted
    return keys.has(key) || ranges.some(([range]) => holds(range, key))
  }

  /** A phase was sent to a shard, which ends the reservation there. */
  used(shard: ShardId): void {
    this.#held.delete(shard)
  }

  release(): void {
    this.#timer?.cancel()
    this.#tell('release')
  }

  #renew(): void {
    this.#timer = undefined
    if (this.#held.size === 0) return
    this.#tell('renew')
    this.#timer = this.#router.clock.setTimer(RENEW_MS, () => this.#renew())
  }

  #tell(action: 'renew' | 'release'): void {
    const query = {
      type: 'reserve',
      id: this.#id,
      action,
      footprint: NOTHING,
      waitedMs: 0,
    } as const
    // After a failure the reservation expires. An attempt may never end, and its timer must not outlive the store.
    const failed = (error: unknown): void =>
      void ((isQuorateError(error, 'CLOSED') || this.#router.closed.aborted) && this.#held.clear())
    for (const shard of this.#held) this.#router.query(shard, query, {}, WHAT).catch(failed)
  }
}

function byShard(
  router: Router,
  { keys, ranges }: Footprint,
  bytesMax: number,
): readonly (readonly [ShardId, Footprint])[] {
  const parts = new Map<
    ShardId,
    { keys: Map<RawKey, boolean>; ranges: [KeyRange, boolean][]; bytes: number }
  >()
  const withRoom = (shard: ShardId, bytes: number): ReturnType<typeof parts.get> => {
    const part = parts.get(shard) ?? { keys: new Map(), ranges: [], bytes: 128 }
    parts.set(shard, part)
    part.bytes += bytes + 5
    return part.bytes <= bytesMax ? part : undefined
  }
  for (const [key, isExclusive] of keys)
    withRoom(shardOf(router, rawKeyBytes(key)), key.length)?.keys.set(key, isExclusive)
  for (const [range, isExclusive] of ranges) {
    for (const shard of shardsOfRange(router, rangeBytes(range))) {
      const served = router.routes.all[shard]?.range
      const overlaps =
        served !== undefined && (holds(served, range.start) || holds(range, served.start))
      if (router.ranged && !overlaps) continue
      withRoom(shard, range.start.length + (range.end?.length ?? 0))?.ranges.push([
        range,
        isExclusive,
      ])
    }
  }
  return [...parts].sort(([a], [b]) => a - b)
}
