// A host's part in a managed placement: connects the map follower, the local replicas, the store's
// hooks and the request handler, and polls them.
//
// The leader of the shard map drives a move (`rebalance/shard-mover.ts`). Each host follows the map
// (`map-follower.ts`), and opens and drops its own replicas to match (`local-replicas.ts`). That
// compares states instead of processing events, so a host that was down needs only the newest map.
//
// A map is installed when this host learns of it, perhaps from a replica that lags. It is confirmed
// when it was read from a quorum.
import type { CallOptions, NodeId, Timer } from '@quorate/core'
import type { ClusterStatus, ConsensusProgress, LeaderZoneStatus } from '../api/status.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { PlacementRequest } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { Administration, JobReport } from '../hosts/administration.ts'
import { isMapHost } from '../map/map-group.ts'
import { leaderZoneOf } from '../plan/leader-zone.ts'
import { recordReshards } from '../sets/confirmed-reshards.ts'
import { consensusProgress } from '../sets/consensus-progress.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { clusterStatus } from '../sets/status.ts'
import { AdminHandler } from './admin-handler.ts'
import { ConsensusChanger } from './consensus-changer.ts'
import type { ReconcilerContext, ReconcilerHooks } from './context.ts'
import { localOperations } from './local-operations.ts'
import { MapFollower } from './map-follower.ts'
import type { MapListener } from './map-follower.ts'
import { MapReplica } from './map-replica.ts'
import { jobReport } from './replica-progress.ts'
import { SetRecords } from './set-records.ts'
import { SetReplicas } from './set-replicas.ts'
import { SetRequests } from './set-requests.ts'
import { StoreReplicas } from './store-replicas.ts'
import { ZoneRecord } from './zone-record.ts'

/**
 * Even a host whose replica of the map has a leader reads from a quorum once in this many polls.
 */
const POLLS_PER_QUORUM_READ = 8

/** What the reconciler lends to a store. */
export interface ReconcilerTools {
  readonly context: ReconcilerContext
  readonly follower: MapFollower
  readonly mapReplica: MapReplica
  /** Runs a change of the store's replicas after those before it. */
  inTurn(job: () => Promise<void>): Promise<void>
}

/** Keeps one host's replicas in line with the map. */
export class Reconciler implements Administration {
  /** This host's view of the map. */
  readonly follower: MapFollower
  readonly sets: LocalSets
  readonly setReplicas: SetReplicas
  readonly setRecords: SetRecords
  readonly #context: ReconcilerContext
  readonly #mapReplica: MapReplica
  readonly #hooks: ReconcilerHooks
  readonly #replicas: StoreReplicas
  readonly #handler: AdminHandler
  readonly #zone: ZoneRecord
  readonly #changer: ConsensusChanger
  #timer: Timer | undefined
  #stopRecording: (() => Promise<void>) | undefined

  constructor(context: ReconcilerContext, extend: (tools: ReconcilerTools) => ReconcilerHooks) {
    const follower = new MapFollower(context, this.#listener(context.store))
    const mapReplica = new MapReplica(context, follower)
    const hooks = extend({
      context,
      follower,
      mapReplica,
      inTurn: (job) => this.#replicas.inTurn(job),
    })
    const replicas = new StoreReplicas(context, follower, mapReplica, hooks)
    const setReplicas = new SetReplicas(context, follower)
    this.#changer = new ConsensusChanger(context, follower)
    const setRequests = new SetRequests(context, follower, mapReplica, this.#changer)
    this.#handler = new AdminHandler(context, {
      follower,
      replicas,
      mapReplica,
      setReplicas,
      setRequests,
      hooks,
    })
    this.#context = context
    this.follower = follower
    this.sets = context.sets
    this.setReplicas = setReplicas
    this.setRecords = new SetRecords(context, follower, setReplicas)
    this.#mapReplica = mapReplica
    this.#hooks = hooks
    this.#zone = new ZoneRecord(context, follower)
    this.#replicas = replicas
  }

  /** This host's version of the map. */
  get placement(): ShardMap {
    return this.follower.placement
  }

  get votesInMap(): boolean {
    return this.#mapReplica.votes
  }

