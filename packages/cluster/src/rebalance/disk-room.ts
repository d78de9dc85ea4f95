// Decides whether a host has the disk space for a new replica, before anything is copied. Each host checks its quota itself.
import type { NodeId, ShardId } from '@quorate/core'
import { allShards, isBusy, placementOf, setOf, shardName } from '../map/shards.ts'
import type { PlanOptions } from '../plan/planner.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import type { Obstacle } from './stuck-moves.ts'

/** Data arrives as a snapshot or as log entries, which stay on disk until the state has been written beside them. */
const COPIES = 2

/** The spare disk space of hosts and the sizes of shards, as the leader of the map knows them. */
export class DiskRoom {
  readonly #placement: () => ShardMap
  readonly #spare = new Map<NodeId, number>()
  readonly #sizes = new Map<ShardId, number>()
  /** The shards whose copies the last report of each host may not include. */
  readonly #incoming = new Map<NodeId, Set<ShardId>>()
  /** The shards that did not fit somewhere, the least recently measured first. */
  readonly #refused = new Set<ShardId>()

  constructor(placement: () => ShardMap) {
    this.#placement = placement
  }

  /** Takes the report of a host. A host that reports no figure has no limit. */
  reported(host: NodeId, spareBytes: number = Infinity): void {
    this.#spare.set(host, spareBytes)
    const incoming = this.#incoming.get(host)
    for (const shard of incoming ?? [])
      if (!placementOf(this.#placement(), shard)?.move?.to.includes(host)) incoming?.delete(shard)
  }

  /** Takes the size of a shard. */
  measured(shard: ShardId, bytes: number): void {
    this.#sizes.set(shard, bytes)
  }

  /** The next shard to measure again, because deletes may have made it fit. Also forgets the shards that are gone. */
  nextToMeasure(): ShardId | undefined {
    for (const shard of this.#sizes.keys())
      if (!placementOf(this.#placement(), shard)?.voters.length) this.#sizes.delete(shard)
    const [shard] = this.#refused
    if (shard !== undefined) this.#refused.delete(shard)
    return shard
  }

  /** Whether a shard is known to be too large for a host, even without other moves. */
  lacks(host: NodeId, shard: ShardId): boolean {
    const lacks = COPIES * this.#sizeOf(shard) > (this.#spare.get(host) ?? Infinity)
    if (lacks) this.#refused.add(shard)
    return lacks
  }

  /** Whether so much data fits on a host beside the shards that are moving there. */
  fits(host: NodeId, bytes: number): boolean {
    let total = bytes
    for (const shard of this.#incoming.get(host) ?? []) total += this.#sizeOf(shard)
    return COPIES * total <= (this.#spare.get(host) ?? Infinity)
  }

  /** Reserves space on the new hosts of a move, or returns why it must wait. `learners` are being filled already. */
  reserve(
    shard: ShardId,
    hosts: readonly NodeId[],
    learners: readonly NodeId[],
  ): Obstacle | undefined {
    const waiting = hosts.filter(
      (id) => !learners.includes(id) && !this.#incoming.get(id)?.has(shard),
    )
    const short = waiting.find((id) => !this.fits(id, this.#sizeOf(shard)))
    if (short !== undefined)
      return { cause: `other moves take the disk space of host ${short}`, isCopying: true }
    for (const id of hosts) this.#incoming.set(id, (this.#incoming.get(id) ?? new Set()).add(shard))
    return undefined
  }

  /** Adds the shards that need another host and fit on none. */
  addObstacles(
    { dead, failed, full, replicas }: PlanOptions,
    obstacles: Map<string, Obstacle>,
  ): void {
    const map = this.#placement()
    if (map.paused || (this.#refused.size === 0 && !full?.size)) return
    const active = Object.keys(map.hosts).filter(
      (id) => map.hosts[id] === 'active' && !dead.has(id),
    )
    for (const [shard, held] of allShards(map)) {
      const staying = held.voters.filter(
        (id) => map.hosts[id] !== 'draining' && !dead.has(id) && !failed?.get(shard)?.has(id),
      )
      const wanted = setOf(map, shard)?.replicas ?? map.replicationFactor ?? replicas
      if (isBusy(held) || held.voters.length === 0 || staying.length >= wanted) continue
      const others = active.filter((id) => !held.voters.includes(id))
      if (others.length === 0 || !others.every((id) => full?.has(id) || this.lacks(id, shard)))
        continue
      const cause = `too little disk space or quota on ${others.join(', ')}: enlarge a host, add a host, or delete data`
      obstacles.set(shardName(map, shard), { cause })
    }
  }

  #sizeOf(shard: ShardId): number {
    return this.#sizes.get(shard) ?? 0
  }
}
