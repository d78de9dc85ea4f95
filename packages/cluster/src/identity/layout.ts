// The options that determine where a new store keeps its keys, in a form that can be stored and compared.
import type { NodeId } from '@quorate/core'

/** The initial layout of a store. */
export interface Layout {
  /** The initial algorithm, which the groups may have changed since. */
  readonly consensus: string
  readonly managed: boolean
  readonly shards: number | 'ranges'
  /** A checksum of the mapping from keys to shards. Absent for migrated data, which cannot confirm it. */
  readonly hashing?: number | undefined
  readonly replicas: number
  /** The initial members, sorted; includes `mapHosts`. */
  readonly members: readonly NodeId[]
  /** The initial voters of the shard map, sorted. */
  readonly mapHosts: readonly NodeId[]
  /** A checksum of the hosts and the range of every shard. */
  readonly placement: number
}

const FIXED = ['consensus', 'shards', 'hashing'] as const
const PLACED = [...FIXED, 'replicas', 'members', 'placement'] as const
const LABELS: Partial<Record<keyof Layout, string>> = {
  hashing: 'key hashing checksum',
  placement: 'placement checksum (zones, weights, splits)',
}
const HINTS: Partial<Record<keyof Layout, string>> = {
  consensus:
    '; to change the algorithm, then call admin.setConsensus, for which createKv and createCluster need switchable()',
  shards: '; to change the number of hash shards, then call admin.reshard ("quorate reshard")',
  members: '; to add hosts, join them to a managed store',
  placement:
    '; if the release that created the store moved owners in with(), add keepOwners: false to that change',
}

/** How `given` differs from the layout of `owner`, with both values. Hosts that bootstrap must agree on everything. */
export function bootstrapConflict(given: Layout, known: Layout, owner: string): string | undefined {
  return difference(['managed', ...PLACED, 'mapHosts'], given, known, owner)
}

/**
 * Why a host cannot use `given` in an existing store, with both values. A managed store takes its placement from the
 * shard map, so only the mapping of keys is fixed. An unmanaged store can become managed.
 */
export function layoutConflict(given: Layout, known: Layout, owner: string): string | undefined {
  return difference(known.managed ? ['managed', ...FIXED] : PLACED, given, known, owner)
}

/** The `details` of a refusal, if `given` changes an option that only a conversion of the stored data can change. */
export function conversionDetails(given: Layout, stored: Layout): Record<string, unknown> {
  const field = differingField(FIXED, given, stored)
  return field === undefined ? {} : { storedOption: field, storedValue: stored[field] }
}

function differingField(
  fields: readonly (keyof Layout)[],
  given: Layout,
  known: Layout,
): keyof Layout | undefined {
  return fields.find(
    (name) => known[name] !== undefined && String(given[name]) !== String(known[name]),
  )
}

function difference(
  fields: readonly (keyof Layout)[],
  given: Layout,
  known: Layout,
  owner: string,
): string | undefined {
  const field = differingField(fields, given, known)
  if (field === undefined) return undefined
  const [label, wanted] = [LABELS[field] ?? field, String(known[field])]
  return `its options have ${label} ${String(given[field])}, but ${owner} has ${label} ${wanted}: start it with the options that the store was created with${HINTS[field] ?? ''}`
}
