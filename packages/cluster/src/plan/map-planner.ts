// Plans which hosts hold the shard map: a pure function of the map and the state of the hosts.
import { compareIds } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { MapChange } from '../protocol/map-changes.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { unlistedMapHosts } from '../map/map-group.ts'
import { lackMajority, slowLast } from './planner.ts'
import { criticalZones, overlap, spread, spreadByRank, zonesOf } from './zones.ts'
import type { HostZones } from './zones.ts'

/** What the hosts of the map are planned by. */
export interface MapPlanOptions {
  /** Hosts that are considered lost. */
  readonly dead: ReadonlySet<NodeId>
  /** Slow hosts: one holds the map only if no other host can. Default none. */
  readonly slow?: ReadonlySet<NodeId> | undefined
  /** Hosts that are unreachable or stalled at the moment. Default none. */
  readonly suspects?: ReadonlySet<NodeId> | undefined
  /** Reachable hosts whose replica of the map has stopped permanently. Default none. */
  readonly stopped?: ReadonlySet<NodeId> | undefined
  /** Hosts where a replica has failed since they started: none gets the map. Default none. */
  readonly unsound?: ReadonlySet<NodeId> | undefined
  /** Hosts whose disk is full or nearly full: one gets the map, which is small, only in place of a lost replica. Default none. */
  readonly full?: ReadonlySet<NodeId> | undefined
  /** The zones of hosts that have none in the map. Default none. */
  readonly zones?: HostZones | undefined
  /** How many hosts should hold the map, an odd number. Default: as many as do. */
  readonly asked?: number | undefined
  /** The replication factor, below which zones do not limit the group. Default 3. */
  readonly replicas?: number | undefined
}

type Planned = Omit<MapChange & { readonly type: 'map-plan' }, 'type'>

/**
 * The next change of the map's hosts, or `undefined`: first an unlisted host is replaced, then a lost one, then a drained
 * one, then the group grows to the configured size, and then it leaves a zone that has its majority.
 */
export function planMap(placement: ShardMap, options: MapPlanOptions): Planned | undefined {
  const { map, hosts } = placement
  const { dead, suspects, stopped, unsound, full, slow, asked } = options
  const zones = zonesOf(placement, options.zones)
  if (map === undefined || map.move !== undefined) return undefined
  // The map refuses a plan that keeps an unlisted host.
  const unlisted = unlistedMapHosts(placement)
  const candidates = unlisted.length > 0 ? unlisted : map.hosts
  const failed = candidates.find((id) => dead.has(id))
  const lost = failed ?? candidates.find((id) => stopped?.has(id) === true)
  const leaving =
    lost ?? candidates.find((id) => hosts[id] !== 'active' && hosts[id] !== 'cordoned')
  const counts = new Map<NodeId, number>()
  const held = (id: NodeId): number => counts.get(id) ?? 0
  for (const { voters } of placement.shards) for (const id of voters) counts.set(id, held(id) + 1)
  const others = Object.keys(hosts)
    .filter((id) => hosts[id] === 'active' && !dead.has(id) && suspects?.has(id) !== true)
    .filter((id) => !map.hosts.includes(id) && unsound?.has(id) !== true)
    .toSorted((a, b) => held(a) - held(b) || compareIds(a, b))
  const able = slowLast(others, slow).filter((id) => full?.has(id) !== true)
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
  const size = sizeForZones(
    placement,
    options,
    possible % 2 === 0 ? possible - 1 : possible,
    suspects,
  )
  if (leaving !== undefined) return undefined
  if (size <= map.hosts.length) return planSeparation(placement, options, able)
  const to = [...map.hosts, ...spread(zones, map.hosts, able, size - map.hosts.length)]
  return { to, reason: `${map.hosts.length} hosts are too few to hold it` }
}

/**
 * Whether the map should change because it would not survive the loss of a zone. Zones from options alone do not move it, and
 * it stays while one of its hosts is down.
 */
function dependsOnZone(placement: ShardMap, options: MapPlanOptions): boolean {
  const voters = placement.map?.hosts ?? []
  if (placement.zones === undefined || voters.some((id) => isUnavailable(options, id))) return false
  return criticalZones(zonesOf(placement, options.zones), voters).length > 0
}

