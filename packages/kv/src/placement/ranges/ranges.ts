// Manages the ranges of a store: measures them, splits those that are too large or too busy, merges
// nearly empty ones, and removes the old shards of merged ranges.
import type { ShardMap } from '@quorate/cluster'
import { isBusy } from '@quorate/cluster/internal'
import { decodeUtf8 } from '@quorate/core'
import type { CallOptions, NodeId, ShardId } from '@quorate/core'
import type { KvStatus } from '../../kv.ts'
import { kvLimits } from '../../limits.ts'
import type { RangeJson } from '../../machine/key-range.ts'
import type { Store } from '../../replica/store.ts'
import { encodeAdmin } from '../../protocol/admin.ts'
import { MiddleKeys } from './middle-keys.ts'
import { blockingShard, notAsMapped } from './ownership-checks.ts'
import type { RangeChange, ShardMapChange } from '../../protocol/map-changes.ts'
import { SPLIT_BYTES, partingKey, planRanges } from './range-planner.ts'
import type { PlannedRange, RangeOptions, RangeStats } from './range-planner.ts'
import { withRoom } from './range-room.ts'
import { rowBoundary } from './row-boundary.ts'

const CALL: CallOptions = { timeoutMs: 5_000 }
/** The weight of the last check: after three others half of it is left. */
const WEIGHT = 0.2

interface Seen {
  /** The request count of each replica at its host's last answer, and the time of that answer. */
  readonly asked: ReadonlyMap<NodeId, { readonly requests: number; readonly atMs: number }>
  /** Requests a second, smoothed. */
  readonly rate: number
  /** What the range was, and since when. */
  readonly epoch: number
  readonly sinceMs: number
}

/** What ranges are looked after with. */
export interface RangesContext {
  readonly store: Store
  /** When they are split and merged; `false`: only on request. */
  readonly options: RangeOptions | false
  /** Whether so much more data fits on the disk of a host. Without it, space is not checked. */
  readonly fits?: (host: NodeId, bytes: number) => boolean
  change(command: ShardMapChange): Promise<void>
  /** Receives each measurement. */
  onStatus?(placement: ShardMap, status: KvStatus): void
}

/** Manages ranges. */
export class Ranges {
  /** The shards whose split waits for space, each with the cause. */
  readonly postponed: Map<ShardId, string> = new Map()
  readonly #context: RangesContext
  readonly #seen = new Map<ShardId, Seen>()
  /** When a shard without keys was first seen. */
  readonly #empty = new Map<ShardId, number>()
  readonly #middles: MiddleKeys

  constructor(context: RangesContext) {
    const { splitBytes = SPLIT_BYTES } = context.options || {}
    this.#middles = new MiddleKeys(context.store.router, splitBytes)
    this.#context = context
  }

  /** Clears the measurements, since another host has managed the ranges meanwhile. */
  reset(): void {
    this.#seen.clear()
    this.#empty.clear()
    this.postponed.clear()
  }

  /** Plans what should be done now. */
  async look(placement: ShardMap): Promise<void> {
    const { store, options, fits } = this.#context
    if (!store.routes.ranged) return
    if (options !== false) {
      const status = await store.keyStatus(CALL)
      this.#context.onStatus?.(placement, status)
      const stats = this.#measure(placement, status)
      const wanted = planRanges(placement, stats, options)
      this.postponed.clear()
      const postpone = ({ type, shard }: PlannedRange, cause: string): void => {
        if (type === 'split') this.postponed.set(shard, cause)
      }
      for (const planned of fits ? withRoom(wanted, placement, status, fits, postpone) : wanted) {
        await this.#attempt(planned.shard, () => this.#plan(planned, placement))
      }
    }
    await this.#retire(placement)
  }

