// Rights on keys: what users may do below which prefixes, and whether that is enough for ranges of keys.
// A range needs the right for all of its keys, whether they exist or not.
import { flatKey, flatPrefix } from '@quorate/core'
import { bytesOfKey, prefixEnd, rawKey, rawKeyBytes } from '../key.ts'
import type { RawKey } from '../key.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { keyOfHex } from '../machine/key-range.ts'
import type { KvKey } from '../tuple.ts'

/**
 * A permission on keys.
 *
 * `admin` includes `read` and `write`, and allows granting permissions. A user with `admin` for all
 * keys also manages the cluster.
 */
export type KvRight = 'read' | 'write' | 'admin'

/** How long rights are valid without a confirmation by a majority of the hosts that hold them. */
export const RIGHTS_VALID_MS = 30_000

export const RIGHTS: readonly KvRight[] = ['read', 'write', 'admin']

/** Permissions on all keys with a prefix. */
export interface KvGrant {
  /** Key prefix in hexadecimal; empty for all keys. */
  readonly prefix: string
  /** The permissions, in the order of {@link KvRight}. */
  readonly rights: readonly KvRight[]
}

/** A permission that an operation requires for every key of a range. */
export interface KvNeed extends KeyRange {
  /** The required permission. */
  readonly right: KvRight
  /** If set, only `admin` and grants whose prefix has at least this many bytes count. */
  readonly prefixBytesMin?: number | undefined
}

/**
 * Describes a required permission on one key, for `kv.access.refusal`.
 */
export function keyNeed(right: KvRight, key: KvKey): KvNeed {
  const start = rawKey(bytesOfKey(flatKey(key)))
  return { right, start, end: `${start}\0` }
}

/**
 * Describes a required permission on a key range, for `kv.access.refusal`.
 *
 * @param start Inclusive lower bound.
 * @param end Exclusive upper bound; empty for no bound.
 */
export function rangeNeed(right: KvRight, start: KvKey, end: KvKey): KvNeed {
  const raw = (key: KvKey): RawKey => rawKey(bytesOfKey(flatKey(key)))
  return { right, start: raw(start), end: raw(end) || undefined }
}

/**
 * Describes a required permission on all keys with a prefix, for `kv.access.refusal`.
 */
export function prefixNeed(right: KvRight, prefix: KvKey): KvNeed {
  return rangeNeed(right, flatPrefix(prefix), prefixEnd(prefix))
}

/**
 * The first right that grants together do not give for a whole range; `undefined`: they give all. A request can need
 * thousands.
 */
export function missingOf(
  grants: readonly KvGrant[],
  needs: readonly KvNeed[],
): KvNeed | undefined {
  const held = new Map<KvRight, readonly RawKey[]>()
  return needs.find((need) => {
    const prefixes = held.get(need.right) ?? prefixesOf(grants, need.right)
    held.set(need.right, prefixes)
    const { prefixBytesMin } = need
    if (prefixBytesMin === undefined) return !cover(prefixes, need)
    const specific = prefixes.filter(({ length }) => length >= prefixBytesMin)
    return !cover(specific, need) && !cover(prefixesOf(grants, 'admin'), need)
  })
}

/** The grants that give any of these rights, or a part of `admin`, for some or all keys of the prefix. */
export function overlappingGrants(
  grants: readonly KvGrant[],
  { prefix, rights }: KvGrant,
): readonly KvGrant[] {
  const counts = (right: KvRight): boolean =>
    right === 'admin' || rights.includes('admin') || rights.includes(right)
  return grants
    .filter((grant) => prefix.startsWith(grant.prefix) || grant.prefix.startsWith(prefix))
    .map((grant) => ({ prefix: grant.prefix, rights: grant.rights.filter(counts) }))
    .filter((grant) => grant.rights.length > 0)
}

/** The prefixes for which grants give a right, the shortest first. */
function prefixesOf(grants: readonly KvGrant[], right: KvRight): readonly RawKey[] {
  return grants
    .filter(({ rights }) => rights.includes(right) || rights.includes('admin'))
    .map(({ prefix }) => keyOfHex(prefix))
    .toSorted((a, b) => a.length - b.length)
}

function cover(prefixes: readonly RawKey[], { start, end }: KeyRange): boolean {
  let at: RawKey = start
  for (;;) {
    // Of the prefixes that hold the key, the shortest reaches furthest.
    const shortest = prefixes.find((prefix) => at.startsWith(prefix))
    if (shortest === undefined) return false
    const next = rawKey(prefixEnd(rawKeyBytes(shortest)))
    if (next === '' || (end !== undefined && next >= end)) return true
    at = next
  }
}
