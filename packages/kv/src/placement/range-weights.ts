// The sizes by which the rebalancer spreads the ranges of a store over its hosts.
// Ranges differ in size, so equal numbers of replicas would not fill hosts equally. The shard map does not store sizes,
// so a new leader of the map measures before it balances. Hash shards, sets and stores with `ranges: false` count replicas.
import type { ShardMap } from '@quorate/cluster'
import type { ShardWeights } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import type { KvStatus } from '../kv.ts'

/** Even an empty replica takes this much space. */
const REPLICA_BYTES = 4_096
const UNMEASURED: ShardWeights = { bytes: [], growing: [] }

/** Weighs ranges, on the leader of the shard map. */
export class RangeWeights {
  /** A smaller range counts as this large, so that small but busy ranges are spread too. */
  readonly #bytesMin: number
  /** A range that grows by more in one check is about to be split, which a move would delay. */
  readonly #growthMax: number
  #weights = UNMEASURED

  constructor(splitBytes: number) {
    this.#bytesMin = Math.max(REPLICA_BYTES, splitBytes / 4)
    this.#growthMax = this.#bytesMin / 4
  }

  /** `undefined` while all ranges are small, and therefore count alike. */
  get current(): ShardWeights | undefined {
    const weights = this.#weights
    const hasLarge = weights.bytes.some((bytes) => bytes > this.#bytesMin)
    return hasLarge || weights === UNMEASURED ? weights : undefined
  }

  reset(): void {
    this.#weights = UNMEASURED
  }

  /** Takes a status that was requested after the map was read. */
  update({ shards }: ShardMap, status: Pick<KvStatus, 'shards'>): void {
    const before = this.#weights.bytes
    const reported = new Map(status.shards.map((one) => [one.shard, one]))
    const splitKeys = new Set(
      shards.map(({ forgetting, range }) => (forgetting === undefined ? undefined : range?.end)),
    )
    const growing: ShardId[] = []
    const bytes = shards.map(({ range, receiving, forgetting }, shard) => {
      if (range === undefined) return 0
      const last = before[shard]
      const report = reported.get(shard)
      // Keys in transfer are in two shards, so both keep their weights until the source has deleted its copy.
      if (report === undefined || report.replicas.length === 0 || splitKeys.has(range.start))
        return last ?? 0
      if (last !== undefined && (receiving ?? forgetting) !== undefined) return last
      const weight = Math.max(this.#bytesMin, report.bytes)
      if (weight - (last ?? weight) > this.#growthMax) growing.push(shard)
      return weight
    })
    this.#weights = { bytes, growing }
  }
}