  /** Starts the replicas that the known map has here, and follows it from now on. */
  async start(): Promise<void> {
    this.#stopRecording = recordReshards(this.#context.store, this.sets)
    if (this.#context.map() === undefined) {
      // Without the map's own log, only a quorum knows which replicas this host may create.
      this.refresh()
      if (this.#context.known.length > 0) this.#replicas.enqueue(() => this.follower.findMap())
    } else {
      this.followMap()
      await this.#replicas.idle
      // The shards of a new single host await the map too: its only voter has campaigned already, so the map does not
      // count as fresh. They must not wait for the first poll.
      if (this.#context.waitsForMap || this.#replicas.awaitsMap) this.refresh()
    }
    this.#poll(1)
  }

  /** Uses this host's own replica of the map from now on. */
  followMap(): void {
    const { machine } = this.#context.map() ?? {}
    if (machine === undefined) return
    const follow = (): void => this.follower.install(machine.placement)
    machine.onChange(follow)
    follow()
  }

  refresh(): void {
    this.follower.refresh()
  }

  setStatus(options: CallOptions): Promise<ClusterStatus> | undefined {
    const isUsed = this.placement.kinds !== undefined || this.sets.services.size > 0
    return isUsed
      ? clusterStatus(this.#context.store, this.sets, this.placement, this.#context, options)
      : undefined
  }

  jobReport(): JobReport {
    return {
      ...jobReport(this.#context, this.placement),
      consensus: this.#changer.report(),
      operations: localOperations(this.#context, this.placement),
    }
  }

  consensus(reports: ReadonlyMap<NodeId, JobReport | undefined>): ConsensusProgress | undefined {
    return consensusProgress(this.placement, this.#context.consensus, reports)
  }

  leaderZone(reports: ReadonlyMap<NodeId, JobReport | undefined>): LeaderZoneStatus | undefined {
    return leaderZoneOf(this.placement, this.#context.zones, reports)
  }

  /** Brings the sets of this host in line with the map and with the registered kinds. */
  reconcileSets(): void {
    if (this.placement.sets !== undefined) this.setReplicas.reconcile()
    this.setRecords.update()
  }

  async beforeMap(): Promise<void> {
    if (this.#hooks.isMapStale?.() === true) await this.follower.beforeMap()
  }

  answer(payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    return this.#handler.answer(payload, timeoutMs)
  }

  /** Sends a request to a host. */
  ask(host: NodeId, request: PlacementRequest, timeoutMs: number): Promise<Uint8Array> {
    return this.follower.ask(host, request, timeoutMs)
  }

  /** Stops following the map and waits for current work. */
  async close(): Promise<void> {
    this.follower.close()
    this.#changer.close()
    this.#timer?.cancel()
    await this.#mapReplica.idle
    await this.#replicas.idle
    await this.setReplicas.idle
    await this.#stopRecording?.()
  }

  #listener({ host }: PlacedStore): MapListener {
    return {
      installed: (placement, reconciles) => {
        this.#hooks.installed(placement)
        this.#changer.follow(placement.consensus)
        if (this.sets.install(placement)) this.reconcileSets()
        if (placement.map !== undefined && isMapHost(placement, host.id))
          this.#mapReplica.hold(true)
        if (reconciles) this.#replicas.reconcile()
      },
      confirmed: (placement, askedMs) => {
        this.#hooks.confirmed?.(placement, askedMs)
        if (this.sets.confirm()) this.reconcileSets()
        // Only a confirmed map removes the map's replica, never the state of a lagging replica.
        if (!isMapHost(placement, host.id)) this.#mapReplica.hold(false)
        if (this.#replicas.awaitsMap) this.#replicas.reconcile()
      },
      unavailable: (others) => this.#hooks.unavailable?.(others),
    }
  }

  #poll(count: number): void {
    const { store, intervalMs } = this.#context
    this.#timer = store.host.clock.setTimer(intervalMs, () => {
      const isWanted = this.#hooks.poll?.() === true
      // A replica of the map gets changes through its log. A host without a replica, or whose
      // replica has no leader, must ask for them.
      const isDue = count % POLLS_PER_QUORUM_READ === 0 || isWanted
      if (isDue || this.#replicas.awaitsMap || !this.#mapReplica.isFollowing) this.refresh()
      this.#replicas.poll()
      this.setReplicas.poll()
      this.setRecords.update()
      this.#zone.update()
      this.#changer.update()
      this.sets.measure(this.setReplicas.failed())
      // The first request for the status must find the pace of operations known.
      localOperations(this.#context, this.placement)
      this.#poll(count + 1)
    })
  }
}
