// Lets a read of the shard map omit the sets that the reader has, so that a new topic does not resend all others.
// The sets are identified by content, since versions are used again after the recovery from a lost majority.
import { crc32c, encodeUtf8 } from '@quorate/core'
import { murmur3 } from '@quorate/ring'
import { canonicalSet } from '../map/canonical-map.ts'
import { memoized } from '../memoized.ts'
import type { KnownSets } from '../protocol/admin.ts'
import type { PlacedSet } from '../protocol/shard-map.ts'

const hashesOf = memoized((set: PlacedSet) => {
  const bytes = encodeUtf8(JSON.stringify(canonicalSet(set)))
  return { low: crc32c(bytes), high: murmur3.hash(bytes) }
})

/** Identifies a list of sets. They are in order of id, so the digest can ignore their order. */
export const knownSets: (sets: readonly PlacedSet[]) => KnownSets = memoized(
  (sets: readonly PlacedSet[]) => {
    let [low, high] = [0, 0]
    for (const set of sets) {
      const hashes = hashesOf(set)
      low += hashes.low
      high += hashes.high
    }
    return { count: sets.length, digest: `${low}-${high}` }
  },
)

/** The sets after the known ones; `undefined` if any known set has changed. */
export function addedSets(
  sets: readonly PlacedSet[],
  { count, digest }: KnownSets,
): readonly PlacedSet[] | undefined {
  if (!Number.isInteger(count)) return undefined
  const first = count === sets.length ? sets : sets.slice(0, count)
  return knownSets(first).digest === digest ? sets.slice(count) : undefined
}
