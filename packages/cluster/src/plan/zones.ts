// The zones of hosts, as moves are planned with them. They come from the shard map and from the options of its leader.
import { QuorateError, isId } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { isZone } from '../protocol/shard-map.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

/** As many as a partitioner has at most. */
const LEVELS_MAX = 4

/** The zones of each host, outermost first. A host that is not named shares none with another. */
export type HostZones = ReadonlyMap<NodeId, readonly string[]>

interface WithZones {
  readonly members?: readonly { readonly id: NodeId; readonly zone?: unknown }[]
}

/**
 * The zones of a partitioner's members, and in their place those that an option names.
 *
 * @throws QuorateError `INVALID_OPTIONS` where the option names anything else
 */
export function hostZones(partitioner: object, given: unknown = {}): HostZones {
  const zones = new Map<NodeId, readonly string[]>()
  for (const { id, zone } of (partitioner as WithZones).members ?? []) {
    const path = pathOf(zone)
    if (path !== undefined) zones.set(id, path)
  }
  if (typeof given !== 'object' || given === null || Symbol.iterator in given) throw invalid()
  for (const [id, zone] of Object.entries(given)) {
    const path = pathOf(zone)
    if (!isId(id) || path === undefined) throw invalid()
    zones.set(id, path)
  }
  return zones
}

/**
 * Checks the option `zone` or `leaderZone` of a host.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkZone(zone: unknown, option: string = 'zone'): void {
  if (zone === undefined || isZone(zone)) return
  const got = typeof zone === 'string' ? JSON.stringify(zone.slice(0, 80)) : typeof zone
  const message = `${option} must be 1 to 64 of A-Z, a-z, 0-9, ".", "_" and "-", got ${got}`
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** The zones in effect: a host's zone in the map overrides the configured one. */
export function zonesOf({ zones }: ShardMap, configured?: HostZones): HostZones | undefined {
  if (zones === undefined) return configured
  const recorded = Object.entries(zones).map(([id, zone]) => [id, [zone]] as const)
  return new Map([...(configured ?? []), ...recorded])
}

/** The outermost zones whose loss would leave a group without a majority. */
export function criticalZones(
  zones: HostZones | undefined,
  voters: readonly NodeId[],
): readonly string[] {
  const used = voters.flatMap((id) => zones?.get(id)?.[0] ?? [])
  return [...new Set(used)].filter(
    (zone) => 2 * used.filter((other) => other === zone).length >= voters.length,
  )
}

/**
 * How much a host has in common with others, to compare it with another host: 0 if no zone. One more host in its outer
 * zone weighs more than any number in an inner one.
 */
export function overlap(
  zones: HostZones | undefined,
  id: NodeId,
  others: readonly NodeId[],
): number {
  const path = zones?.get(id) ?? []
  let weight = 0
  let near = others
  for (const [level, zone] of path.entries()) {
    near = near.filter((other) => zones?.get(other)?.[level] === zone)
    weight += near.length * (others.length + 1) ** (LEVELS_MAX - 1 - level)
  }
  return weight
}

/** Up to `count` candidates for a group, each with the least overlap at its turn; among equals the earlier one. */
export function spread(
  zones: HostZones | undefined,
  group: readonly NodeId[],
  candidates: readonly NodeId[],
  count: number,
): readonly NodeId[] {
  const chosen: NodeId[] = []
  const left = [...candidates]
  while (chosen.length < count && left.length > 0) {
    const others = [...group, ...chosen]
    const overlaps = left.map((id) => overlap(zones, id, others))
    chosen.push(...left.splice(overlaps.indexOf(Math.min(...overlaps)), 1))
  }
  return chosen
}

/** Like {@link spread} for a new group, but takes a candidate only after all those of a lower rank. */
export function spreadByRank(
  zones: HostZones | undefined,
  candidates: readonly NodeId[],
  count: number,
  rankOf: (id: NodeId) => number,
): readonly NodeId[] {
  const chosen: NodeId[] = []
  for (const rank of [...new Set(candidates.map(rankOf))].sort((a, b) => a - b)) {
    const equals = candidates.filter((id) => rankOf(id) === rank)
    chosen.push(...spread(zones, chosen, equals, count - chosen.length))
  }
  return chosen
}

function pathOf(zone: unknown): readonly string[] | undefined {
  const path: readonly unknown[] = Array.isArray(zone) ? zone : [zone]
  const names = path.filter((name): name is string => typeof name === 'string' && name !== '')
  const isPath = names.length === path.length && names.length > 0 && names.length <= LEVELS_MAX
  return isPath ? names : undefined
}

function invalid(): QuorateError {
  const message = `managed.zones gives each host a name or a list of 1 to ${LEVELS_MAX} names, as in { a: 'east', b: ['west', 'rack-1'] }`
  return new QuorateError('INVALID_OPTIONS', message)
}
