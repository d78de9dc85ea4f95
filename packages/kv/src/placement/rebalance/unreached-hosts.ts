// New hosts of moves to which the leader of the shard has no connection, although the leader of the map may have one. Such
// a move never ends. Only the connection counts, so a copy may take any time.
import type { Clock, NodeId, ShardId } from '@quorate/core'
import type { GroupView } from '../../protocol/admin.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'

/** The connections that moves lack, as the leader of the map sees them. */
export class UnreachedHosts {
  readonly #clock: Pick<Clock, 'now'>
  readonly #patienceMs: number
  /** By the host that leads, since all its shards lack the same connections; on the monotonic clock. */
  readonly #since = new Map<NodeId, ReadonlyMap<NodeId, number>>()

  constructor(clock: Pick<Clock, 'now'>, patienceMs: number) {
    this.#clock = clock
    this.#patienceMs = patienceMs
  }

  /** The leaders that lack a connection. It counts as missing until they report it, also after the move. */
  get leaders(): readonly NodeId[] {
    return [...this.#since.keys()]
  }

  /** Takes the report of a shard's leader. */
  note({ leader, reached }: GroupView, shard: ShardId, { hosts, shards }: ShardMap): void {
    const { move, voters = [] } = shards[shard] ?? {}
    const coming = move?.to.filter((id) => !voters.includes(id)) ?? []
    const since = new Map(this.#since.get(leader))
    for (const id of coming) if (!since.has(id)) since.set(id, this.#clock.now())
    for (const id of since.keys()) {
      const isMissing = id !== leader && reached?.includes(id) === false
      if (!isMissing || hosts[id] === undefined) since.delete(id)
    }
    if (since.size > 0) this.#since.set(leader, since)
    else this.#since.delete(leader)
  }

  /** Whether a leader has not reached a host for too long. */
  lasts(leader: NodeId | undefined, id: NodeId): boolean {
    const since = leader === undefined ? undefined : this.#since.get(leader)?.get(id)
    return since !== undefined && this.#clock.now() - since >= this.#patienceMs
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
  }
}
