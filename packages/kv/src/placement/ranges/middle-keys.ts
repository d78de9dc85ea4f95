// Finds the key at which an oversized range is split, without blocking its shard or the rebalancer for long.
import type { CallOptions, ShardId } from '@quorate/core'
import { rawKey } from '../../key.ts'
import { kvLimits } from '../../limits.ts'
import { hexOf, rangeBytes, rangeFromJson } from '../../machine/key-range.ts'
import type { RangeJson } from '../../machine/key-range.ts'
import type { Store } from '../../replica/store.ts'

const CALL: CallOptions = { timeoutMs: 5_000 }
const WHAT = 'the middle of a range'
/** A shard finds the middle of its bytes in one scan, which takes too long above this many keys. */
const SCANNED_KEYS_MAX = 32_768
/** The keys of a larger shard are counted in pages, for this long in each check of the rebalancer. */
const COUNT_MS_MAX = 2_000

/** A count from the end of a range. */
interface Count {
  readonly epoch: number
  left: number
  reached?: Uint8Array | undefined
}

/** The searches of the shard map's leader. */
export class MiddleKeys {
  readonly #router: Pick<Store['router'], 'query' | 'clock'>
  readonly #unfinished = new Map<ShardId, Count>()

  constructor(router: Pick<Store['router'], 'query' | 'clock'>) {
    this.#router = router
  }

  /** The middle key, in hexadecimal; `undefined` if there is none, or the next call must continue the search. */
  async find(shard: ShardId, epoch: number, range: RangeJson): Promise<string | undefined> {
    const begun = this.#unfinished.get(shard)
    this.#unfinished.delete(shard)
    if (begun?.epoch === epoch) return this.#count(shard, range, begun)
    const { keys } = await this.#router.query(shard, { type: 'info' }, CALL, WHAT)
    if (keys > SCANNED_KEYS_MAX) return this.#count(shard, range, { epoch, left: keys >> 1 })
    const { key } = await this.#router.query(shard, { type: 'middle' }, CALL, WHAT)
    return key && hexOf(rawKey(key))
  }

  async #count(shard: ShardId, range: RangeJson, count: Count): Promise<string | undefined> {
    const router = this.#router
    const untilMs = router.clock.now() + COUNT_MS_MAX
    const { start, end } = rangeBytes(rangeFromJson(range))
    const query = { type: 'range', start, reverse: true, keysOnly: true, countOnly: true } as const
    while (count.left > 0) {
      if (router.clock.now() >= untilMs) return void this.#unfinished.set(shard, count)
      const limit = Math.min(count.left, kvLimits.pageEntriesMax)
      const part = { end: count.reached ?? end, limit, bytesMax: 245_760 }
      const page = await router.query(shard, { ...query, ...part }, CALL, WHAT)
      if (!page.more) break
      count.reached = page.entries.at(-1)?.key
      count.left -= page.entries.length + (page.omitted ?? 0)
    }
    return count.reached && hexOf(rawKey(count.reached))
  }
}
