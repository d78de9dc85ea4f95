// The group of the map, as recorded in the map itself: its hosts are replaced like those of any
// shard, so that no host is permanently necessary.
import { compareIds } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import { isTrusted } from '../plan/planner.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'
import { spread } from '../plan/zones.ts'
import type { HostZones } from '../plan/zones.ts'
import type { MapChange } from '../../protocol/map-changes.ts'

/** Whether a change is one of these. */
export function isMapChange(change: { readonly type: string }): change is MapChange {
  return ['map-plan', 'map-complete', 'map-cancel'].includes(change.type)
}

/** The hosts of the map that only `mapHosts` names. */
export function unlistedMapHosts({ hosts, map }: ShardMap): readonly NodeId[] {
  return map?.hosts.filter((id) => hosts[id] === undefined) ?? []
}

/** The hosts that have to know a command of the map: the listed ones, and those of the map that only `mapHosts` names. */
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
  if (map.move?.id !== change.move) return `move ${change.move} of the map is not under way`
  const hosts = change.type === 'map-complete' ? map.move.to : map.hosts
  return { ...placement, version, map: { hosts } }
}

/** What the hosts of the map are planned by. */
export interface MapPlanOptions {
  /** Hosts that are considered lost. */
  readonly dead: ReadonlySet<NodeId>
  /** Hosts that cannot be reached at the moment. Default none. */
  readonly suspects?: ReadonlySet<NodeId> | undefined
  /** Reachable hosts whose replica of the map has stopped permanently. Default none. */
  readonly stopped?: ReadonlySet<NodeId> | undefined
  /** Hosts where a replica has failed since they started: none gets the map. Default none. */
  readonly unsound?: ReadonlySet<NodeId> | undefined
  /** Hosts whose disk is full or nearly full: one gets the map, which is small, only in place of a lost replica. Default none. */
  readonly full?: ReadonlySet<NodeId> | undefined
  /** The zones that new hosts of the map are spread over. Default none. */
  readonly zones?: HostZones | undefined
  /** How many hosts should hold the map, an odd number. Default: as many as do. */
  readonly asked?: number | undefined
}

type Planned = Omit<MapChange & { readonly type: 'map-plan' }, 'type'>

/**
 * The next change of the map's hosts, or `undefined`: first an unlisted host is replaced, then a lost one, then a drained
 * one, and then the group grows to the configured size.
 */
export function planMap(placement: ShardMap, options: MapPlanOptions): Planned | undefined {
  const { map, hosts } = placement
  const { dead, suspects, stopped, unsound, full, zones, asked } = options
  if (map === undefined || map.move !== undefined || !isTrusted(placement, options))
    return undefined
  // The map refuses a plan that keeps an unlisted host.
  const unlisted = unlistedMapHosts(placement)
  const candidates = unlisted.length > 0 ? unlisted : map.hosts
  const failed = candidates.find((id) => dead.has(id))
  const lost = failed ?? candidates.find((id) => stopped?.has(id) === true)
  const leaving =
    lost ?? candidates.find((id) => hosts[id] !== 'active' && hosts[id] !== 'cordoned')
  const held = (id: NodeId): number =>
    placement.shards.filter(({ voters }) => voters.includes(id)).length
  const others = Object.keys(hosts)
    .filter((id) => hosts[id] === 'active' && !dead.has(id) && suspects?.has(id) !== true)
    .filter((id) => !map.hosts.includes(id) && unsound?.has(id) !== true)
    .toSorted((a, b) => held(a) - held(b) || compareIds(a, b))
  const able = others.filter((id) => full?.has(id) !== true)
  const staying = map.hosts.filter((id) => id !== leaving)
  const target = spread(zones, staying, able, 1)[0] ?? (lost === undefined ? undefined : others[0])
  if (leaving !== undefined && target !== undefined) {
    const to = [...staying, target]
    const reason = stopped?.has(leaving)
      ? `the replica on host ${leaving} has failed`
      : `host ${leaving} ${failed === undefined ? 'is drained' : 'has failed'}`
    return { to, reason, dead: failed }
  }
  const possible = Math.min(asked ?? 0, map.hosts.length + able.length)
  const size = possible % 2 === 0 ? possible - 1 : possible
  if (leaving !== undefined || size <= map.hosts.length) return undefined
  const to = [...map.hosts, ...spread(zones, map.hosts, able, size - map.hosts.length)]
  return { to, reason: `${map.hosts.length} hosts are too few to hold it` }
}

/** Whether a host is a voter of the map's group, or is becoming one. */
export function isMapHost({ map }: ShardMap, id: NodeId): boolean {
  return map === undefined || map.hosts.includes(id) || map.move?.to.includes(id) === true
}