/** Replaces a host of the map by a candidate in a zone with fewer of its voters. */
function planSeparation(
  placement: ShardMap,
  options: MapPlanOptions,
  candidates: readonly NodeId[],
): Planned | undefined {
  if (!dependsOnZone(placement, options)) return undefined
  const zones = zonesOf(placement, options.zones)
  const voters = placement.map?.hosts ?? []
  for (const from of voters.filter((id) => placement.hosts[id] === 'active')) {
    const others = voters.filter((id) => id !== from)
    const [target] = spread(zones, others, candidates, 1)
    if (target !== undefined && overlap(zones, target, others) < overlap(zones, from, others))
      return { to: [...others, target], reason: `${from} shares a zone with another replica` }
  }
  return undefined
}

/**
 * The largest group of up to `size` voters that can survive the loss of any zone, or `size` if none can. With zones of three,
 * one and one hosts, three voters can and five cannot. Only voters and hosts that can get the map count. An unreachable host
 * counts unless it is `excluded`, so that a restart does not shrink the group.
 */
function sizeForZones(
  placement: ShardMap,
  options: MapPlanOptions,
  size: number,
  excluded?: ReadonlySet<NodeId>,
): number {
  if (placement.zones === undefined) return size
  const { hosts, map } = placement
  const zones = zonesOf(placement, options.zones)
  const unable = [options.dead, options.full, options.unsound, excluded]
  const usable = Object.keys(hosts).filter((id) =>
    map?.hosts.includes(id) === true
      ? hosts[id] === 'active' || hosts[id] === 'cordoned'
      : hosts[id] === 'active' && !unable.some((ids) => ids?.has(id)),
  )
  for (
    let count = size;
    count >= Math.max(3, options.replicas ?? 3);
    count -= count % 2 === 0 ? 1 : 2
  ) {
    if (criticalZones(zones, spread(zones, [], usable, count)).length === 0) return count
  }
  return size
}

/** Removes voters if only a smaller group can survive the loss of any zone. */
function planZoneShrink(placement: ShardMap, options: MapPlanOptions): Planned | undefined {
  if (!dependsOnZone(placement, options)) return undefined
  const zones = zonesOf(placement, options.zones)
  const voters = placement.map?.hosts ?? []
  const to = spread(
    zones,
    [],
    slowLast(voters, options.slow),
    sizeForZones(placement, options, voters.length),
  )
  return criticalZones(zones, to).length > 0
    ? undefined
    : { to, reason: 'one zone has most of its voters' }
}

function isUnavailable({ dead, suspects, stopped }: MapPlanOptions, id: NodeId): boolean {
  return [dead, suspects, stopped].some((down) => down?.has(id))
}

/**
 * Plans a smaller group, for when {@link planMap} finds no replacement for a draining host or a host in a crowded zone. The group
 * keeps at least `replicas` voters, so the map is never less redundant than the data, and otherwise an odd number.
 */
export function planMapShrink(
  placement: ShardMap,
  options: MapPlanOptions & { readonly replicas: number },
): Planned | undefined {
  const { map, hosts } = placement
  const { dead, suspects, slow, replicas } = options
  const zones = zonesOf(placement, options.zones)
  if (map === undefined || map.move !== undefined) return undefined
  const leaving = map.hosts.find((id) => hosts[id] === 'draining')
  const staying = map.hosts.filter((id) => hosts[id] !== 'draining')
  if (leaving === undefined) return planZoneShrink(placement, options)
  if (staying.length < replicas) return undefined
  // A spare host that is only restarting will take over.
  const isSpare = (id: NodeId): boolean =>
    hosts[id] === 'active' && !map.hosts.includes(id) && !dead.has(id)
  if ([...(suspects ?? [])].some(isSpare)) return undefined
  const isDown = (id: NodeId): boolean => isUnavailable(options, id)
  const size = Math.max(replicas, staying.length - 1 + (staying.length % 2))
  const to = spreadByRank(zones, slowLast(staying, slow), size, (id) => (isDown(id) ? 1 : 0))
  return lackMajority(to, isDown) ? undefined : { to, reason: `host ${leaving} is drained` }
}
