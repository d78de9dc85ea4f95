// Implements `Cluster` on one host, for both a key-value store and `createCluster`: the host's view
// of the shard map, its readiness, and the registration of kinds and services.
import { ByteReader, QuorateError, abortError, checkId } from '@quorate/core'
import type { CallOptions, MaybePromise, NodeId, ShardId, Unsubscribe } from '@quorate/core'
import { checkTimeout, requirePart, sleep } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import { withPeerFaults } from '@quorate/runtime/internal'
import type { ClusterAdmin } from '../api/admin.ts'
import type { Cluster, ClusterService, ClusterView } from '../api/cluster.ts'
import { firstGroups, omittedGroups } from '../backup/omitted-groups.ts'
import { unregisterSections } from '../backup/section.ts'
import type { KindHandle, OpenShard, ShardCallOptions, ShardKind } from '../api/sets.ts'
import type { ClusterStatus } from '../api/status.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import type { Lineage } from '../protocol/lineage.ts'
import { setOf, shardName } from '../map/shards.ts'
import { OperatedStore } from '../operate/operated-store.ts'
import { zonesOf } from '../plan/zones.ts'
import type { HostZones } from '../plan/zones.ts'
import { errorOf } from '../protocol/reply.ts'
import { REPLACE_AFTER_MS } from '../rebalance/context.ts'
import type { Reconciler } from '../reconcile/reconciler.ts'
import { PeerChannel } from '../routing/peer-channel.ts'
import { DEFAULT_TIMEOUT_MS } from '../rpc/routed-call.ts'
import type { LocalSets } from '../sets/local-sets.ts'
import { isStrictlyReady } from '../sets/readiness.ts'
import type { ReadinessRule } from '../sets/readiness.ts'
import { clusterStatus } from '../sets/status.ts'
import { PlacementAdmin, operationNames } from './admin.ts'
import { RegisteredKind } from './kind-handle.ts'
import { mapRouteOf } from './managed.ts'
import type { ManagedPlacement, PlacementOptions } from './managed.ts'

const START_POLL_MS = 20
const STATUS_MAP_MS = 1_000

/** What a host's cluster is made of. */
export interface HostClusterParts {
  readonly store: PlacedStore
  readonly sets: LocalSets
  readonly identity: HostIdentity
  readonly options: PlacementOptions
  readonly zones: HostZones | undefined
  /** The initial members. */
  readonly members: readonly NodeId[]
  /** The initial voters of the shard map. */
  readonly mapHosts: readonly NodeId[]
  /** Absent until the host has decided how to start. */
  managed(): ManagedPlacement | undefined
}

/** One host's part of a cluster. */
export class HostCluster implements Cluster {
  readonly name: string
  readonly host: Host
  readonly admin: Required<ClusterAdmin>
  readonly identity: HostIdentity
  /** See `readinessRuleOf`. */
  readonly readiness: ReadinessRule
  /** Its gauges, outage log and probes. */
  readonly operated: OperatedStore
  /** Returns a name that was never used. */
  protected readonly newName: () => string
  readonly #parts: HostClusterParts
  #channel: PeerChannel | undefined
  #stopReason: QuorateError | undefined

  constructor(parts: HostClusterParts) {
    const { store, managed, mapHosts } = parts
    const { host, name } = store
    this.#parts = parts
    this.name = name
    this.host = host
    this.identity = parts.identity
    this.operated = new OperatedStore(parts)
    this.operated.register(this)
    this.readiness = this.operated.readiness
    parts.sets.call = (...given) => this.#callShard(...given)
    this.newName = operationNames(host.clock, host.random.fork(`cluster/${name}/${host.id}`))
    this.admin = new PlacementAdmin(
      {
        router: store.router,
        self: { id: host.id, zone: parts.options.zone },
        operation: this.newName,
        mapRoute: () => Promise.resolve(mapRouteOf(managed, mapHosts)),
        get readMap() {
          return managed()?.readMap
        },
      },
      parts.identity.restores.ask,
    )
  }

