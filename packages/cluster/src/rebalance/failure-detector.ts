// Decides which hosts and replicas have failed. The map's leader has three sources: its own connections, the reports of
// the hosts, and what the leaders of shards say about their connections. Nothing here is stored.
import type { NodeId, ShardId } from '@quorate/core'
import { allShards } from '../map/shards.ts'
import type { PlanOptions } from '../plan/planner.ts'
import type { GroupView } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { REPLACE_AFTER_MS } from './context.ts'
import type { RebalancerContext } from './context.ts'
import { DiskRoom } from './disk-room.ts'
import { Failures, UnreachedHosts } from './failures.ts'
import type { GroupClient } from './group-client.ts'

/** The health of all hosts, as the leader of the map sees it. */
export class FailureDetector {
  readonly reports: Failures
  readonly diskSpace: DiskRoom
  readonly unreached: UnreachedHosts
  readonly #context: RebalancerContext
  readonly #groups: GroupClient
  readonly #replaceAfterMs: number
  /** When each host was last reachable, on the monotonic clock. */
  readonly #reachedAtMs = new Map<NodeId, number>()
  /** Whether the current check has polled all hosts. */
  #hasPolledAll = false

  constructor(context: RebalancerContext, groups: GroupClient) {
    const { store, map, options } = context
    this.#context = context
    this.#groups = groups
    this.#replaceAfterMs = options.replaceAfterMs ?? REPLACE_AFTER_MS
    this.diskSpace = new DiskRoom(() => map.machine.placement)
    this.reports = new Failures(store.host.clock, store, this.diskSpace)
    this.unreached = new UnreachedHosts(store.host.clock, this.#replaceAfterMs)
  }

  /**
   * Restarts all timeouts when this host becomes the map's leader. A follower observes nothing, so without the reset a
   * host that is down for a second would seem to have been down since this host last led.
   */
  reset(): void {
    this.#reachedAtMs.clear()
    this.reports.reset()
    this.unreached.reset()
  }

  isReachable(id: NodeId): boolean {
    return this.#context.store.host.reachable(id)
  }

  /** Whether a host is reachable and not stalled. */
  isWorking(id: NodeId): boolean {
    return this.isReachable(id) && !this.reports.stalled.has(id)
  }

  /** Records which hosts are reachable now, and returns those that have been unreachable for `replaceAfterMs`. */
  deadHosts(): ReadonlySet<NodeId> {
    const { store, map } = this.#context
    const now = store.host.clock.now()
    const dead = new Set<NodeId>()
    for (const id of Object.keys(map.machine.placement.hosts)) {
      const reachedAtMs = this.#reachedAtMs.get(id)
      if (reachedAtMs === undefined || this.isReachable(id)) this.#reachedAtMs.set(id, now)
      else if (now - reachedAtMs >= this.#replaceAfterMs) dead.add(id)
    }
    return dead
  }

  /** The hosts, by shard, whose replica has been failed for `replaceAfterMs`. */
  failedReplicas(): ReadonlyMap<ShardId, ReadonlySet<NodeId>> {
    return this.reports.lasting(this.#replaceAfterMs)
  }

  /** Records the size of a shard and the connections of its leader. */
  noteGroup(shard: ShardId, group: GroupView): void {
    this.diskSpace.measured(shard, group.bytes)
    this.unreached.note(group, shard, this.#context.map.machine.placement)
  }

  /** Updates the reports of all reachable hosts, or of the next host in turn. Every check begins with a poll. */
  async poll(which: 'all' | 'next'): Promise<void> {
    const { placement } = this.#context.map.machine
    const hosts = Object.keys(placement.hosts).filter((id) => this.isReachable(id))
    const shards = allShards(placement).map(([shard]) => shard)
    const onLeader = (shard: ShardId, id: NodeId): void => this.#groups.noteLeader(shard, id)
    this.#hasPolledAll = which === 'all'
    await this.#groups.attempt(() => this.reports.poll(hosts, shards, onLeader, which === 'all'))
  }

  /**
   * Runs a planner, unless moves are paused.
   *
   * An idle cluster polls one host per check, so with 100 hosts a report can be 100 seconds old. That is enough to find
   * that nothing needs doing, but a plan could choose a host whose disk has filled up since. If the planner finds work,
   * it therefore runs again after a poll of all hosts.
   */
  async planWithFreshReports<Plan>(
    planner: (placement: ShardMap) => Plan | undefined,
  ): Promise<Plan | undefined> {
    const { machine } = this.#context.map
    const plan = (): Plan | undefined =>
      machine.placement.paused ? undefined : planner(machine.placement)
    const first = plan()
    if (first === undefined || this.#hasPolledAll) return first
    await this.poll('all')
    return plan()
  }

  /** The input of the move planners: the hosts to replace or avoid, and the limits. */
  planOptions(dead: ReadonlySet<NodeId>): PlanOptions & { readonly movesMax: number } {
    const { options, replicas, store, zones } = this.#context
    const { movesMax = 4, movesPerHostMax = 2 } = options
    const { unsound, full, slow, stalled } = this.reports
    const suspects = new Set([...store.suspects(), ...stalled])
    const isUnreached = (id: NodeId, shard: ShardId): boolean =>
      this.unreached.lasts(this.#groups.leaderOf(shard), id) || this.diskSpace.lacks(id, shard)
    const health = { dead, failed: this.failedReplicas(), unsound, full, slow, suspects }
    return { ...health, isUnreached, replicas, zones, movesMax, movesPerHostMax }
  }
}
