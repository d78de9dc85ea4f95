// Composes a managed placement on a host: the replica of the map's group where this host has one,
// what follows the map, and what changes it.
import { QuorateError, isId, membersOf } from '@quorate/core'
import type { AbortOptions, CallOptions, ConsensusFactory, NodeId, Replica } from '@quorate/core'
import type { OptionNames } from '@quorate/core/internal'
import type { Host, SnapshotPolicy } from '@quorate/runtime'
import { createStoreReplica } from '../hosts/store-groups.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import type { StartingAdministration } from '../hosts/administration.ts'
import { decodeShardMap } from '../map/map-machine.ts'
import type { MapMachine } from '../map/map-machine.ts'
import type { HostZones } from '../plan/zones.ts'
import { encodeAnswerJson } from '../protocol/admin.ts'
import type { AskLeader } from '../reconcile/map-reader.ts'
import { Reconciler } from '../reconcile/reconciler.ts'
import type { ReconcilerContext, ReconcilerHooks } from '../reconcile/context.ts'
import { HostMark } from '../hosts/host-mark.ts'
import { Loss } from '../reconcile/loss.ts'
import { unlistedMapHosts } from '../map/map-group.ts'
import { Rebalancer } from '../rebalance/rebalancer.ts'
import type { RebalanceOptions, RebalancerContext } from '../rebalance/context.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { ReconcilerTools } from '../reconcile/reconciler.ts'
import type { GroupRoute } from '../rpc/call-spec.ts'
import type { LocalSets } from '../sets/local-sets.ts'

const MAP_HOSTS = 5

/** Options for the automatic placement of shards. */
export interface PlacementOptions extends RebalanceOptions {
  /**
   * Initial voters of the shard map: an odd number of hosts.
   *
   * The group grows to the factor of `setReplicas`, and shrinks when a drained host has no
   * replacement.
   *
   * A voter that is not a member of the partitioner is a special case:
   *
   * - The voter is replaced like a drained host. If other voters must leave too, a reachable voter
   *   is instead added to the store as a cordoned host.
   * - If several such voters fail before then, drain them. No shard map voter is replaced until
   *   they are drained.
   * - Creating the first user waits for the voter's response. Abandoning a split also waits, unless
   *   a running host has already had a response.
   *
   * @defaultValue The first five, three or one of the initial members by name, depending on their
   *   number. Only this default grows to three and five voters as hosts join.
   */
  readonly mapHosts?: readonly NodeId[] | undefined
  /**
   * The zone of each host, or its zone path with the outermost zone first.
   *
   * Moves spread each shard's replicas over the zones. A host without a zone counts as a separate
   * zone. Pass the same value on every host.
   *
   * @defaultValue The zones of the partitioner's members.
   */
  readonly zones?: Readonly<Record<NodeId, string | readonly string[]>> | undefined
  /**
   * This host's failure domain, such as `eu-west-1a`.
   *
   * The zone is stored in the shard map and overrides `zones`. If there are enough zones, replicas
   * move until no zone has a majority of a group.
   *
   * @defaultValue The stored zone, initially none.
   */
  readonly zone?: string | undefined
}

/** The names of {@link PlacementOptions}. */
export const PLACEMENT_OPTIONS: OptionNames<PlacementOptions> = {
  mapHosts: true,
  zones: true,
  zone: true,
  intervalMs: true,
  suspectAfterMs: true,
  replaceAfterMs: true,
  movesMax: true,
  movesPerHostMax: true,
  lagEntriesMax: true,
  balanceLeaders: true,
  leaderZone: true,
  moveBytesPerSecond: true,
}

/** A host's part in a managed placement. */
export interface ManagedPlacement {
  readonly reconciler: Reconciler
  readonly mapRoute: GroupRoute
  /** Reads the map for a caller; this host routes by it, or by a newer one, from then on. */
  readonly readMap: (ask: AskLeader, options: CallOptions) => Promise<ShardMap>
  /** The hosts that hold only the map. */
  unlistedHosts(): readonly NodeId[]
  /** Stops looking after the placement. */
  stop(): Promise<void>
  /** Closes this host's replicas of the map and of sets. */
  close(options?: AbortOptions): Promise<void>
}

