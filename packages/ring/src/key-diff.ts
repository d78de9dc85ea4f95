// What changes for given keys: the comparison for algorithms that have no finite table to compare.
import type { Key, NodeId } from '@quorate/core'
import { rejectStringForList } from '@quorate/core/internal'
import type { Placement } from './placement.ts'

/** Counts of the keys whose owner differs between two placements. */
export interface KeyDiff {
  /** Number of keys compared. */
  readonly keys: number
  /** Number of keys whose owner changes. */
  readonly moved: number
  /**
   * Number of keys that move between members that are in both placements with unchanged weights.
   */
  readonly needless: number
  /** Moved keys for each pair of old and new owner. */
  readonly flows: readonly KeyFlow[]
}

/** The keys that move from one member to another. */
export interface KeyFlow {
  /** Old owner, or `undefined` if there were no members. */
  readonly from: NodeId | undefined
  /** New owner, or `undefined` if there are no members. */
  readonly to: NodeId | undefined
  /** Number of keys that move. */
  readonly keys: number
}

/**
 * Counts the given keys whose owner differs between two placements of any algorithm.
 *
 * @example
 * ```ts
 * import { diffKeys, rendezvous } from '@quorate/ring'
 *
 * const before = rendezvous({ members: ['a', 'b', 'c'] })
 * const after = before.with({ add: ['d'] })
 * const keys = Array.from({ length: 1000 }, (_, i) => `user/${i}`)
 * console.log(diffKeys(before, after, keys).moved) // → 237
 * ```
 */
export function diffKeys(before: Placement, after: Placement, keys: Iterable<Key>): KeyDiff {
  rejectStringForList('keys', keys, 'INVALID_ARGUMENT')
  const weights = new Map(before.members.map((member) => [member.id, member.weight]))
  const same = new Set<NodeId | undefined>(
    after.members.filter((member) => weights.get(member.id) === member.weight).map(({ id }) => id),
  )
  const flows = new Map<
    string,
    { from: NodeId | undefined; to: NodeId | undefined; keys: number }
  >()
  let count = 0
  let moved = 0
  let needless = 0
  for (const key of keys) {
    count++
    const from = before.locate(key)
    const to = after.locate(key)
    if (from === to) continue
    moved++
    if (same.has(from) && same.has(to)) needless++
    const name = JSON.stringify([from, to])
    const flow = flows.get(name) ?? { from, to, keys: 0 }
    flow.keys++
    flows.set(name, flow)
  }
  return { keys: count, moved, needless, flows: [...flows.values()] }
}
