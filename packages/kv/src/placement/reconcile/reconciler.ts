// The part of a host in a managed placement: it follows the map, and creates and removes replicas
// to match it. No replica is removed before a quorum has confirmed the map.
import { QuorateError, compareIds, decodeUtf8, isId } from '@quorate/core'
import type { CallOptions, NodeId, Partitioner, Replica, ShardId, Timer } from '@quorate/core'
import type { AdminCallOptions } from '../../routing/router.ts'
import type { Route } from '../../routing/routes.ts'
import { errorOf } from '../../protocol/wire.ts'
import { rangeFromJson, rangeJson } from '../../machine/key-range.ts'
import { pause } from '../../pause.ts'
import type { Administration } from '../../replica/administration.ts'
import { hostsOf, shardsOf } from '../../replica/store.ts'
import type { Feature } from '../../replica/features.ts'
import type { Store } from '../../replica/store.ts'
import { THE_MAP, decodeAdmin, encodeAdmin, encodeAnswerJson } from '../../protocol/admin.ts'
import type { AdminRequest, FailedReplicas } from '../../protocol/admin.ts'
import { proposeOrder } from '../ranges/ownership-checks.ts'
import { isReady } from './caught-up.ts'
import { withFullDisk } from '../rebalance/failures.ts'
import { firstVoters } from '../map/first-voters.ts'
import { answerForGroup } from './group-requests.ts'
import type { Loss } from '../loss.ts'
import { MapReader, briefAnswer } from './map-reader.ts'
import { repeatMissedSteps } from './recovered-shards.ts'
import { shared } from './shared-work.ts'
import { hostTable } from '../map/shard-map-machine.ts'
import { UserKeeper } from './user-keeper.ts'
import type { HostMark } from '../host-mark.ts'
import { isUserRequest } from '../../users/requests.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'
import type { ShardMapMachine } from '../map/shard-map-machine.ts'
import type { ShardMapChange } from '../../protocol/map-changes.ts'
import { WithoutMap } from './fallback-routes.ts'

const FETCH_TIMEOUT_MS = 3_000
/** Its attempts last five seconds: a read takes up to four round trips, if it waits for an earlier one. */
const SLOW_FETCH_TIMEOUT_MS = 20_000
const MAP_TIMEOUT_MS = 1_000
/** After this many checks a host of the map also asks a quorum. */
const ASK_ANYWAY_EVERY = 8

/** What a reconciler works with. */
export interface ReconcilerContext {
  readonly store: Store
  /** The hosts of the group that held the map at first, or when this host left it. */
  readonly mapHosts: readonly NodeId[]
  /** Hosts that may know more, besides those of a new store. */
  readonly known: readonly NodeId[]
  /**
   * Whether this host creates the map's group. Otherwise its replica of the map may be outdated,
   * and a shard that seems to be new may have been here, moved away and been removed.
   */
  readonly isFresh: boolean
  /** Whether, after a repair, only a quorum knows which shards are still here and whether clients have to sign in. */
  readonly waitsForMap: boolean
  /** What this host may have had before it lost its data. */
  readonly loss: Loss
  /** The placement of a new store. */
  readonly initial: ShardMap
  /** The record that the store has users. */
  readonly usersMark: HostMark
  /** This host's replica of the map's group, where it has one now. */
  map(): { readonly replica: Replica; readonly machine: ShardMapMachine } | undefined
  /** Starts a replica of the map's group, which joins it, or ends and drops the one that there is. */
  holdMap(hold: boolean): Promise<void>
  /** Drops what a crash has left of a map that others hold by now. */
  dropMap(): Promise<void>
  /** How often the map is looked at where nothing else calls for it, in milliseconds. */
  readonly intervalMs: number
  /** Starts a replica: with its first members, or to join a group that exists. `isSplitOff`: a split made the shard. */
  startReplica(shard: ShardId, members?: readonly NodeId[], isSplitOff?: boolean): Promise<void>
  /** Starts a stored replica of which no map is known. */
  reopenReplica(shard: ShardId): Promise<void>
  /** Deletes the log and the state of a replica. */
  dropReplica(shard: ShardId): Promise<void>
}

