// Moves leaderships into the preferred zone. Elections ignore zones, so a group whose zone is down elects a leader as
// quickly as any other group. A group that is led from the zone gets no request from here, and can hibernate.
import type { LogIndex, NodeId, ShardId } from '@quorate/core'
import { allShards, isBusy } from '../map/shards.ts'
import { leaderZoneOf } from '../plan/leader-zone.ts'
import { THE_MAP } from '../protocol/admin.ts'
import type { LeaderZoneStatus } from '../api/status.ts'
import { isOutOfService } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { RebalancerContext } from './context.ts'
import type { FailureDetector } from './failure-detector.ts'
import type { GroupClient } from './group-client.ts'
import type { Successors } from './successors.ts'
import { problemOf } from './working-voters.ts'

/** The concurrent transfers of one check. */
const TRANSFERS_MAX = 32
const BACKOFF_MIN_MS = 2_000
const BACKOFF_MAX_MS = 600_000
/** A group that needs no transfer for this long after its backoff starts again at the shortest backoff. */
const STABLE_MS = 60_000
/** The hosts of a new cluster need a few seconds to record their zones. */
const WARN_AFTER_MS = 15_000

/** What the transfers of leaderships need. */
export interface LeaderContext extends RebalancerContext {
  readonly groups: GroupClient
  readonly detector: FailureDetector
  readonly successors: Successors
}

/** A shard that is led from outside the zone, and its voters in the zone, the least loaded first. */
type Misplaced = readonly [shard: ShardId, candidates: readonly NodeId[]]

/** Applies the option `leaderZone`, on the leader of the map. */
export class ZoneLeaders {
  readonly #context: LeaderContext
  /**
   * When each group may be tried again. A leadership can keep leaving the zone, as for a host with a higher Raft priority.
   * Every transfer pauses writes briefly, so the delay doubles with each attempt.
   */
  readonly #backoffs = new Map<ShardId, { readonly delayMs: number; readonly untilMs: number }>()
  /** When to warn of each requested zone that has no host. */
  #warnAtMs = new Map<string, number>()

  constructor(context: LeaderContext) {
    this.#context = context
  }

