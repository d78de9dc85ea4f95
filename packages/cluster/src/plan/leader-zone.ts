// Decides which zone should lead, from the option `leaderZone` of each host (ADR 48).
import { compareIds } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { LeaderZoneStatus } from '../api/status.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { zonesOf } from './zones.ts'
import type { HostZones } from './zones.ts'

/**
 * Combines the options of the hosts that respond; `undefined` if none has the option.
 *
 * The map's leader cannot simply follow its own option. During a rolling change, a host in the east that prefers the west
 * and a host in the west that prefers the east would pass all leaderships back and forth. So a zone takes effect only if no
 * host prefers another zone. A zone without hosts does not count, so that one misspelling does not disable the preference.
 */
export function leaderZoneOf(
  placement: ShardMap,
  configured: HostZones | undefined,
  reports: Iterable<readonly [NodeId, { readonly leaderZone?: string | undefined } | undefined]>,
): LeaderZoneStatus | undefined {
  const byZone = new Map<string, NodeId[]>()
  for (const [id, { leaderZone } = {}] of reports) {
    if (leaderZone === undefined || placement.hosts[id] === undefined) continue
    byZone.set(leaderZone, [...(byZone.get(leaderZone) ?? []), id])
  }
  if (byZone.size === 0) return undefined
  const zones = zonesOf(placement, configured)
  const requested = [...byZone]
    .sort(([a], [b]) => compareIds(a, b))
    .map(([name, by]) => ({
      name,
      by: by.sort(compareIds),
      hosts: Object.keys(placement.hosts).filter((id) => zones?.get(id)?.[0] === name),
    }))
  const [zone, rival] = requested.filter(({ hosts }) => hosts.length > 0)
  if (zone === undefined) return { state: 'unknown', requested }
  if (rival !== undefined) return { state: 'conflict', requested }
  return { state: 'active', name: zone.name, requested }
}
