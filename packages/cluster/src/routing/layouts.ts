// Finds the shard of a key in a store that has been resharded. A shard has one set of keys for life, so an outdated route
// leads only to a sealed shard, which refuses the call.
import type { Key, Partitioner, ShardId } from '@quorate/core'
import { hashRing, redisSlotHash } from '@quorate/ring'
import { isInLayout, isRunning, servingShards } from '../protocol/reshard.ts'
import type { Reshard, ShardLayout } from '../protocol/reshard.ts'
import { fingerprint } from './fingerprint.ts'

type Table = Pick<Partitioner, 'shards' | 'shardOf'>

const HASHES = ['murmur3', 'redis-slot'] as const

/** The partitioner of a layout, whose shards it numbers from 0. */
export function tableOf(hash: Reshard['hash'], shards: number): Table {
  return hashRing({ shards, hash: hash === 'redis-slot' ? redisSlotHash : undefined })
}

/** The hash function of a partitioner that can be resharded: an unchanged shard table with hash tags. */
export function reshardableHash(partitioner: Table): Reshard['hash'] | undefined {
  const { kind, hash } = partitioner as { readonly kind?: unknown; readonly hash?: unknown }
  const name = HASHES.find((each) => hash === `${each}/tags`)
  if (kind !== 'table' || name === undefined || Object.hasOwn(partitioner, 'shardOf'))
    return undefined
  return fingerprint(partitioner) === fingerprint(tableOf(name, partitioner.shards))
    ? name
    : undefined
}

/** Grows when a reshard begins, and with each of its steps. */
export function routingVersion(reshards: readonly Reshard[]): number {
  return reshards.reduce((sum, { floors }) => sum + 1 + floors.length, 0)
}

/** The routes at one moment. */
export class Layouts {
  /** Oldest first. Only the last may be running. */
  readonly reshards: readonly Reshard[]
  readonly version: number
  readonly hash: Reshard['hash']
  /** In the order of the hash values. Together, these shards serve each key once. */
  readonly serving: readonly ShardId[]
  readonly #last: Reshard
  readonly #positions: ReadonlyMap<ShardId, number>
  readonly #from: Table
  readonly #to: Table

  /** @param reshards - at least one */
  constructor(reshards: readonly Reshard[]) {
    const last = reshards.at(-1) as Reshard
    this.reshards = reshards
    this.version = routingVersion(reshards)
    this.hash = last.hash
    this.serving = servingShards(last)
    this.#last = last
    this.#positions = new Map(this.serving.map((shard, at) => [shard, at]))
    this.#from = tableOf(last.hash, last.from.shards)
    this.#to = tableOf(last.hash, last.to.shards)
  }

  get isRunning(): boolean {
    return isRunning(this.#last)
  }

  /** The newest layout that has served all keys. */
  get complete(): ShardLayout {
    return this.isRunning ? this.#last.from : this.#last.to
  }

  serves(shard: ShardId): boolean {
    return this.#positions.has(shard)
  }

  /** The position of a shard in `serving`. */
  positionOf(shard: ShardId): number | undefined {
    return this.#positions.get(shard)
  }

  shardOf(key: Key): ShardId {
    const added = this.#last.to.first + this.#to.shardOf(key)
    return this.#positions.has(added) ? added : this.#last.from.first + this.#from.shardOf(key)
  }

  /** The layout of a past, present or future shard. */
  layoutOf(shard: ShardId): ShardLayout | undefined {
    for (const { from, to } of this.reshards)
      for (const layout of [from, to]) if (isInLayout(layout, shard)) return layout
    return undefined
  }

  /** The serving shards that may have keys of shard `index` in a table of `shards`. */
  covering(index: number, shards: number): ShardId[] {
    return this.serving.filter((shard) => {
      const { first, shards: count } = this.layoutOf(shard) as ShardLayout
      const at = shard - first
      return at * shards < (index + 1) * count && (at + 1) * shards > index * count
    })
  }
}