  /** Makes the transfers of one check, and resolves with whether it has tried any. */
  async transferLeaders(): Promise<boolean> {
    const { detector, groups, store } = this.#context
    this.#warnOfUnknownZones()
    for (const [shard, { untilMs }] of this.#backoffs)
      if (store.host.clock.now() >= untilMs + STABLE_MS) this.#backoffs.delete(shard)
    const shards = await detector.planWithFreshReports((placement) => this.#planShards(placement))
    if (shards !== undefined) {
      await Promise.all(shards.map((shard) => groups.attempt(() => this.#transferShard(shard))))
      return true
    }
    const candidates = await detector.planWithFreshReports((placement) => this.#planMap(placement))
    if (candidates === undefined) return false
    await groups.attempt(() => this.#transferMap(candidates))
    return true
  }

  /**
   * Returns a test of whether balancing may make a host the leader of a group. Balancing must not undo the transfers made
   * here, so it chooses a host outside the zone only for a group that the zone cannot lead.
   */
  balancingRule(): (to: NodeId, leader: NodeId | undefined, voters: readonly NodeId[]) => boolean {
    if (this.#status()?.state === 'conflict') return () => false
    const zone = this.#zoneHosts()
    return (to, leader, voters) =>
      zone.has(to) || !voters.some((id) => zone.has(id) && (id === leader || this.#mayLead(id)))
  }

  /** Unreachable hosts have no say, so that an operator can choose another zone after losing the preferred zone. */
  #status(): LeaderZoneStatus | undefined {
    const { detector, map, zones } = this.#context
    const reports = [...detector.reports.preferences].filter(([id]) => detector.isReachable(id))
    return leaderZoneOf(map.machine.placement, zones, reports)
  }

  /** The hosts of the zone in effect, if any. */
  #zoneHosts(): ReadonlySet<NodeId> {
    const status = this.#status()
    return new Set(status?.requested.find(({ name }) => name === status.name)?.hosts)
  }

  /** A host with a full disk would give its leaderships away again. */
  #mayLead(id: NodeId): boolean {
    const { map, successors, detector } = this.#context
    return (
      map.machine.placement.hosts[id] === 'active' &&
      successors.mayLead(id) &&
      !detector.reports.full.has(id)
    )
  }

  #planShards(placement: ShardMap): readonly Misplaced[] | undefined {
    const { groups, detector } = this.#context
    const zone = this.#zoneHosts()
    const leads = new Map([...zone].filter((id) => this.#mayLead(id)).map((id) => [id, 0]))
    if (leads.size === 0) return undefined
    const loadOf = (id: NodeId): number => leads.get(id) ?? 0
    const count = (id: NodeId | undefined): void => {
      if (id !== undefined && leads.has(id)) leads.set(id, loadOf(id) + 1)
    }
    const shards = allShards(placement).map(([shard, held]) => ({
      shard,
      held,
      leader: groups.leaderOf(shard),
    }))
    for (const { shard, leader } of shards) if (!isOutOfService(placement, shard)) count(leader)
    const planned: Misplaced[] = []
    for (const { shard, held, leader } of shards) {
      if (leader === undefined || zone.has(leader) || !detector.isReachable(leader)) continue
      // A move may have taken the leadership from its old host on purpose.
      if (isBusy(held) || this.#isBackingOff(shard)) continue
      const candidates = held.voters
        .filter((id) => leads.has(id))
        .sort((a, b) => loadOf(a) - loadOf(b))
      if (candidates.length === 0) continue
      if (!isOutOfService(placement, shard)) count(candidates[0])
      if (planned.push([shard, candidates]) === TRANSFERS_MAX) break
    }
    return planned.length > 0 ? planned : undefined
  }

  /**
   * The hosts that could take over the map. Reads and writes do not wait for the map's leader, so it moves last, and only in
   * a healthy cluster: a new leader restarts `replaceAfterMs`, so a host that kept crashing and regaining the map would
   * postpone every repair. A candidate must have the option itself, or it would spread the leaders again.
   */
  #planMap(placement: ShardMap): readonly NodeId[] | undefined {
    const { detector, map } = this.#context
    const zone = this.#zoneHosts()
    if (zone.size === 0 || zone.has(map.replica.id) || this.#isBackingOff(THE_MAP)) return undefined
    const isHealthy =
      Object.keys(placement.hosts).every((id) => detector.isWorking(id)) &&
      detector.reports.lasting(0).size === 0 &&
      placement.map?.move === undefined &&
      !allShards(placement).some(([, held]) => isBusy(held))
    const hasOption = (id: NodeId): boolean =>
      detector.reports.preferences.get(id)?.leaderZone !== undefined
    const { voters } = map.replica.consensus().membership
    const candidates = voters.filter((id) => zone.has(id) && this.#mayLead(id) && hasOption(id))
    return isHealthy && candidates.length > 0 ? candidates : undefined
  }

  async #transferShard([shard, candidates]: Misplaced): Promise<void> {
    const { groups, successors } = this.#context
    this.#backOff(shard)
    const { leader, reached, appliedIndex = 0 } = await groups.view(shard)
    if (candidates.includes(leader)) return
    const connected = candidates.filter((id) => reached?.includes(id) !== false)
    const to = await this.#firstReady(shard, connected, appliedIndex)
    if (to === undefined) return
    await successors.transfer(to, () => groups.transferLeadership(shard, to))
    groups.noteLeader(shard, to)
  }

  async #transferMap(candidates: readonly NodeId[]): Promise<void> {
    const { groups, successors, map } = this.#context
    this.#backOff(THE_MAP)
    const to = await this.#firstReady(THE_MAP, candidates, map.replica.consensus().appliedIndex)
    if (to === undefined) return
    const options = { ...groups.callOptions, waitUntilReady: true }
    await successors.transfer(to, () => map.replica.transferLeadership(to, options))
  }

  /** A host that returns from an outage is reachable long before it has caught up. As the leader, it would stall all calls. */
  async #firstReady(
    shard: ShardId,
    voters: readonly NodeId[],
    appliedIndex: LogIndex,
  ): Promise<NodeId | undefined> {
    for (const id of voters) {
      const problem = await problemOf(this.#context.reconciler, id, { shard, voters, appliedIndex })
      if (problem === undefined) return id
    }
    return undefined
  }

  #isBackingOff(shard: ShardId): boolean {
    return this.#context.store.host.clock.now() < (this.#backoffs.get(shard)?.untilMs ?? -Infinity)
  }

  #backOff(shard: ShardId): void {
    const last = this.#backoffs.get(shard)
    const delayMs = last ? Math.min(2 * last.delayMs, BACKOFF_MAX_MS) : BACKOFF_MIN_MS
    this.#backoffs.set(shard, { delayMs, untilMs: this.#context.store.host.clock.now() + delayMs })
  }

  #warnOfUnknownZones(): void {
    const { clock, logger } = this.#context.store.host
    const before = this.#warnAtMs
    this.#warnAtMs = new Map()
    for (const { name, by, hosts } of this.#status()?.requested ?? []) {
      if (hosts.length > 0) continue
      const atMs = before.get(name) ?? clock.now() + WARN_AFTER_MS
      const isDue = clock.now() >= atMs
      this.#warnAtMs.set(name, isDue ? Infinity : atMs)
      const message =
        'the leader zone is ignored because no host is in it: correct its name, or set the zones of the hosts'
      if (isDue) logger.warn({ leaderZone: name, setOn: by }, message)
    }
  }
}
