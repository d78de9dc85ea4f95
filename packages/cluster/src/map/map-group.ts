// The group of the map, as recorded in the map itself: its hosts are replaced like those of any
// shard, so that no host is permanently necessary.
import { compareIds } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { MapChange } from '../protocol/map-changes.ts'
import type { ShardMap } from '../protocol/shard-map.ts'

/** Whether a change is one of these. */
export function isMapChange(change: { readonly type: string }): change is MapChange {
  return ['map-plan', 'map-shrink', 'map-complete', 'map-cancel'].includes(change.type)
}

/** The hosts of the map that only `mapHosts` names. */
export function unlistedMapHosts({ hosts, map }: ShardMap): readonly NodeId[] {
  return map?.hosts.filter((id) => hosts[id] === undefined) ?? []
}

/** All hosts of the cluster: the listed ones, and those of the map that only `mapHosts` names. */
export function withMapHosts({ hosts, map }: ShardMap): readonly NodeId[] {
  return [...new Set([...Object.keys(hosts), ...(map?.hosts ?? [])])]
}

/** The placement after a change, or in words why it does not apply. */
export function mapChanged(
  placement: ShardMap,
  change: MapChange,
  index: number,
): ShardMap | string {
  const { map } = placement
  if (map === undefined) return 'the hosts of the shard map are unknown'
  const version = placement.version + 1
  if (change.type === 'map-plan') {
    if (map.move !== undefined) return 'the hosts of the map are being changed already'
    const to = [...new Set(change.to)].sort(compareIds)
    const known = to.every((id) => placement.hosts[id] !== undefined)
    // One at a time, so that most voters stay.
    const left = map.hosts.filter((id) => !to.includes(id)).length
    const grows = left === 0 && to.length > map.hosts.length && to.length % 2 === 1
    if (!known || left > 1 || (to.length !== map.hosts.length && !grows)) {
      return 'the hosts of the map are replaced one at a time, by hosts that are there'
    }
    const { reason, dead } = change
    return { ...placement, version, map: { ...map, move: { id: index, to, reason, dead } } }
  }
  if (change.type === 'map-shrink') {
    if (map.move !== undefined) return 'the hosts of the map are being changed already'
    const to = map.hosts.filter((id) => change.to.includes(id)).sort(compareIds)
    if (to.length === 0 || to.length !== change.to.length || to.length === map.hosts.length) {
      return 'the shard map must shrink to some of its current hosts'
    }
    return {
      ...placement,
      version,
      map: { ...map, move: { id: index, to, reason: change.reason } },
    }
  }
  if (map.move?.id !== change.move) return `move ${change.move} of the map is not under way`
  const hosts = change.type === 'map-complete' ? map.move.to : map.hosts
  return { ...placement, version, map: { hosts } }
}

/** Whether a host is a voter of the map's group, or is becoming one. */
export function isMapHost({ map }: ShardMap, id: NodeId): boolean {
  return map === undefined || map.hosts.includes(id) || map.move?.to.includes(id) === true
}

/**
 * The hosts that must agree to a reshard or to another algorithm. A lost host that is being drained cannot be asked, and does
 * not count.
 */
export function hostsToAsk(
  placement: ShardMap,
  dead: ReadonlySet<NodeId> | undefined,
): readonly NodeId[] {
  return withMapHosts(placement).filter(
    (id) => placement.hosts[id] !== 'draining' || dead?.has(id) !== true,
  )
}
