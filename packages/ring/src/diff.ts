// The changes between two snapshots, with a proof that they are minimal, which the caller can
// check.
import type { HashRing } from './ring/hash-ring.ts'
import { diffRings } from './ring/ring-diff.ts'
import type { RingDiff } from './ring/ring-diff.ts'
import type { ShardTable } from './table/shard-table.ts'
import { planMoves } from './table/move-plan.ts'
import type { MovePlan } from './table/move-plan.ts'

/**
 * Plans the replica moves from one shard table to another.
 *
 * The plan's `certificate` proves how few replicas must move.
 *
 * @throws `INVALID_ARGUMENT` if the tables differ in `hash`, `hashTags` or `shards`.
 * @throws `TypeError` if a table is compared with a ring.
 *
 * @example
 * ```ts
 * import { diff, shardTable } from '@quorate/ring'
 *
 * const before = shardTable({ members: ['a', 'b', 'c'], shards: 16 })
 * const plan = diff(before, before.with({ add: ['d'] }))
 * console.log(plan.moves.length, plan.certificate.needless) // → 12 0
 * ```
 */
export function diff(before: ShardTable, after: ShardTable): MovePlan
/**
 * Lists the arcs whose owner differs between two hash rings.
 *
 * @throws `INVALID_ARGUMENT` if the rings differ in `hash` or `hashTags`.
 * @throws `TypeError` if a ring is compared with a table.
 *
 * @example
 * ```ts
 * import { diff, hashRing } from '@quorate/ring'
 *
 * const before = hashRing({ members: ['a', 'b', 'c'] })
 * const { moves } = diff(before, before.with({ add: ['d'] }))
 * console.log(moves.every((move) => move.to === 'd')) // → true
 * ```
 */
export function diff(before: HashRing, after: HashRing): RingDiff
/** Compares two shard tables or two hash rings. */
export function diff(
  before: ShardTable | HashRing,
  after: ShardTable | HashRing,
): MovePlan | RingDiff {
  if (before.kind === 'table' && after.kind === 'table') return planMoves(before, after)
  if (before.kind === 'ring' && after.kind === 'ring') return diffRings(before, after)
  throw new TypeError(
    `diff compares two rings or two shard tables, got ${before.kind} and ${after.kind}; use diffKeys for other placements`,
  )
}
