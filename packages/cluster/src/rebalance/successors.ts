// Chooses the target of leadership transfers for moves and balancing. A host that avoids leading
// refuses, and repeated requests to it would block all later work.
import type { Clock, NodeId, ShardId } from '@quorate/core'

/** How long a host is skipped after a failed transfer. */
const REFUSED_MS = 10_000
/** After this many transfers for balance, each soon after the one before, a shard keeps its leader for a while. */
const BALANCED_MAX = 3
const SOON_MS = 60_000
const REST_MS = 600_000

/** The possible targets. */
export class Successors {
  readonly #clock: Pick<Clock, 'now'>
  readonly #isWell: (id: NodeId) => boolean
  /** When each host has refused last, on the monotonic clock. */
  readonly #refused = new Map<NodeId, number>()
  /** The hosts that were offered the leadership of each group during its last move. */
  readonly #offered = new Map<ShardId, { readonly move: number; readonly hosts: Set<NodeId> }>()
  /** The number of recent transfers for balance of each shard, and the time of the last one. */
  readonly #balanced = new Map<ShardId, { readonly count: number; readonly atMs: number }>()

  constructor(clock: Pick<Clock, 'now'>, isWell: (id: NodeId) => boolean) {
    this.#clock = clock
    this.#isWell = isWell
  }

  /** Whether a host is reachable, neither slow nor stalled, and has not refused recently. */
  mayLead(id: NodeId): boolean {
    const refusedAt = this.#refused.get(id)
    if (refusedAt !== undefined && this.#clock.now() - refusedAt < REFUSED_MS) return false
    return this.#isWell(id)
  }

  /**
   * The next voter to take over from a leader that a move removes; `undefined`: the leader leaves without a transfer.
   * Each is chosen once, since it may refuse every time, or return leadership to a host of higher priority.
   */
  next(
    group: ShardId,
    move: { readonly id: number; readonly to: readonly NodeId[] },
    voters: readonly NodeId[],
  ): NodeId | undefined {
    const known = this.#offered.get(group)
    const hosts = known?.move === move.id ? known.hosts : new Set<NodeId>()
    this.#offered.set(group, { move: move.id, hosts })
    const next = voters.find((id) => move.to.includes(id) && !hosts.has(id) && this.mayLead(id))
    if (next !== undefined) hosts.add(next)
    return next
  }

  /** Records a transfer for balance. */
  balanced(shard: ShardId): void {
    const atMs = this.#clock.now()
    const last = this.#balanced.get(shard)
    const before = last !== undefined && atMs - last.atMs < SOON_MS ? last.count : 0
    this.#balanced.set(shard, { count: before + 1, atMs })
  }

  /** The shards that are not balanced now: their leadership keeps returning, as to a host of higher priority. */
  resting(): ReadonlySet<ShardId> {
    const now = this.#clock.now()
    const resting = new Set<ShardId>()
    for (const [shard, { count, atMs }] of this.#balanced) {
      if (count >= BALANCED_MAX && now - atMs < REST_MS) resting.add(shard)
    }
    return resting
  }

  /** Transfers leadership to a host; if that fails, others are tried before it next time. */
  async transfer(to: NodeId, transfer: () => Promise<unknown>): Promise<void> {
    try {
      await transfer()
      this.#refused.delete(to)
    } catch (error) {
      this.#refused.set(to, this.#clock.now())
      throw error
    }
  }
}
