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
const PAGE = { type: 'range', reverse: true, keysOnly: true, bytesMax: 245_760 } as const
/** With ascending keys the lower part stops growing, so it keeps this share of the split size, and less is copied. */
const ASCENDING_FILL = 7 / 8
const COMPARED_KEYS = 32

/** A count from the end of a range. */
interface Count {
  readonly epoch: number
  left: number
  reached?: Uint8Array | undefined
}

/** The searches of the shard map's leader. */
export class MiddleKeys {
  readonly #router: Pick<Store['router'], 'query' | 'clock'>
  readonly #splitBytes: number
  readonly #unfinished = new Map<ShardId, Count>()

  constructor(router: Pick<Store['router'], 'query' | 'clock'>, splitBytes: number) {
    this.#splitBytes = splitBytes
    this.#router = router
  }

  /** The split key, in hexadecimal; `undefined` if there is none, or the next call must continue the search. */
  async find(shard: ShardId, epoch: number, range: RangeJson): Promise<string | undefined> {
    const begun = this.#unfinished.get(shard)
    this.#unfinished.delete(shard)
    if (begun?.epoch === epoch) return this.#count(shard, range, begun)
    const { keys, bytes } = await this.#router.query(shard, { type: 'info' }, CALL, WHAT)
    if (keys > SCANNED_KEYS_MAX) {
      const filled = ASCENDING_FILL * Math.min(1, this.#splitBytes / bytes)
      const kept = filled > 0.5 && (await this.#isAscending(shard, range)) ? filled : 0.5
      return this.#count(shard, range, { epoch, left: Math.floor(keys * (1 - kept)) })
    }
    const { key } = await this.#router.query(shard, { type: 'middle' }, CALL, WHAT)
    return key && hexOf(rawKey(key))
  }

  /** Whether the last keys are all newer than those a page before them. */
  async #isAscending(shard: ShardId, range: RangeJson): Promise<boolean> {
    const query = { ...PAGE, ...rangeBytes(rangeFromJson(range)), limit: kvLimits.pageEntriesMax }
    const { entries } = await this.#router.query(shard, query, CALL, WHAT)
    const versions = entries.map(({ version }) => version)
    return (
      Math.min(...versions.slice(0, COMPARED_KEYS)) > Math.max(...versions.slice(-COMPARED_KEYS))
    )
  }

  async #count(shard: ShardId, range: RangeJson, count: Count): Promise<string | undefined> {
    const router = this.#router
    const untilMs = router.clock.now() + COUNT_MS_MAX
    const { start, end } = rangeBytes(rangeFromJson(range))
    while (count.left > 0) {
      if (router.clock.now() >= untilMs) return void this.#unfinished.set(shard, count)
      const limit = Math.min(count.left, kvLimits.pageEntriesMax)
      const query = { ...PAGE, start, end: count.reached ?? end, limit, countOnly: true }
      const page = await router.query(shard, query, CALL, WHAT)
      if (!page.more) break
      count.reached = page.entries.at(-1)?.key
      count.left -= page.entries.length + (page.omitted ?? 0)
    }
    return count.reached && hexOf(rawKey(count.reached))
  }
}
