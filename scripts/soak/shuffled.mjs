// The seeded order in which the soak run takes its test files and mutants.
import { createHash } from 'node:crypto'

/**
 * @template T
 * @param {readonly T[]} items
 * @param {string} seed
 * @returns {T[]}
 */
export function shuffled(items, seed) {
  return items
    .map((item, index) => ({
      item,
      rank: createHash('sha256').update(`${seed}/${index}`).digest(),
    }))
    .toSorted((a, b) => a.rank.compare(b.rank))
    .map(({ item }) => item)
}
