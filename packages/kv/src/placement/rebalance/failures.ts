// Replicas that have stopped permanently on reachable hosts, such as one with a failed disk: they
// are not noticed otherwise, and each reduces the failures that its shard can tolerate.
import { decodeUtf8 } from '@quorate/core'
import type { Clock, NodeId, ShardId } from '@quorate/core'
import { SHORT_ANSWER_MS } from '../../routing/slow-line.ts'
import type { Store } from '../../replica/store.ts'
import { THE_MAP, encodeAdmin } from '../../protocol/admin.ts'
import type { FailedReplicas } from '../../protocol/admin.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'

const NONE: FailedReplicas = { shards: [], isUnsound: false }

/** The known failed replicas. */
export class Failures {
  readonly #clock: Pick<Clock, 'now'>
  readonly #store: Pick<Store, 'ask'>
  /** The time since which each host's replicas are known to have failed, on the monotonic clock. */
  readonly #since = new Map<NodeId, ReadonlyMap<ShardId, number>>()
  readonly #unsound = new Set<NodeId>()
  readonly #full = new Set<NodeId>()
  /** The hosts that can be reached, but do not run the store. */
  readonly #closed = new Set<NodeId>()
  /** The number of requests to hosts. */
  #asked = 0

  constructor(clock: Pick<Clock, 'now'>, store: Pick<Store, 'ask'>) {
    this.#clock = clock
    this.#store = store
  }

  /** Hosts where a replica has failed since they started: a further one would likely fail too. */
  get unsound(): ReadonlySet<NodeId> {
    return this.#unsound
  }

  /** Hosts whose disk is full or nearly full. */
  get full(): ReadonlySet<NodeId> {
    return this.#full
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
    this.#unsound.clear()
    this.#full.clear()
    this.#closed.clear()
  }

  /**
   * Asks the next one of the reachable hosts.
   *
   * @param shardCount - the number of shards; all of them have failed on a host whose store is closed
   */
  async look(hosts: readonly NodeId[], shardCount: number = 0): Promise<void> {
    // A host that stops closes its store first; from then on the rules for unreachable hosts apply.
    for (const id of this.#closed) {
      if (hosts.includes(id)) continue
      for (const known of [this.#closed, this.#since, this.#unsound]) known.delete(id)
    }
    const host = hosts[this.#asked++ % Math.max(1, hosts.length)]
    if (host === undefined) return
    const before = this.#since.get(host)
    const now = this.#clock.now()
    const report = await this.#ask(host)
    // A lost answer must not begin the time again.
    if (report === undefined) return
    if (report === 'closed') this.#closed.add(host)
    else this.#closed.delete(host)
    const { shards, isUnsound, isFull } = report === 'closed' ? allFailed(shardCount) : report
    if (isUnsound) this.#unsound.add(host)
    else this.#unsound.delete(host)
    if (isFull === true) this.#full.add(host)
    else this.#full.delete(host)
    this.#since.set(host, new Map(shards.map((shard) => [shard, before?.get(shard) ?? now])))
  }

  /** The report of a host; `undefined` without an answer. */
  async #ask(host: NodeId): Promise<FailedReplicas | 'closed' | undefined> {
    const payload = encodeAdmin({ op: 'failed' })
    const reply = await this.#store.ask(host, {
      kind: 'admin',
      timeoutMs: SHORT_ANSWER_MS,
      payload,
    })
    if (reply.ok) return JSON.parse(decodeUtf8(reply.body)) as FailedReplicas
    const { code } = reply.error
    // A refusal with a version of the map is from a running store, such as one that has to confirm this host first.
    if (code === 'UNAVAILABLE' && reply.mapVersion === 0) return 'closed'
    // One of the first release refuses the request.
    return code === 'MALFORMED' ? NONE : undefined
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

/** Adds to the report of a host whether its disk is full. Its new replicas then count as failed: they may never catch up. */
export function withFullDisk(
  report: FailedReplicas,
  { host }: Pick<Store, 'host'>,
  { shards, map }: ShardMap,
): FailedReplicas {
  const { reasons } = host.health()
  if (!reasons.some(({ code }) => code === 'SPACE_LOW' || code === 'DISK_FULL')) return report
  const isNew = (voters: readonly NodeId[], to: readonly NodeId[] = []): boolean =>
    to.includes(host.id) && !voters.includes(host.id)
  const coming = shards.flatMap(({ voters, move }, shard) =>
    isNew(voters, move?.to) ? [shard] : [],
  )
  if (map !== undefined && isNew(map.hosts, map.move?.to)) coming.push(THE_MAP)
  return { ...report, shards: [...report.shards, ...coming], isFull: true }
}

/** The report for a host without any running replica. */
function allFailed(shardCount: number): FailedReplicas {
  return { shards: [THE_MAP, ...Array(shardCount).keys()], isUnsound: true }
}
