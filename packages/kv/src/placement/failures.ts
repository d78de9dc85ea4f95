// Replicas that have stopped permanently on reachable hosts, such as one with a failed disk: they
// are not noticed otherwise, and each reduces the failures that its shard can tolerate.
import { decodeUtf8, isQuorateError } from '@quorate/core'
import type { Clock, NodeId, ShardId } from '@quorate/core'
import type { FailedReplicas } from './admin.ts'
import type { Reconciler } from './reconciler.ts'

const ASK_MS = 1_000
const NONE: FailedReplicas = { shards: [], isUnsound: false }

/** The known failed replicas. */
export class Failures {
  readonly #clock: Pick<Clock, 'now'>
  readonly #reconciler: Pick<Reconciler, 'ask'>
  /** The time since which each host's replicas are known to have failed, on the monotonic clock. */
  readonly #since = new Map<NodeId, ReadonlyMap<ShardId, number>>()
  readonly #unsound = new Set<NodeId>()
  /** The number of requests to hosts. */
  #asked = 0

  constructor(clock: Pick<Clock, 'now'>, reconciler: Pick<Reconciler, 'ask'>) {
    this.#clock = clock
    this.#reconciler = reconciler
  }

  /** Hosts where a replica has failed since they started: a further one would likely fail too. */
  get unsound(): ReadonlySet<NodeId> {
    return this.#unsound
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
    this.#unsound.clear()
  }

  /** Asks the next one of some hosts. */
  async look(hosts: readonly NodeId[]): Promise<void> {
    const host = hosts[this.#asked++ % Math.max(1, hosts.length)]
    if (host === undefined) return
    const before = this.#since.get(host)
    const now = this.#clock.now()
    const report = await this.#ask(host)
    // A lost answer must not begin the time again.
    if (report === undefined) return
    const { shards, isUnsound } = report
    if (isUnsound) this.#unsound.add(host)
    else this.#unsound.delete(host)
    this.#since.set(host, new Map(shards.map((shard) => [shard, before?.get(shard) ?? now])))
  }

  /** The report of a host; `undefined` without an answer. */
  async #ask(host: NodeId): Promise<FailedReplicas | undefined> {
    try {
      const answer = await this.#reconciler.ask(host, { op: 'failed' }, ASK_MS)
      return JSON.parse(decodeUtf8(answer)) as FailedReplicas
    } catch (error) {
      // One of the first release refuses the request.
      return isQuorateError(error, 'MALFORMED') ? NONE : undefined
    }
  }

  /** The hosts, by shard, whose replica has failed at least this many milliseconds ago. */
  lasting(ms: number): ReadonlyMap<ShardId, ReadonlySet<NodeId>> {
    const now = this.#clock.now()
    const found = new Map<ShardId, Set<NodeId>>()
    for (const [host, shards] of this.#since) {
      for (const [shard, since] of shards) {
        if (now - since < ms) continue
        found.set(shard, (found.get(shard) ?? new Set()).add(host))
      }
    }
    return found
  }
}