/** What a managed placement is made of. */
export interface PlacementParts {
  readonly store: PlacedStore
  readonly snapshots?: SnapshotPolicy | undefined
  readonly rejoin?: boolean | undefined
  readonly options: PlacementOptions
  readonly administration: StartingAdministration
  readonly shards: Pick<ReconcilerContext, 'startReplica' | 'dropReplica'>
  readonly identity: HostIdentity
  readonly sets: LocalSets
  readonly zones: HostZones | undefined
  /** The map that the options describe. */
  readonly initial: ShardMap
  mapMachine(initial: ShardMap): MapMachine
  reconcilerHooks(tools: ReconcilerTools): ReconcilerHooks
  readonly rebalancerHooks?: RebalancerContext['extend']
}

/** Starts a host's part in a managed placement. */
export async function managedPlacement(parts: PlacementParts): Promise<ManagedPlacement> {
  const { store, snapshots, rejoin, options, administration } = parts
  const { shards, identity, sets, zones, initial } = parts
  const { host, partitioner } = store
  const { consensus } = identity
  const mapHostsAsked = options.mapHosts?.length ?? MAP_HOSTS
  const mapHosts = initial.map?.hosts ?? []
  const group = `${store.name}-map`
  const left = new HostMark(store, consensus, 'left')
  const { record } = identity
  const isFounder = mapHosts.includes(host.id)
  const hasLeft = left.exists
  let held: HeldMap | undefined
  // A host that has had all of its shards has had the map too: if the map is missing, so are its votes.
  const mayHaveVoted =
    record.state === 'joining' || (record.heldShards !== undefined && !host.stores(group))
  const founds = isFounder && !hasLeft && !mayHaveVoted
  const isRepaired = host.mayLackGroups === true
  // Without that record it asks its peers for the hosts of the map.
  const known = (hasLeft ? await left.read() : undefined) ?? { map: mapHosts, hosts: [] }
  if (host.stores(group) || (isFounder && !hasLeft)) {
    const isResumed = host.stores(group) && !hasLeft
    const conflict = isResumed ? identity.initialMapConflict() : undefined
    held = await startMap(founds ? mapHosts : undefined, conflict === undefined)
    // Without a snapshot, the log would be applied to another initial map than on the other hosts.
    if (conflict !== undefined && held.replica.consensus().firstIndex === 1) {
      await held.replica.close()
      throw conflict
    }
  }
  // A log without entries is not enough: this host may have learned the map from others, and have dropped
  // replicas since.
  const state = held?.replica.consensus()
  const isNew =
    founds && !isRepaired && (record.layout ?? partitioner).replicas === partitioner.replicas
  // After a loss only a quorum knows the map, and whether clients have to sign in.
  const isFresh = isNew && state?.lastIndex === 0 && state.epoch === 0
  const isShared = state !== undefined && membersOf(state.membership).some((id) => id !== host.id)
  const intervalMs = options.intervalMs ?? 1_000
  const reconciler = new Reconciler(
    {
      store,
      mapHosts: known.map,
      known: known.hosts,
      initial,
      sets,
      consensus,
      usedAlgorithms: () => identity.record.algorithms,
      recordAlgorithm: (name) => identity.recordAlgorithm(name),
      isSeparate: (peer, timeoutMs) => identity.isSeparate(peer, timeoutMs),
      disk: votingDisk(host, record.disk),
      zone: options.zone,
      zones,
      leaderZone: options.leaderZone,
      isFresh,
      // A repair may have dropped this host's map, or have set it back to before a shard moved away. Other hosts know better.
      waitsForMap: isRepaired && (state?.lastIndex === 0 || isShared),
      loss: new Loss(store, identity),
      growth: identity,
      intervalMs,
      startReplica: shards.startReplica,
      dropReplica: shards.dropReplica,
      map: () => held,
      holdMap,
      dropMap,
    },
    parts.reconcilerHooks,
  )
  administration.start(reconciler)
  warnOfFullGroups(store, Math.max(partitioner.replicas, mapHosts.length))
  try {
    await reconciler.start()
    startRebalancer()
  } catch (error) {
    await reconciler.close()
    await reconciler.setReplicas.close()
    await held?.replica.close()
    throw error
  }
  return {
    reconciler,
    mapRoute: reconciler.follower.mapRoute,
    async readMap(ask, within) {
      const map = await reconciler.follower.reader.readFor(ask, within, host.clock)
      // A recovered shard does not correct an old route. The caller may change its own copy.
      const isNewer = map.version > store.routes.version
      if (isNewer) reconciler.follower.install(decodeShardMap(encodeAnswerJson(map)))
      return map
    },
    unlistedHosts: () => unlistedMapHosts(reconciler.placement),
    async stop() {
      await held?.rebalancer?.close()
      await reconciler.close()
      await held?.rebalancer?.close()
    },
    async close(closing) {
      await Promise.all([
        reconciler.setReplicas.close(undefined, closing),
        held?.replica.close(closing),
      ])
    },
  }

  async function startMap(
    members: readonly NodeId[] | undefined,
    savesInitial = true,
  ): Promise<HeldMap> {
    const machine = parts.mapMachine(initial)
    const replica = await createStoreReplica(host, {
      group,
      consensus,
      stateMachine: machine,
      members: members && { voters: members },
      isNew: rejoin,
      // The first map comes from the partitioner, and counts only when the group is founded.
      snapshots: { ...snapshots, initial: savesInitial },
      // The map is small, and adding a host is a remedy for full disks.
      mayGrow: () => false,
    })
    return { replica, machine }
  }

  /** Manages the placement from now on, whenever this host leads. */
  function startRebalancer(): void {
    const { replicas } = partitioner
    if (held === undefined || held.rebalancer !== undefined) return
    held.rebalancer = new Rebalancer({
      store,
      reconciler: reconciler,
      map: held,
      replicas,
      mapHostsAsked,
      zones,
      options,
      extend: parts.rebalancerHooks,
    })
  }

  async function holdMap(hold: boolean): Promise<void> {
    if (hold === (held !== undefined)) return
    if (hold) {
      held = await startMap(undefined)
      reconciler.followMap()
      startRebalancer()
    } else {
      const { rebalancer, replica } = held as HeldMap
      held = undefined
      await rebalancer?.close()
      await replica.close()
      await dropMap()
    }
  }

  /** Drops what this host has of a map that others hold by now. */
  async function dropMap(): Promise<void> {
    if (held !== undefined || !host.stores(group)) return
    // Without any record, a founding host would create the group again.
    if (isFounder && !left.exists) await left.create(reconciler.placement)
    await host.dropReplica(group)
  }
}