  /** For custom stores, which report to it. */
  get localSets(): LocalSets {
    return this.#parts.sets
  }

  view(): ClusterView {
    const { store, sets, members } = this.#parts
    const zones = zonesOf(sets.placement, this.#parts.zones)
    const { version, hosts, paused, replicationFactor } = sets.placement
    const [suspects, dead] = [store.suspects(), this.#deadHosts()]
    const listed = Object.entries(hosts)
    const states = listed.length > 0 ? listed : members.map((id) => [id, 'active'] as const)
    return {
      version,
      isConfirmed: sets.isConfirmed,
      hosts: states.map(([id, state]) => ({
        id,
        state,
        zones: zones?.get(id) ?? [],
        isSuspect: suspects.has(id),
        isDead: dead.has(id),
      })),
      replicas: replicationFactor ?? store.partitioner.replicas,
      paused,
      moveBytesPerSecond: this.#parts.options.moveBytesPerSecond,
    }
  }

  async refresh(options: CallOptions = {}): Promise<ClusterView> {
    await (await this.#awaitReconciler(options)).follower.fetch(options, false)
    return this.view()
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#parts.sets.events.on('change', listener)
  }

  timeMs(): number | undefined {
    const { store } = this.#parts
    return store.isTimeAgreed() ? store.timeMs() : undefined
  }

  hasCaughtUp(): boolean {
    return isStrictlyReady(this.readiness.evaluate())
  }

  register<Open extends OpenShard>(kind: ShardKind<Open>): KindHandle<Open> {
    requirePart('the kind', kind, ['open'], '{ name, open }')
    const { sets, managed } = this.#parts
    this.#checkName(kind.name)
    const channel = this.#openChannel()
    sets.kinds.set(kind.name, kind)
    managed()?.reconciler.reconcileSets()
    const started = this.#awaitReconciler.bind(this)
    return new RegisteredKind(
      { ...this.#parts, channel, operation: this.newName, started },
      kind.name,
    )
  }

  registerService(service: ClusterService): Unsubscribe {
    requirePart(
      'the service',
      service,
      ['status', 'leaveObjection'],
      '{ name, status, leaveObjection }',
    )
    const { sets, managed } = this.#parts
    this.#checkName(service.name)
    sets.services.set(service.name, service)
    managed()?.reconciler.reconcileSets()
    return () => {
      if (sets.services.get(service.name) === service) sets.services.delete(service.name)
    }
  }

  async status(options: CallOptions = {}): Promise<ClusterStatus> {
    const { follower } = await this.#awaitReconciler(options)
    // Status must also work without a quorum, so it soon falls back to this host's copy of the map.
    await follower
      .fetch(
        { ...options, timeoutMs: Math.min(options.timeoutMs ?? Infinity, STATUS_MAP_MS) },
        false,
      )
      .catch(() => {})
    const { placement } = follower
    const timeoutMs = Math.min(options.timeoutMs ?? Infinity, STATUS_MAP_MS)
    const { store, sets, zones, identity } = this.#parts
    const [status, groups] = await Promise.all([
      clusterStatus(store, sets, placement, { zones, consensus: identity.consensus }, options),
      omittedGroups(this, Object.keys(placement.hosts), { ...options, timeoutMs }),
    ])
    const restoring = identity.restores.notice
    const omitted = groups.length > 0 && { omittedGroups: firstGroups(groups) }
    return { ...status, ...omitted, ...(restoring !== undefined && { restoring }) }
  }

  /** Identifies the cluster to remote clients. */
  lineage(): Lineage {
    return this.#parts.identity.lineage
  }

  /** Ends all calls. Later calls fail with `reason`. */
  stop(
    reason: QuorateError = new QuorateError('CLOSED', 'the cluster is closed on this host'),
  ): void {
    if (this.#stopReason === undefined) unregisterSections(this.host, this.#parts.sets.kinds.keys())
    this.#stopReason ??= reason
    this.operated.stop(reason)
    this.#channel?.close(reason)
    this.#parts.sets.events.clear()
  }

  #openChannel(): PeerChannel {
    const { store, managed, identity } = this.#parts
    return (this.#channel ??= new PeerChannel({
      host: this.host,
      service: `sets-${this.name}`,
      mapVersion: () => store.routes.version,
      refresh: () => managed()?.reconciler.refresh(),
      rejects: (peer) => identity.rejects(peer),
      answer: (payload, timeoutMs) => this.#handleShardRequest(payload, timeoutMs),
    }))
  }

  async #callShard(
    shard: ShardId,
    payload: Uint8Array,
    options: ShardCallOptions,
  ): Promise<Uint8Array> {
    if (this.#stopReason !== undefined) throw this.#stopReason
    const [channel, { sets }] = [this.#openChannel(), this.#parts]
    const { host, signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    if (host === undefined) {
      const what = `a request to ${shardName(sets.placement, shard)}`
      return channel.admin(sets.route(shard), payload, options, what, shard)
    }
    const reply = await channel.ask(host, { kind: 'admin', timeoutMs, payload, shard }, signal)
    if (!reply.ok) throw errorOf(reply.error)
    return reply.body
  }

  #deadHosts(): ReadonlySet<NodeId> {
    return this.#parts.store.awayFor(this.#parts.options.replaceAfterMs ?? REPLACE_AFTER_MS)
  }

  #checkName(name: string): void {
    if (this.#stopReason !== undefined) throw this.#stopReason
    checkId(name, 'a kind or service')
    const { kinds, services } = this.#parts.sets
    if (kinds.has(name) || services.has(name)) {
      throw new QuorateError(
        'CONFLICT',
        `"${name}" is already registered on host ${this.host.id}: close it, or use another name`,
      )
    }
  }

  /**
   * Passes a peer's request to the local replica of a set's shard. Without a running replica, as
   * during a move, `NOT_LEADER` makes the caller try another host.
   */
  #handleShardRequest(payload: Uint8Array, timeoutMs: number): MaybePromise<Uint8Array> {
    const { sets, managed } = this.#parts
    const reader = new ByteReader(payload)
    const shard = reader.varint()
    const opened = sets.running(shard)
    if (opened?.answer !== undefined) return opened.answer(reader.raw(reader.remaining), timeoutMs)
    const name = shardName(sets.placement, shard)
    if (opened !== undefined)
      throw new QuorateError('NOT_SUPPORTED', `${name} has no answer method`)
    // The caller knows a set that this host does not, so this host's map may be outdated.
    if (setOf(sets.placement, shard) === undefined) managed()?.reconciler.refresh()
    const notice = managed()?.reconciler.setReplicas.hurry(shard)
    throw new QuorateError(
      'NOT_LEADER',
      notice ?? `host ${this.host.id} has no running replica of ${name}`,
    )
  }

  /**
   * Waits until the host has decided how to start, for which it may need to hear from its peers.
   */
  async #awaitReconciler({
    signal,
    timeoutMs = DEFAULT_TIMEOUT_MS,
  }: CallOptions): Promise<Reconciler> {
    checkTimeout(timeoutMs)
    const { clock, id } = this.host
    for (const untilMs = clock.now() + timeoutMs; ; await sleep(clock, START_POLL_MS, signal)) {
      if (this.#stopReason !== undefined) throw this.#stopReason
      const managed = this.#parts.managed()
      if (managed !== undefined) return managed.reconciler
      if (signal?.aborted === true) throw abortError(signal, 'waiting for the cluster')
      if (clock.now() >= untilMs)
        throw new QuorateError(
          'TIMEOUT',
          withPeerFaults(
            clock,
            `host ${id} is still waiting for its peers after ${timeoutMs} ms: start them`,
          ),
        )
    }
  }
}
