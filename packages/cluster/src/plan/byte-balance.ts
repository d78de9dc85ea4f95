// Chooses the next move among shards of unequal size. Every move or exchange lowers the sum of the squared host
// loads, so balancing ends, and the margins keep small changes of size from starting it again.
// With few shards or unequal zones, hosts can still differ by more than `TOLERANCE`.
import type { NodeId, ShardId } from '@quorate/core'

/** Two hosts may differ by this share of the mean load. */
const TOLERANCE = 0.15
/** A move shifts at most this share of the difference between two hosts. More would nearly reverse it. */
const SHIFT_MAX = 0.75
/** An exchange copies two shards, so it must shift at least this share. */
const EXCHANGE_SHIFT_MIN = 0.25

/** The move of one replica. */
export interface BalanceStep {
  readonly shard: ShardId
  readonly from: NodeId
  readonly target: NodeId
}

/** The placement, with current and planned moves counted as done. */
export interface Loads {
  /** The hosts to balance, the least loaded first. */
  readonly hosts: readonly NodeId[]
  loadOf(id: NodeId): number
  weightOf(shard: ShardId): number
  /** The shards that may move from one host to another now. */
  movable(from: NodeId, target: NodeId): Iterable<ShardId>
}

/** The move that improves the balance most. */
export function bestMove(loads: Loads): BalanceStep | undefined {
  let best: BalanceStep | undefined
  let bestGain = 0
  for (const { from, target, gap } of unevenPairs(loads)) {
    // No shard gains more than one of half the gap.
    if (gap ** 2 / 4 <= bestGain) continue
    for (const shard of loads.movable(from, target)) {
      const weight = loads.weightOf(shard)
      const gain = weight * (gap - weight)
      if (weight > gap * SHIFT_MAX || gain <= bestGain) continue
      best = { shard, from, target }
      bestGain = gain
    }
  }
  return best
}

/**
 * The first move of an exchange of a large shard for a smaller one, for when every shard is too large to move alone.
 * {@link bestMove} then finds the second move or a better one, so a new leader of the map can finish the exchange.
 */
export function firstOfExchange(loads: Loads): BalanceStep | undefined {
  for (const { from, target, gap } of unevenPairs(loads)) {
    for (const shard of loads.movable(from, target)) {
      for (const returned of loads.movable(target, from)) {
        const shift = (loads.weightOf(shard) - loads.weightOf(returned)) / gap
        if (shift >= EXCHANGE_SHIFT_MIN && shift <= SHIFT_MAX) return { shard, from, target }
      }
    }
  }
  return undefined
}

function* unevenPairs(loads: Loads): Iterable<{ from: NodeId; target: NodeId; gap: number }> {
  const { hosts } = loads
  const mean = hosts.reduce((sum, id) => sum + loads.loadOf(id), 0) / hosts.length
  for (const target of hosts) {
    for (const from of hosts.toReversed()) {
      const gap = loads.loadOf(from) - loads.loadOf(target)
      if (gap <= mean * TOLERANCE) break
      yield { from, target, gap }
    }
  }
}
