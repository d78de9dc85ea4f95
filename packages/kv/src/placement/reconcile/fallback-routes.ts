// What a host does while no quorum has confirmed the map since its start: it opens the replicas that it has stored, and
// takes its routes from them and from other hosts. It creates and removes none (ADR 46).
import type { ShardMap } from '@quorate/cluster'
import { LONG_ANSWER_MS } from '@quorate/cluster/internal'
import { membersOf } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { holds } from '../../machine/key-range.ts'
import { decodeMap } from '../../routing/routes.ts'
import type { ClusterMap, MappedShard } from '../../routing/routes.ts'
import type { Store } from '../../replica/store.ts'
import { SHARD_NUMBERS_MAX } from '../map/range-changes.ts'

const ASK_TIMEOUT_MS = 3_000
/** So many shards are asked at a time whether this host is still a member. */
const WITNESSES_MAX = 16

/** What a host works with while it has no confirmed map. */
export interface FallbackRoutesContext {
  readonly store: Store
  /** Whether a quorum has confirmed the map by now, or the store is closing. */
  isOver(): boolean
  /** This host's version of the map, which may be outdated or come from the options. */
  placement(): ShardMap
  /** Runs a change of this host's replicas after those before it. */
  inTurn(change: () => Promise<void>): Promise<void>
  /** Starts a stored replica. */
  reopenReplica(shard: ShardId): Promise<void>
}

/** Serves the shards of a host whose reads of the map have all failed. */
export class FallbackRoutes {
  readonly #context: FallbackRoutesContext
  /** The hosts that routes have named. */
  readonly #hosts = new Set<NodeId>()
  /** The states, by {@link stateOf}, of shards that have been merged into others since. */
  readonly #absorbed = new Set<string>()
  /** The hosts whose last routes have not come within {@link ASK_TIMEOUT_MS}. */
  readonly #late = new Set<NodeId>()
  #isLooking = false

  constructor(context: FallbackRoutesContext) {
    this.#context = context
  }

