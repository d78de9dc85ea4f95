// Reports the zones in the shard map, and the groups that would lose their quorum with each zone.
import { compareIds } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { ZoneStatus } from '../api/status.ts'
import { liveSets } from '../map/shards.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { criticalZones, zonesOf } from './zones.ts'

/** The recorded zones, as a part of a status; empty if no host has a zone. */
export function zoneStatus(placement: ShardMap | undefined): {
  readonly zones?: readonly ZoneStatus[]
} {
  const zones = placement && zonesOf(placement)
  if (placement === undefined || zones === undefined) return {}
  const hosts = Object.keys(placement.hosts)
  const names = [...new Set(hosts.flatMap((id) => zones.get(id) ?? []))].sort(compareIds)
  const describe = (name: string): ZoneStatus => {
    const needsZone = (voters: readonly NodeId[]): boolean =>
      criticalZones(zones, voters).includes(name)
    return {
      name,
      hosts: hosts.filter((id) => zones.get(id)?.[0] === name),
      shardsAtRisk: placement.shards.flatMap(({ voters }, shard) =>
        needsZone(voters) ? shard : [],
      ),
      setsAtRisk: liveSets(placement)
        .filter(({ shards }) => shards.some(({ voters }) => needsZone(voters)))
        .map((set) => ({ kind: set.kind, name: set.name })),
      isMapAtRisk: needsZone(placement.map?.hosts ?? []),
    }
  }
  return names.length === 0 ? {} : { zones: names.map(describe) }
}