  /** Changes one range; where that is refused, the others are looked after all the same. */
  async #attempt(shard: ShardId, change: () => Promise<void>): Promise<void> {
    try {
      await change()
    } catch (error) {
      this.#context.store.host.logger.debug(
        { shard, error },
        'a split or merge failed and will be retried',
      )
    }
  }

  #measure({ shards }: ShardMap, status: KvStatus): ReadonlyMap<ShardId, RangeStats> {
    const now = this.#context.store.host.clock.now()
    const stats = new Map<ShardId, RangeStats>()
    for (const shard of this.#seen.keys()) {
      if (shards[shard]?.range === undefined) this.#seen.delete(shard)
    }
    for (const { shard, leader, bytes, replicas } of status.shards) {
      const epoch = shards[shard]?.epoch ?? 0
      if (leader === undefined) continue
      const before = this.#seen.get(shard)
      const unchanged = before?.epoch === epoch
      const asked = new Map(before?.asked)
      let perSecond = 0
      for (const { host, requests = 0 } of replicas) {
        // The count of a host that did not answer for a while covers all that time; for a newly
        // known host it may cover any time, and after a restart it begins at 0.
        const last = asked.get(host) ?? { requests, atMs: now }
        const elapsedMs = Math.max(1, now - last.atMs)
        perSecond += (Math.max(0, requests - last.requests) * 1_000) / elapsedMs
        asked.set(host, { requests, atMs: now })
      }
      const rate = unchanged ? before.rate + WEIGHT * (perSecond - before.rate) : 0
      const sinceMs = unchanged ? before.sinceMs : now
      this.#seen.set(shard, { asked, rate, epoch, sinceMs })
      stats.set(shard, { bytes, requestsPerSecond: rate, unchangedMs: now - sinceMs })
    }
    return stats
  }

  async #plan({ type, shard, epoch, by }: PlannedRange, map: ShardMap): Promise<void> {
    if (type === 'merge') return this.#begin({ type, shard, epoch }, map)
    const range = map.shards[shard]?.range as RangeJson
    const key =
      by === 'bytes'
        ? await this.#middles.find(shard, epoch, range)
        : await this.#busiest(shard, range)
    const at = key === undefined ? undefined : this.#betweenRows(shard, key, range)
    if (at !== undefined) await this.#begin({ type, shard, epoch, at }, map)
  }

  async #begin(transfer: RangeChange, map: ShardMap): Promise<void> {
    const { store, change } = this.#context
    const blocking = await blockingShard(store, map, transfer, CALL)
    if (blocking !== undefined) throw notAsMapped(blocking)
    await change(transfer)
  }

  #betweenRows(shard: ShardId, key: string, range: RangeJson): string | undefined {
    const { store, options } = this.#context
    if (options === false || options.rowPrefixBytes === undefined) return key
    try {
      return rowBoundary(key, range, options.rowPrefixBytes)
    } catch (error) {
      store.host.logger.warn({ shard, error }, 'rowPrefixBytes has failed; the range is not split')
      return undefined
    }
  }

  /** The key that divides the requested ones; some of them may be in another range by now. */
  async #busiest(shard: ShardId, { start, end }: RangeJson): Promise<string | undefined> {
    const { router, routes } = this.#context.store
    const payload = encodeAdmin({ op: 'asked', shard })
    const bytes = await router.admin(routes.route(shard), payload, CALL, 'keys that are asked for')
    const asked = JSON.parse(decodeUtf8(bytes)) as readonly (string | null)[]
    const isHere = (key: string): boolean => key >= start && (end === undefined || key < end)
    return partingKey(asked.filter((key) => key !== null && isHere(key)))
  }

  /** Removes shards without keys once no client can need them to find the outcome of a command. */
  async #retire({ shards }: ShardMap): Promise<void> {
    const { store, change } = this.#context
    const now = store.host.clock.now()
    for (const [shard, held] of shards.entries()) {
      const { range, voters, epoch } = held
      if (range !== undefined || voters.length === 0 || isBusy(held)) continue
      const since = this.#empty.get(shard) ?? now
      this.#empty.set(shard, since)
      if (now - since < kvLimits.sessionTtlMs) continue
      await this.#attempt(shard, async () => {
        await change({ type: 'retire', shard, epoch })
        this.#empty.delete(shard)
      })
    }
  }
}
