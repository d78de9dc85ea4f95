// A host's part in a managed placement: connects the map follower, the local replicas, the users and the
// request handler, and polls them.
import type { NodeId, Timer } from '@quorate/core'
import type { AdminRequest } from '../../protocol/admin.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'
import type { Administration } from '../../replica/administration.ts'
import type { Feature } from '../../replica/features.ts'
import type { Store } from '../../replica/store.ts'
import { isMapHost } from '../map/map-group.ts'
import { AdminHandler } from './admin-handler.ts'
import type { ReconcilerContext } from './context.ts'
import { FallbackRoutes } from './fallback-routes.ts'
import { LocalReplicas } from './local-replicas.ts'
import { MapFollower } from './map-follower.ts'
import type { MapListener } from './map-follower.ts'
import { MapReplica } from './map-replica.ts'
import { repeatMissedSteps } from './recovered-shards.ts'
import { UserKeeper } from './user-keeper.ts'

/** After this many checks a host of the map also asks a quorum. */
const ASK_ANYWAY_EVERY = 8

/** Keeps one host's replicas in line with the map. */
export class Reconciler implements Administration {
  /** This host's view of the map. */
  readonly follower: MapFollower
  readonly #context: ReconcilerContext
  readonly #mapReplica: MapReplica
  readonly #users: UserKeeper
  readonly #replicas: LocalReplicas
  readonly #fallback: FallbackRoutes
  readonly #handler: AdminHandler
  #timer: Timer | undefined

  constructor(context: ReconcilerContext) {
    const { store } = context
    const follower = new MapFollower(context, this.#listener(store))
    const mapReplica = new MapReplica(context, follower)
    const users = new UserKeeper({
      store,
      mark: context.usersMark,
      placement: () => follower.placement,
      fetch: (timeoutMs) => follower.fetch({ timeoutMs }),
      askLeader: (request, options) => follower.askLeader(request, options),
      ask: (host, request, timeoutMs) => follower.ask(host, request, timeoutMs),
      held: () => context.map(),
      map: () => mapReplica.require(),
    })
    const replicas = new LocalReplicas(context, follower, mapReplica, users)
    this.#fallback = new FallbackRoutes({
      store,
      isOver: () => follower.isConfirmed || follower.isClosed,
      placement: () => follower.placement,
      inTurn: (change) => replicas.inTurn(change),
      reopenReplica: (shard) => context.reopenReplica(shard),
    })
    this.#handler = new AdminHandler(context, { follower, replicas, mapReplica, users })
    this.#context = context
    this.follower = follower
    this.#mapReplica = mapReplica
    this.#users = users
    this.#replicas = replicas
  }

  /** This host's version of the map. */
  get placement(): ShardMap {
    return this.follower.placement
  }

  get votesInMap(): boolean {
    const replica = this.#context.map()?.replica
    if (replica?.status !== 'open') return false
    const { membership, isJoining } = replica.consensus()
    return membership.voters.includes(replica.id) && isJoining !== true
  }

  /** Starts the replicas that the known map has here, and follows it from now on. */
  async start(): Promise<void> {
    if (this.#context.map() === undefined) {
      // Without the map's own log, only a quorum knows which replicas this host may create.
      this.refresh()
      if (this.#context.known.length > 0) this.#replicas.enqueue(() => this.follower.findMap())
    } else {
      this.followMap()
      await this.#replicas.idle
      if (this.#context.waitsForMap) this.refresh()
    }
    this.#poll(1)
  }

  /** Uses this host's own replica of the map from now on. */
  followMap(): void {
    const { machine } = this.#context.map() ?? {}
    if (machine === undefined) return
    machine.onChange(() => this.follower.install(machine.placement))
    this.follower.install(machine.placement)
  }

  refresh(): void {
    this.follower.refresh()
  }

  beforeMap(): Promise<void> {
    return this.follower.beforeMap()
  }

  answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#handler.answer(payload, timeoutMs)
  }

  /** Sends a request to a host. */
  ask(host: NodeId, request: AdminRequest, timeoutMs: number): Promise<Uint8Array> {
    return this.follower.ask(host, request, timeoutMs)
  }

  /** Whether some hosts are all known to have a feature. */
  async allHave(feature: Feature, hosts: readonly NodeId[]): Promise<boolean> {
    return (await this.#context.store.features.without(feature, hosts)) === undefined
  }

  /** Stops following the map and waits for current work. */
  async close(): Promise<void> {
    this.follower.close()
    this.#timer?.cancel()
    await this.#mapReplica.idle
    await this.#replicas.idle
  }

  #listener({ host }: Store): MapListener {
    return {
      installed: (placement, reconciles) => {
        this.#users.installed(placement)
        if (placement.map !== undefined && isMapHost(placement, host.id))
          this.#mapReplica.hold(true)
        if (reconciles) this.#replicas.reconcile()
      },
      confirmed: (placement, askedMs) => {
        this.#users.confirmed(placement, askedMs)
        // Only a confirmed map removes the map's replica, never the state of a lagging replica.
        if (!isMapHost(placement, host.id)) this.#mapReplica.hold(false)
        if (this.#replicas.awaitsMap) this.#replicas.reconcile()
      },
      unavailable: (others) => {
        this.#fallback.look(others).catch((error: unknown) => {
          host.logger.debug({ error }, 'the routes are not known without the map')
        })
      },
    }
  }

  #poll(count: number): void {
    const { store, intervalMs } = this.#context
    this.#timer = store.host.clock.setTimer(intervalMs, () => {
      this.#users.look()
      repeatMissedSteps(store, this.placement)
      // Hosts of the map get its changes; others must ask, and so must one without a leader.
      const isDue = count % ASK_ANYWAY_EVERY === 0 || this.#users.isDue
      if (isDue || this.#replicas.awaitsMap || !this.#mapReplica.isFollowing) this.refresh()
      this.#replicas.poll()
      this.#poll(count + 1)
    })
  }
}
