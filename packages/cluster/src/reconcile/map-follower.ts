// Keeps this host's copy of the shard map and its routes current, and finds the hosts of the map's group.
import { QuorateError, compareIds, decodeUtf8, isId } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import { finishesWithin } from '@quorate/core/internal'
import { encodeRequest } from '../protocol/admin.ts'
import type { AnyRequest } from '../protocol/admin.ts'
import { decodeChangeResult } from '../protocol/map-changes.ts'
import type { SetChange } from '../protocol/map-changes.ts'
import { errorOf } from '../protocol/reply.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { AdminCallOptions, GroupRoute } from '../rpc/call-spec.ts'
import type { ReconcilerContext } from './context.ts'
import { MapReader } from './map-reader.ts'

/** Timeout of a quorum read of the map. */
export const FETCH_TIMEOUT_MS = 3_000
/** Its attempts last five seconds: a read takes up to four round trips, if it waits for an earlier one. */
const SLOW_FETCH_TIMEOUT_MS = 20_000
const MAP_TIMEOUT_MS = 1_000

/** Receives the events of a {@link MapFollower}. */
export interface MapListener {
  /** A committed map is in use. `reconciles`: local replicas should be checked against it. */
  installed(placement: ShardMap, reconciles: boolean): void
  /** A quorum has confirmed a map, in a read that began at `askedMs`. */
  confirmed(placement: ShardMap, askedMs: number): void
  /** A background read has failed. `others`: the hosts that may know routes. */
  unavailable(others: readonly NodeId[]): void
}

/** This host's view of the shard map. */
export class MapFollower {
  readonly mapRoute: GroupRoute
  readonly reader: MapReader = new MapReader((request, options) => this.askLeader(request, options))
  readonly #context: ReconcilerContext
  readonly #listener: MapListener
  /** Reads in flight that callers share, by timeout. */
  readonly #sharedReads = new Map<number, Promise<void>>()
  #placement: ShardMap
  #state: 'unconfirmed' | 'confirmed' | 'closed'
  #refreshing: Promise<void> | undefined

  constructor(context: ReconcilerContext, listener: MapListener) {
    this.#context = context
    this.#listener = listener
    this.#state = context.isFresh ? 'confirmed' : 'unconfirmed'
    this.#placement = context.initial
    this.mapRoute = { shard: -1, epoch: 0, leader: undefined, members: context.mapHosts }
  }

  /** The newest map that this host knows. */
  get placement(): ShardMap {
    return this.#placement
  }

  /** Whether a quorum has confirmed the map since this host started; `false` after `close`. */
  get isConfirmed(): boolean {
    return this.#state === 'confirmed'
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  close(): void {
    this.#state = 'closed'
  }

  /** Reads the map from a quorum in the background. */
  refresh(): void {
    if (this.isClosed || this.#refreshing !== undefined) return
    this.#refreshing = this.fetch({ timeoutMs: FETCH_TIMEOUT_MS })
      .then(
        () => {},
        () => {
          if (this.mapRoute.isSlow === true) this.#sharedRead(SLOW_FETCH_TIMEOUT_MS).catch(() => {})
          this.#listener.unavailable(this.#others())
          return this.findMap()
        },
      )
      .finally(() => {
        this.#refreshing = undefined
      })
  }

  /**
   * Reads the map from a quorum, and installs it.
   *
   * @param retries - whether to reconcile the store's replicas even if the map is unchanged, which retries failed starts
   * and drops. It does not affect the read.
   */
  async fetch(options: CallOptions, retries = true): Promise<ShardMap> {
    const askedMs = this.#context.store.host.clock.now()
    const placement = await this.reader.read(options, this.#placement.sets)
    this.#context.loss.confirmed(placement)
    this.install(placement, retries || placement.version !== this.#placement.version)
    if (this.#state === 'unconfirmed') this.#state = 'confirmed'
    this.#listener.confirmed(placement, askedMs)
    return placement
  }

  /** Follows a committed map, unless a newer one is known. */
  install(placement: ShardMap, reconciles = true): void {
    const { initial } = this.#context
    // The options may have changed since the store was founded: their version says nothing about its map.
    const isOlder = placement === initial || placement.version < this.#placement.version
    if (this.isClosed || (isOlder && this.#placement !== initial)) return
    this.#placement = placement
    const { map: where } = placement
    if (where !== undefined) {
      this.mapRoute.members = [...new Set([...where.hosts, ...(where.move?.to ?? [])])]
    }
    this.#listener.installed(placement, reconciles)
  }

  /** The caller may know that there is a newer map: reads it first. */
  async beforeMap(): Promise<void> {
    const { store } = this.#context
    // A large map may take longer than the caller waits.
    await finishesWithin(store.host.clock, this.#sharedRead(MAP_TIMEOUT_MS), MAP_TIMEOUT_MS)
  }

  askLeader(request: AnyRequest, options: AdminCallOptions): Promise<Uint8Array> {
    const { router } = this.#context.store
    return router.admin(this.mapRoute, encodeRequest(request), options, 'reading the map')
  }

  /** Changes kinds or sets, and then reads the map that has the change. */
  async changeSets(
    command: SetChange,
    options: CallOptions,
    operation?: string,
  ): Promise<ShardMap> {
    const payload = encodeRequest({ op: 'set-change', command, operation })
    const { router } = this.#context.store
    const answer = await router.admin(this.mapRoute, payload, options, command.type)
    const result = decodeChangeResult(answer)
    if (!result.ok) throw new QuorateError('CONFLICT', result.message)
    return this.fetch(options, false)
  }

  async ask(host: NodeId, request: AnyRequest, timeoutMs: number): Promise<Uint8Array> {
    const payload = encodeRequest(request)
    const reply = await this.#context.store.ask(host, { kind: 'admin', timeoutMs, payload })
    if (!reply.ok) throw errorOf(reply.error)
    return reply.body
  }

  /** None of the known hosts of the map answers for it: asks all other hosts for the current ones. */
  async findMap(): Promise<void> {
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

  /** The hosts that may know more of the store than this one. */
  #others(): readonly NodeId[] {
    const { store, initial, known } = this.#context
    const placed = [...Object.keys(initial.hosts), ...Object.keys(this.#placement.hosts)]
    // A host without data knows only the founding hosts, and all of them may have left.
    const peers = store.host.reachablePeers()
    const hosts = new Set([...this.mapRoute.members, ...known, ...placed, ...peers])
    return [...hosts].filter((host) => host !== store.host.id)
  }

  /** Joins the read with this timeout, or starts one. Never rejects. */
  #sharedRead(timeoutMs: number): Promise<void> {
    const end = (): void => void this.#sharedReads.delete(timeoutMs)
    const read = this.#sharedReads.get(timeoutMs) ?? this.fetch({ timeoutMs }).then(end, end)
    this.#sharedReads.set(timeoutMs, read)
    return read
  }
}