/** The placement of a new store, as a partitioner has it. */
export function initialShardMap(partitioner: Partitioner, mapHosts: readonly NodeId[]): ShardMap {
  const { version, replicas } = partitioner
  return {
    version,
    replicas,
    shards: shardsOf(partitioner).map(({ owners, range }) => {
      const placed = { epoch: 1, voters: owners.toSorted(compareIds) }
      return range === undefined ? placed : { ...placed, range: rangeJson(range) }
    }),
    hosts: hostTable(hostsOf(partitioner).map((id) => [id, 'active'] as const)),
    paused: false,
    map: { hosts: mapHosts },
  }
}

/** Keeps one host's replicas in line with the map. */
export class Reconciler implements Administration {
  readonly mapRoute: Route
  readonly reader: MapReader = new MapReader((request, options) =>
    this.#askLeader(request, options),
  )
  readonly #context: ReconcilerContext
  readonly #users: UserKeeper
  readonly #withoutMap: WithoutMap
  #placement: ShardMap
  /** One change of this host's replicas at a time. */
  #lane: Promise<void> = Promise.resolve()
  #mapLane: Promise<void> = Promise.resolve()
  #timer: Timer | undefined
  /** Whether a pass over the replicas waits in the lane. */
  #isQueued = false
  #fetching = false
  #polls = 1
  readonly #tryFetch = shared((timeoutMs: number) => this.fetch({ timeoutMs }))
  /** Whether what was left of earlier replicas is being dropped, or has been. */
  #clearing = false
  #closed = false
  /** Whether a quorum has confirmed the map since this host started. */
  #isConfirmed: boolean
  /** The shards that this host seems to found, and that no quorum has spoken of yet. */
  readonly #unconfirmed = new Set<ShardId>()
  /** The shards whose replica here does not open, for example because of a damaged log; also {@link THE_MAP}. */
  readonly #unopened = new Set<ShardId>()
  /** The shards whose data could not be dropped here, for example on a full disk. */
  readonly #undropped = new Set<ShardId>()
  /** Whether a replica has failed here since this host started. */
  #isUnsound = false