  /** Opens the stored replicas, and merges the routes of these hosts; called after each failed read of the map. */
  async look(hosts: readonly NodeId[]): Promise<void> {
    if (this.#isLooking || this.#context.isOver()) return
    this.#isLooking = true
    try {
      await this.#context.inTurn(() => this.#openStored())
      await Promise.all(hosts.map((host) => this.#askRoutes(host)))
      this.#confirmMembership()
      await this.#findAbsorbed()
    } finally {
      this.#isLooking = false
    }
  }

  async #openStored(): Promise<void> {
    const { store, isOver, reopenReplica } = this.#context
    if (isOver()) return
    // A repair may have dropped the record that clients have to be checked.
    const stored = store.host.mayLackGroups === true ? [] : storedShards(store)
    if (stored.length > 0 && store.access.membership === 'unknown')
      store.access.membership = 'doubted'
    // A replica needs a route. One without members would mean that its shard is no more.
    const unknown = { epoch: 0, leader: undefined, members: [store.host.id] }
    const count = stored.reduce((most, shard) => Math.max(most, shard + 1), 0)
    this.#merge(Array.from({ length: count }, (_, shard) => store.routes.all[shard] ?? unknown))
    for (const shard of stored) {
      if (isOver()) return
      if (store.replica(shard) !== undefined || store.hasFailed(shard)) continue
      try {
        await reopenReplica(shard)
      } catch (error) {
        store.host.logger.warn(
          { shard, error },
          'a stored replica does not open without the shard map',
        )
      }
      // It may lead soon, and must propose nothing that one of its members does not know.
      if (ownRoute(store, shard)?.members.some((id) => !this.#hosts.has(id))) this.#mergeOwn()
    }
    this.#mergeOwn()
  }

  /** A leader answers only members, and only those that check their clients if the store has users. */
  #confirmMembership(): void {
    const { store } = this.#context
    if (store.access.localReadRefusal() === undefined) return
    const isLed = (shard: ShardId): number => Number(ownRoute(store, shard)?.leader !== undefined)
    const shards = storedShards(store).toSorted((a, b) => isLed(b) - isLed(a))
    const options = { timeoutMs: ASK_TIMEOUT_MS }
    for (const shard of shards.slice(0, WITNESSES_MAX)) {
      store.router.query(shard, { type: 'info' }, options, 'the membership of this host').then(
        () => (store.access.membership = 'confirmed'),
        // The next look asks again.
        () => {},
      )
    }
  }

  async #askRoutes(host: NodeId): Promise<void> {
    const { store, isOver } = this.#context
    if (isOver()) return
    const timeoutMs = this.#late.has(host) ? LONG_ANSWER_MS : ASK_TIMEOUT_MS
    const dueMs = store.host.clock.now() + ASK_TIMEOUT_MS
    const reply = await store.ask(host, { kind: 'map', timeoutMs })
    if (reply.ok && store.host.clock.now() < dueMs) this.#late.delete(host)
    if (reply.ok) {
      const { shards, reshards } = decodeMap(reply.body)
      this.#merge(shards, reshards)
    } else if (reply.error.code === 'OUTCOME_UNKNOWN') this.#late.add(host)
  }

  /** Asks each shard whose range overlaps another: the epochs of two shards do not say which route is older. */
  async #findAbsorbed(): Promise<void> {
    const { sorted } = this.#context.store.routes
    const overlapping = sorted.filter(({ range }, at) =>
      [sorted[at - 1]?.range, sorted[at + 1]?.range].some((one) => one && holds(range, one.start)),
    )
    await Promise.allSettled(overlapping.map(({ shard }) => this.#askRange(shard)))
  }

  /**
   * A shard keeps its first key until it is merged, so it was merged if a quorum of another shard has that key later.
   * Once it is removed, no replica is left to correct its route.
   */
  async #askRange(shard: ShardId): Promise<void> {
    const { store, isOver } = this.#context
    if (isOver()) return
    const before = store.reports.map().shards
    const options = { timeoutMs: ASK_TIMEOUT_MS }
    const info = await store.router.query(shard, { type: 'info' }, options, 'the range of a shard')
    for (const [other, route] of before.entries()) {
      if (other === shard || route.range === undefined) continue
      if (holds(info.ownership.owned, route.range.start)) this.#absorbed.add(stateOf(other, route))
    }
    this.#merge([])
  }

  #mergeOwn(): void {
    const { store } = this.#context
    this.#merge(store.routes.all.map((route) => ownRoute(store, route.shard) ?? route))
  }

  /** Merges routes, by shard. The version of the routes stays, so that any confirmed map replaces them. */
  #merge(found: readonly MappedShard[], reshards?: ClusterMap['reshards']): void {
    const { store, isOver, placement } = this.#context
    if (isOver()) return
    const { version, all } = store.routes
    const shards: MappedShard[] = [...all]
    for (const [shard, route] of found.entries()) shards[shard] = merged(all[shard] ?? route, route)
    for (const { members } of shards) for (const id of members) this.#hosts.add(id)
    const hosts = new Set([...Object.keys(placement().hosts), ...this.#hosts])
    const current = shards.map((route, shard) =>
      this.#absorbed.has(stateOf(shard, route)) ? { ...route, range: undefined } : route,
    )
    store.install({ version, shards: current, reshards, addresses: new Map() }, [...hosts])
  }
}

/** The shards of which this host has stored a replica. */
function storedShards({ name, host, routes }: Store): readonly ShardId[] {
  const ofShard = new RegExp(`^${name}-(0|[1-9]\\d*)$`)
  const count = routes.ranged ? SHARD_NUMBERS_MAX : routes.all.length
  return host
    .stored()
    .map((group) => Number(ofShard.exec(group)?.[1]))
    .filter((shard) => shard < count)
}

/** The route to a shard as this host's replica has it, where there is one. */
function ownRoute(store: Store, shard: ShardId): MappedShard | undefined {
  const served = store.replica(shard)
  if (served === undefined) return undefined
  const { leader, membership } = served.replica.consensus()
  const { epoch, range } = served.machine
  return { epoch, leader, members: membersOf(membership), range }
}

/** The keys of the later epoch, and the members of both: a route may have got its epoch without them. */
function merged(known: MappedShard, found: MappedShard): MappedShard {
  const members = [...new Set([...known.members, ...found.members])]
  if (found.epoch === known.epoch) return { ...known, members, range: known.range ?? found.range }
  return { ...(found.epoch > known.epoch ? found : known), members }
}

/** Names the state of a shard that a route has. */
function stateOf(shard: ShardId, { epoch, range }: MappedShard): string {
  return `${shard}/${epoch}/${range?.start}`
}