interface HeldMap {
  readonly replica: Replica
  readonly machine: MapMachine
  rebalancer?: Rebalancer
}

/** Names the disk in the map. After a repair, every start counts as a new disk. */
function votingDisk(host: Host, disk: string): string {
  if (host.mayLackGroups !== true) return disk
  return `${disk}-${host.clock.wallNow()}-${host.random.fork('disk').uint32()}`
}

/** The route to the map, also for calls that begin before the host has started. */
export function mapRouteOf(
  managed: () => ManagedPlacement | undefined,
  mapHosts: readonly NodeId[],
): GroupRoute {
  return (
    managed()?.mapRoute ?? {
      shard: -1,
      epoch: 0,
      leader: undefined,
      get members() {
        return managed()?.mapRoute.members ?? mapHosts
      },
    }
  )
}

/** A move adds its new replica as a learner before it removes the old one. */
function warnOfFullGroups({ host, name }: PlacedStore, voters: number): void {
  const { membersMax } = host.limits
  if (voters < membersMax) return
  const message = 'replicas cannot be moved or replaced: raise membersMax above their number'
  host.logger.warn({ store: name, replicas: voters, membersMax }, message)
}

/** Whether a repair may have dropped a map that began on this host alone. Other hosts may have joined since. */
export function mayLackMap(
  store: PlacedStore,
  consensus: ConsensusFactory,
  mapHosts: readonly NodeId[],
): boolean {
  const { host, name } = store
  if (host.mayLackGroups !== true || mapHosts.join() !== host.id) return false
  return !host.stores(`${name}-map`) && !new HostMark(store, consensus, 'left').exists
}

/** The initial voters of the shard map. */
export function initialMapHosts(
  { mapHosts: given }: PlacementOptions,
  hosts: readonly NodeId[],
): readonly NodeId[] {
  const most = Math.min(MAP_HOSTS, hosts.length)
  const chosen = given ?? hosts.slice(0, most % 2 === 0 ? most - 1 : most)
  if (chosen.length > 0 && chosen.every(isId)) return chosen
  throw new QuorateError('INVALID_OPTIONS', 'mapHosts names at least one host')
}
