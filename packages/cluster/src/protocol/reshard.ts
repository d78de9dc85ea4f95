// A reshard as the shard map records it, and the arithmetic of its steps (ADR 112).
import type { ShardId } from '@quorate/core'

/** Hash shards with consecutive numbers. They divide the hash values into equal parts. */
export interface ShardLayout {
  /** The number of the first shard in the shard map. */
  readonly first: ShardId
  /** The number of shards. */
  readonly shards: number
}

/** A change of the number of shards. Each of its steps replaces some old shards with some new ones. */
export interface Reshard {
  /** Reshard ID: the log index of the entry that began the reshard. */
  readonly id: number
  /** The name of the custom store; absent for the keys of the key-value store. */
  readonly store?: string | undefined
  /** The hash function of both layouts. */
  readonly hash: 'murmur3' | 'redis-slot'
  /** The old shards. */
  readonly from: ShardLayout
  /** The new shards. */
  readonly to: ShardLayout
  /** The number of steps. The reshard is complete once `floors` has as many entries. */
  readonly steps: number
  /** For each finished step, the highest revision of its old shards; 0 in a custom store. */
  readonly floors: readonly number[]
  /** Set once the old shards have been deleted. */
  readonly isRetired?: true | undefined
}

/** The most shards that a reshard creates. */
export const RESHARD_SHARDS_MAX = 4_096

export function isShardCount(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 1 && Number(value) <= RESHARD_SHARDS_MAX
}

/** The layouts share a boundary at each multiple of 1/gcd of the hash values, so steps have no key in common. */
export function stepCount(from: number, to: number): number {
  return to === 0 ? from : stepCount(to, from % to)
}

/** The shards of a layout that take part in the steps from `step` up to `until`. */
export function shardsIn(
  { first, shards }: ShardLayout,
  { steps }: Pick<Reshard, 'steps'>,
  step: number,
  until: number = step + 1,
): ShardId[] {
  const each = shards / steps
  return Array.from({ length: (until - step) * each }, (_, at) => first + step * each + at)
}

/** The shards that serve keys after the finished steps, in the order of the hash values. */
export function servingShards(reshard: Reshard): ShardId[] {
  const { from, to, steps, floors } = reshard
  return [
    ...shardsIn(to, reshard, 0, floors.length),
    ...shardsIn(from, reshard, floors.length, steps),
  ]
}

/** Whether a reshard has replaced a shard, or has yet to open it. */
export function isOutOfService(
  { reshards = [] }: { readonly reshards?: readonly Reshard[] | undefined },
  shard: ShardId,
): boolean {
  return reshards.some(({ from, to, steps, floors }) => {
    const isDone = ({ first, shards }: ShardLayout): boolean =>
      (shard - first) * steps < floors.length * shards
    return isInLayout(from, shard) ? isDone(from) : isInLayout(to, shard) && !isDone(to)
  })
}

export function isInLayout({ first, shards }: ShardLayout, shard: ShardId): boolean {
  return shard >= first && shard < first + shards
}

export function isRunning({ floors, steps }: Reshard): boolean {
  return floors.length < steps
}

/** The reshards of a custom store, or without `store` those of the keys, oldest first. */
export function reshardsOf(
  { reshards = [] }: { readonly reshards?: readonly Reshard[] | undefined },
  store: string | undefined,
): readonly Reshard[] {
  return reshards.filter((reshard) => reshard.store === store)
}

/** Names what is resharded, for operators. */
export function subjectOf(store: string | undefined): string {
  return store === undefined ? 'the keys' : `store ${JSON.stringify(store)}`
}