  constructor(context: ReconcilerContext) {
    this.#context = context
    this.#isConfirmed = context.isFresh
    this.#placement = context.initial
    this.mapRoute = { shard: -1, epoch: 0, leader: undefined, members: context.mapHosts }
    this.#users = new UserKeeper({
      store: context.store,
      mark: context.usersMark,
      placement: () => this.#placement,
      fetch: (timeoutMs) => this.fetch({ timeoutMs }),
      askLeader: (request, options) => this.#askLeader(request, options),
      ask: (host, request, timeoutMs) => this.ask(host, request, timeoutMs),
      held: () => context.map(),
      map: () => this.#map(),
    })
    this.#withoutMap = new WithoutMap({
      store: context.store,
      isOver: () => this.#isConfirmed || this.#closed,
      placement: () => this.#placement,
      inTurn: (change) => {
        const done = this.#lane.then(change)
        this.#lane = done.catch(() => {})
        return done
      },
      reopenReplica: (shard) => context.reopenReplica(shard),
    })
  }

  /** This host's version of the map. */
  get placement(): ShardMap {
    return this.#placement
  }

  /** Starts the replicas that the known map has here, and follows it from now on. */
  async start(): Promise<void> {
    if (this.#context.map() === undefined) {
      // Without the map's own log, only a quorum knows which replicas this host may create.
      this.refresh()
      if (this.#context.known.length > 0) this.#lane = this.#lane.then(() => this.#findMap())
    } else {
      this.followMap()
      await this.#lane
      if (this.#context.waitsForMap) this.refresh()
    }
    this.#poll()
  }

  /** Uses this host's own replica of the map from now on. */
  followMap(): void {
    const { machine } = this.#context.map() ?? {}
    if (machine === undefined) return
    machine.onChange(() => this.install(machine.placement))
    this.install(machine.placement)
  }

  /** Reads the map again from a quorum. */
  refresh(): void {
    if (this.#fetching || this.#closed) return
    this.#fetching = true
    this.fetch({ timeoutMs: FETCH_TIMEOUT_MS })
      .then(
        () => {},
        () => {
          // It never rejects; the handler says that nothing waits for it.
          if (this.mapRoute.isSlow === true) this.#tryFetch(SLOW_FETCH_TIMEOUT_MS).catch(() => {})
          this.#serveWithoutMap()
          return this.#findMap()
        },
      )
      .finally(() => {
        this.#fetching = false
      })
  }

  /** The next read of the map does not wait for this. */
  #serveWithoutMap(): void {
    this.#withoutMap.look(this.#others()).catch((error: unknown) => {
      this.#context.store.host.logger.debug({ error }, 'the routes are not known without the map')
    })
  }

  /** The hosts that may know more of the store than this one. */
  #others(): readonly NodeId[] {
    const { store, initial, known } = this.#context
    const placed = [...Object.keys(initial.hosts), ...Object.keys(this.#placement.hosts)]
    // A host without data knows only the founding hosts, and all of them may have left.
    const peers = store.host.reachablePeers?.() ?? store.callers
    const hosts = new Set([...this.mapRoute.members, ...known, ...placed, ...peers])
    return [...hosts].filter((host) => host !== store.host.id)
  }

  /** None of the known hosts of the map answers for it: asks all other hosts for the current ones. */
  async #findMap(): Promise<void> {
    const { store } = this.#context
    await Promise.all(
      this.#others().map(async (host) => {
        try {
          const answer = await this.ask(host, { op: 'where' }, FETCH_TIMEOUT_MS)
          const found = JSON.parse(decodeUtf8(answer)) as readonly NodeId[]
          const members = new Set([...this.mapRoute.members, ...found.filter(isId)])
          this.mapRoute.members = [...members].sort(compareIds)
        } catch (error) {
          store.host.logger.debug(
            { host, error },
            'a host did not report the hosts of the shard map',
          )
        }
      }),
    )
  }

  #hold(hold: boolean): void {
    if (this.#closed || hold === (this.#context.map() !== undefined)) return
    this.#mapLane = this.#mapLane.then(async () => {
      try {
        // The map may require it again meanwhile.
        const stays = !hold && this.#isMapHost(this.#placement)
        if (!this.#closed && !stays) await this.#context.holdMap(hold)
        this.#unopened.delete(THE_MAP)
      } catch (error) {
        if (hold) this.#unopened.add(THE_MAP)
        this.#clearing = false
        this.#context.store.host.logger.warn(
          { error },
          'the replica of the shard map is not reconciled yet',
        )
      }
    })
  }

  /** Reads the map from a quorum. `retries`: replicas are reconciled also if it is the known one. */
  async fetch(options: CallOptions, retries = true): Promise<ShardMap> {
    const askedMs = this.#context.store.host.clock.now()
    const placement = await this.reader.read(options)
    this.#context.loss.confirmed(placement)
    this.install(placement, retries || placement.version !== this.#placement.version)
    this.#users.confirmed(placement, askedMs)
    // Only a confirmed map is a reason to remove this replica of it, not the state of a lagging
    // replica.
    if (!this.#isMapHost(placement)) this.#hold(false)
    if (!this.#isConfirmed) {
      this.#isConfirmed = true
      if (this.#unconfirmed.size > 0) this.#reconcileSoon()
      this.#unconfirmed.clear()
    }
    return placement
  }

  #askLeader(request: AdminRequest, options: AdminCallOptions): Promise<Uint8Array> {
    const { router } = this.#context.store
    return router.admin(this.mapRoute, encodeAdmin(request), options, 'reading the map')
  }

  #isMapHost({ map }: ShardMap): boolean {
    const { id } = this.#context.store.host
    return map === undefined || map.hosts.includes(id) || map.move?.to.includes(id) === true
  }

  async ask(host: NodeId, request: AdminRequest, timeoutMs: number): Promise<Uint8Array> {
    const payload = encodeAdmin(request)
    const reply = await this.#context.store.ask(host, { kind: 'admin', timeoutMs, payload })
    if (!reply.ok) throw errorOf(reply.error)
    return reply.body
  }

  /** Whether some hosts are all known to have a feature. */
  async allHave(feature: Feature, hosts: readonly NodeId[]): Promise<boolean> {
    return (await this.#context.store.features.without(feature, hosts)) === undefined
  }

  /** Stops following the map and waits for current work. */
  async close(): Promise<void> {
    this.#closed = true
    this.#timer?.cancel()
    await this.#mapLane
    await this.#lane
  }

  /** The caller may know that there is a newer map: reads it first. */
  async beforeMap(): Promise<void> {
    const { store } = this.#context
    const { ranged, all } = store.routes
    const { shards } = this.#placement
    const newer = all.some(({ shard, epoch }) => epoch > (shards[shard]?.epoch ?? 0))
    if (!ranged || (!newer && shards.every(({ handover }) => handover === undefined))) return
    // A large map may take longer than the caller waits.
    await this.#waitFor(this.#tryFetch(MAP_TIMEOUT_MS), MAP_TIMEOUT_MS)
  }

  #poll(): void {
    this.#timer = this.#context.store.host.clock.setTimer(this.#context.intervalMs, () => {
      this.#users.look()
      repeatMissedSteps(this.#context.store, this.#placement)
      // Hosts of the map get its changes; others must ask, and so must one without a leader.
      const held = this.#context.map()
      const due = this.#polls++ % ASK_ANYWAY_EVERY === 0 || this.#users.isDue
      if (due || this.#unconfirmed.size > 0 || !this.#isTold(held?.replica)) this.refresh()
      if (held !== undefined && !this.#isAsWanted()) this.#reconcileSoon()
      if (this.#context.loss.hasGrown(this.#placement)) this.#recordSoon()
      if (!this.#clearing) {
        this.#clearing = true
        this.#lane = this.#lane.then(() => this.#clear())
      }
      this.#poll()
    })
  }

  /** Whether this host's replica of the map gets changes; a removed one may not notice that it does not. */
  #isTold(replica: Replica | undefined): boolean {
    if (replica === undefined) return false
    const { leader, membership } = replica.consensus()
    const { voters, learners } = membership
    return leader !== undefined && (voters.includes(replica.id) || learners.includes(replica.id))
  }

  /** Follows a committed map, unless a newer one is known. */
  install(placement: ShardMap, reconciles = true): void {
    const { initial, store } = this.#context
    // The options may have changed since the store was founded: their version says nothing about its map.
    const isOlder = placement === initial || placement.version < this.#placement.version
    if (this.#closed || (isOlder && this.#placement !== initial)) return
    this.#placement = placement
    this.#users.installed(placement)
    const { map: where } = placement
    if (where !== undefined) {
      this.mapRoute.members = [...new Set([...where.hosts, ...(where.move?.to ?? [])])]
      if (this.#isMapHost(placement)) this.#hold(true)
    }
    const shards = placement.shards.map(({ epoch, voters, move, range }) => ({
      epoch,
      leader: undefined,
      // While a shard moves, its leader can be on either side.
      members: [...new Set([...voters, ...(move?.to ?? [])])],
      range: range && rangeFromJson(range),
    }))
    const version = placement === initial ? store.routes.version : placement.version
    store.install({ version, shards, addresses: new Map() }, Object.keys(placement.hosts))
    if (reconciles) this.#reconcileSoon()
  }

  #wants(shard: ShardId, placement: ShardMap = this.#placement): boolean {
    const held = placement.shards[shard]
    const { id } = this.#context.store.host
    return held?.voters.includes(id) === true || held?.move?.to.includes(id) === true
  }

  #isAsWanted(): boolean {
    return [...this.#placement.shards.keys()].every(
      (shard) => this.#wants(shard) === this.#has(shard) && !this.#undropped.has(shard),
    )
  }

  /** Whether this host has a replica of a shard, also one that has stopped for good. */
  #has(shard: ShardId): boolean {
    const { store } = this.#context
    return store.replica(shard) !== undefined || store.hasFailed(shard)
  }

  /** The shards that this host should serve and cannot. */
  #failed(): FailedReplicas {
    const { store } = this.#context
    const shards = [...this.#placement.shards.keys()].filter(
      (shard) => this.#wants(shard) && (store.hasFailed(shard) || this.#unopened.has(shard)),
    )
    const map = this.#context.map()
    const isStopped = map ? map.replica.status !== 'open' : this.#unopened.has(THE_MAP)
    if (isStopped && this.#isMapHost(this.#placement)) shards.push(THE_MAP)
    this.#isUnsound ||= shards.length > 0
    return withFullDisk({ shards, isUnsound: this.#isUnsound }, store, this.#placement)
  }

  /** A pass that has not begun will see the newest map. More would pile up where one takes longer than a poll. */
  #reconcileSoon(): void {
    if (this.#isQueued) return
    this.#isQueued = true
    this.#lane = this.#lane.then(() => {
      this.#isQueued = false
      return this.#reconcile()
    })
  }

  #recordSoon(): void {
    const { loss, store } = this.#context
    this.#lane = this.#lane.then(async () => {
      if (this.#closed) return
      const placement = this.#placement
      const wanted = [...placement.shards.keys()].filter((shard) => this.#wants(shard))
      await loss.record(wanted, placement).catch((error: unknown) => {
        store.host.logger.warn({ error }, 'this host has not recorded which shards it has')
      })
    })
  }

  async #reconcile(): Promise<void> {
    const { store } = this.#context
    for (const shard of this.#placement.shards.keys()) {
      if (this.#closed) return
      try {
        const has = this.#has(shard)
        if (this.#wants(shard) && !has) await this.#begin(shard)
        const isLeft = has || this.#unopened.has(shard) || this.#undropped.has(shard)
        // A map that no quorum has confirmed may be older than the replica.
        const ends = !this.#wants(shard) && isLeft && this.#isConfirmed
        if (ends && !(await this.#end(shard))) continue
        this.#unopened.delete(shard)
        this.#undropped.delete(shard)
      } catch (error) {
        const isWanted = this.#wants(shard)
        ;(isWanted ? this.#unopened : this.#undropped).add(shard)
        store.host.logger.warn({ shard, error }, 'a replica does not match the shard map yet')
      }
    }
  }

  async #begin(shard: ShardId): Promise<void> {
    const { store } = this.#context
    const isStored = store.host.stores(store.group(shard))
    // The next start may open the replica without a map, and has to know then whether clients are checked.
    if (!isStored) await this.#users.record()
    // A newer map may have come meanwhile.
    if (!this.#wants(shard)) return
    const founders = this.#founders(shard)
    // It may have been here, moved away and been dropped: with nothing of it, this host waits.
    const isUnknown = founders !== undefined && !this.#isConfirmed && !isStored
    if (isUnknown || (this.#context.waitsForMap && !this.#isConfirmed)) {
      this.#unconfirmed.add(shard)
      return
    }
    const { loss, startReplica } = this.#context
    const members = loss.mayHaveHeld(shard, this.#placement) ? undefined : founders
    await startReplica(shard, members, this.#placement.shards[shard]?.founders !== undefined)
  }

  /**
   * The founding members of a shard's group, if this host is one of them and has been a member ever
   * since: the others accept it even if it was down when they began.
   */
  #founders(shard: ShardId): readonly NodeId[] | undefined {
    const { initial, store } = this.#context
    const held = this.#placement.shards[shard]
    const { id } = store.host
    // The options may name a host that only a move brings to the shard.
    if (held?.voters.includes(id) !== true) return undefined
    const first = held.founders ?? firstVoters(initial, this.#placement, shard)
    return first.includes(id) && held.left?.includes(id) !== true ? first : undefined
  }

  /** Drops a replica, once a quorum has confirmed that it belongs elsewhere; resolves with whether it has. */
  async #end(shard: ShardId): Promise<boolean> {
    const { store } = this.#context
    const map = this.#context.map()
    const confirmed = await this.fetch({ timeoutMs: FETCH_TIMEOUT_MS }, false)
    if (this.#wants(shard, confirmed)) return false
    // After a restart this host must know that the shard has moved, or it would create it again.
    if (map !== undefined && confirmed.version > map.machine.placement.version) return false
    await map?.replica.takeSnapshot()
    store.remove(shard)
    await this.#context.dropReplica(shard)
    store.dropped(shard)
    return true
  }

  /** Once per start: removes orphaned replicas. */
  async #clear(): Promise<void> {
    const { store } = this.#context
    const map = this.#context.map()
    try {
      const confirmed = await this.fetch({ timeoutMs: FETCH_TIMEOUT_MS })
      if (map !== undefined && confirmed.version > map.machine.placement.version) {
        this.#clearing = false
        return
      }
      const wanted = [...confirmed.shards.keys()].filter((shard) => this.#wants(shard, confirmed))
      // What this host has just learned of is started after this. A full disk takes no record before it has room again,
      // which what follows may make.
      const hasEnded = await this.#context.loss.hasEnded(wanted, confirmed).catch(() => false)
      if (!hasEnded) this.#clearing = false
      await map?.replica.takeSnapshot()
      if (!this.#isMapHost(confirmed)) {
        this.#mapLane = this.#mapLane.then(() => this.#dropMap())
        await this.#mapLane
      }
      for (const shard of confirmed.shards.keys()) {
        if (this.#closed || this.#has(shard) || !store.host.stores(store.group(shard))) continue
        if (!this.#wants(shard, confirmed)) await this.#context.dropReplica(shard)
        // It may move away before it is opened, and no pass drops it then.
        else if (!this.#unopened.has(shard)) this.#clearing = false
      }
    } catch (error) {
      this.#clearing = false
      store.host.logger.debug({ error }, 'orphaned replicas are not dropped yet')
    }
  }

  async #dropMap(): Promise<void> {
    try {
      if (!this.#closed && !this.#isMapHost(this.#placement)) await this.#context.dropMap()
    } catch (error) {
      this.#clearing = false
      this.#context.store.host.logger.debug(
        { error },
        'the orphaned replica of the shard map is not dropped yet',
      )
    }
  }

  async answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { store } = this.#context
    const request = decodeAdmin(payload)
    if (isUserRequest(request)) return this.#users.answer(request, timeoutMs)
    switch (request.op) {
      case 'failed':
        return encodeAnswerJson(this.#failed())
      case 'where':
        return encodeAnswerJson(this.mapRoute.members)
      case 'placement': {
        const { replica, machine } = this.#map()
        await replica.readBarrier('quorum', { timeoutMs })
        const bytes = machine.query(new Uint8Array(0))
        return request.isBrief === true ? briefAnswer(machine.placement, bytes) : bytes
      }
      case 'change': {
        // The checks for a new command may fail by now.
        const known = request.operation && this.#context.map()?.machine.outcome(request.operation)
        if (known) return encodeAnswerJson(known)
        const propose = (leftMs: number, command: ShardMapChange): Promise<Uint8Array> =>
          proposeOrder(store, this.#map(), { ...request, command }, leftMs)
        return this.#users.admit(request.command, timeoutMs, propose, request.ifUnlisted)
      }
      case 'outcome': {
        const { replica, machine } = this.#map()
        await replica.readBarrier('quorum', { timeoutMs })
        return encodeAnswerJson(machine.outcome(request.operation))
      }
      case 'prepare': {
        await this.fetch({ timeoutMs })
        // Until the lane has got this far, the replica may be one that an older map has it drop.
        const isCurrent = await this.#waitFor(this.#lane, timeoutMs)
        const isThere = isCurrent && (await isReady(store, this.#placement, request))
        if (isThere) return encodeAnswerJson(true)
        throw new QuorateError(
          'UNAVAILABLE',
          `shard ${request.shard} has no ready replica here yet`,
        )
      }
      case 'prepare-map':
        await this.fetch({ timeoutMs })
        await this.#waitFor(this.#mapLane, timeoutMs)
        if (this.#context.map() !== undefined) return encodeAnswerJson(true)
        throw new QuorateError('UNAVAILABLE', 'the map has no replica here yet')
      default:
        return answerForGroup(store, request, timeoutMs)
    }
  }

  /**
   * Resolves with whether work has ended in time. A request of this host's own rebalancer has no other time limit, and a
   * lane may wait for the end of that rebalancer.
   */
  async #waitFor(work: Promise<void>, timeoutMs: number): Promise<boolean> {
    const over = new AbortController()
    const limit = pause(this.#context.store.host.clock, timeoutMs, over.signal)
    const hasEnded = Promise.race([work.then(() => true), limit.then(() => false)])
    return hasEnded.finally(() => over.abort())
  }

  #map(): { readonly replica: Replica; readonly machine: ShardMapMachine } {
    const { store } = this.#context
    const map = this.#context.map()
    if (map !== undefined) return map
    const leader = this.mapRoute.members.find((id) => store.host.reachable(id))
    throw new QuorateError('NOT_LEADER', `host ${store.host.id} does not hold the map`, {
      details: leader === undefined || leader === store.host.id ? {} : { leader },
    })
  }
}
