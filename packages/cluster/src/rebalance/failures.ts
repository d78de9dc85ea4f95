// Failures that the map's leader cannot see from its own connections: stopped replicas, slow and stalled hosts,
// and missing connections between other hosts.
import { decodeUtf8 } from '@quorate/core'
import type { Clock, LogIndex, NodeId, ShardId } from '@quorate/core'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { placementOf } from '../map/shards.ts'
import { THE_MAP, encodeRequest } from '../protocol/admin.ts'
import type { FailedReplicas, GroupView } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { SHORT_ANSWER_MS } from '../rpc/slow-line.ts'
import type { DiskRoom } from './disk-room.ts'

/** A move is abandoned once its new replica has applied nothing on a stalled host for so long. */
const STALL_PATIENCE_MS = 10_000

/** A stalled host; times are on the monotonic clock. */
interface Stall {
  readonly sinceMs: number
  /** The applied index of each incoming replica, and when it last grew. */
  readonly applied: Map<ShardId, { readonly index: LogIndex; readonly atMs: number }>
}

/** The last reports of the hosts. */
export class Failures {
  /** The number of replicas that each host has yet to rebuild. */
  readonly rebuilding: Map<NodeId, number> = new Map()
  /** The option `leaderZone` of each host. */
  readonly preferences: Map<NodeId, Pick<FailedReplicas, 'leaderZone'>> = new Map()
  readonly #clock: Pick<Clock, 'now'>
  readonly #store: Pick<PlacedStore, 'ask'>
  readonly #room: DiskRoom | undefined
  /** The time since which each host's replicas are known to have failed, on the monotonic clock. */
  readonly #since = new Map<NodeId, ReadonlyMap<ShardId, number>>()
  readonly #unsound = new Set<NodeId>()
  readonly #full = new Set<NodeId>()
  readonly #slow = new Set<NodeId>()
  /** Kept while a host is unreachable: one whose disk hangs exits. */
  readonly #stalls = new Map<NodeId, Stall>()
  /** The hosts that can be reached, but do not run the store. */
  readonly #closed = new Set<NodeId>()
  readonly #kinds = new Map<NodeId, readonly string[] | undefined>()
  /** The number of requests to hosts. */
  #asked = 0

  constructor(clock: Pick<Clock, 'now'>, store: Pick<PlacedStore, 'ask'>, room?: DiskRoom) {
    this.#room = room
    this.#clock = clock
    this.#store = store
  }

  /** Hosts where a replica has failed since they started: a further one would likely fail too. */
  get unsound(): ReadonlySet<NodeId> {
    return this.#unsound
  }

  /** Hosts that have reported that they do not run a kind. */
  lacking(kind: string): readonly NodeId[] {
    return [...this.#kinds].flatMap(([id, kinds]) => (kinds?.includes(kind) === false ? id : []))
  }

  /** Hosts whose disk is full or nearly full. */
  get full(): ReadonlySet<NodeId> {
    return this.#full
  }

  /** Hosts with the verdict `slow`. */
  get slow(): ReadonlySet<NodeId> {
    return this.#slow
  }

  /** Hosts with the verdict `stalled`. */
  get stalled(): ReadonlySet<NodeId> {
    return new Set(this.#stalls.keys())
  }

  /** Whether a new replica hangs. The backlog after a long restore also stalls a host, but that replica keeps applying. */
  hangs(host: NodeId, shard: ShardId): boolean {
    const stall = this.#stalls.get(host)
    if (stall === undefined) return false
    const sinceMs = stall.applied.get(shard)?.atMs ?? stall.sinceMs
    return this.#clock.now() - sinceMs >= STALL_PATIENCE_MS
  }

  /** Removes everything. */
  reset(): void {
    this.#since.clear()
    this.#unsound.clear()
    this.#full.clear()
    this.#slow.clear()
    this.rebuilding.clear()
    this.#stalls.clear()
    this.#closed.clear()
    this.#kinds.clear()
    this.preferences.clear()
  }

  /**
   * Asks the next one of the reachable hosts.
   *
   * @param all - all shards, which have failed on a host whose store is closed
   * @param onLeader - called for each shard that the host reports to lead
   * @param asksAll - whether to ask all of the hosts instead
   */
  async poll(
    hosts: readonly NodeId[],
    all: readonly ShardId[] = [],
    onLeader?: (shard: ShardId, host: NodeId) => void,
    asksAll = false,
  ): Promise<void> {
    // A host that stops closes its store first; from then on the rules for unreachable hosts apply.
    for (const id of this.#closed) {
      if (hosts.includes(id)) continue
      for (const known of [this.#closed, this.#since, this.#unsound]) known.delete(id)
    }
    const next = this.#asked++ % Math.max(1, hosts.length)
    const asked = asksAll ? hosts : hosts.slice(next, next + 1)
    await Promise.all(asked.map((host) => this.#update(host, all, onLeader)))
  }

  async #update(
    host: NodeId,
    all: readonly ShardId[],
    onLeader?: (shard: ShardId, host: NodeId) => void,
  ): Promise<void> {
    const before = this.#since.get(host)
    const now = this.#clock.now()
    const report = await this.#ask(host)
    // A lost answer must not begin the time again.
    if (report === undefined) return
    if (report === 'closed') this.#closed.add(host)
    else this.#closed.delete(host)
    const {
      shards,
      isUnsound,
      isFull,
      spareBytes,
      kinds,
      leads = [],
      leaderZone,
      rebuilding = 0,
    } = report === 'closed' ? allFailed(all) : report
    this.#kinds.set(host, kinds)
    this.preferences.set(host, { leaderZone })
    this.rebuilding.set(host, rebuilding)
    this.#room?.reported(host, spareBytes)
    for (const shard of leads) onLeader?.(shard, host)
    if (isUnsound) this.#unsound.add(host)
    else this.#unsound.delete(host)
    if (isFull === true) this.#full.add(host)
    else this.#full.delete(host)
    this.#since.set(host, new Map(shards.map((shard) => [shard, before?.get(shard) ?? now])))
    if (report !== 'closed') this.#noteVerdict(host, report)
  }

  #noteVerdict(host: NodeId, { verdict, applied = [] }: FailedReplicas): void {
    if (verdict === 'slow') this.#slow.add(host)
    else this.#slow.delete(host)
    if (verdict !== 'stalled') return void this.#stalls.delete(host)
    const atMs = this.#clock.now()
    const stall: Stall = this.#stalls.get(host) ?? { sinceMs: atMs, applied: new Map() }
    this.#stalls.set(host, stall)
    for (const [shard, index] of applied) {
      if (index > (stall.applied.get(shard)?.index ?? 0)) stall.applied.set(shard, { index, atMs })
    }
  }

  /** The report of a host; `undefined` without an answer. */
  async #ask(host: NodeId): Promise<FailedReplicas | 'closed' | undefined> {
    const payload = encodeRequest({ op: 'failed' })
    const reply = await this.#store.ask(host, {
      kind: 'admin',
      timeoutMs: SHORT_ANSWER_MS,
      payload,
    })
    if (reply.ok) return JSON.parse(decodeUtf8(reply.body)) as FailedReplicas
    const { code } = reply.error
    // A refusal with a version of the map is from a running store, such as one that has to confirm this host first.
    if (code === 'UNAVAILABLE' && reply.mapVersion === 0) return 'closed'
    return undefined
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

/** The report for a host without any running replica. */
function allFailed(shards: readonly ShardId[]): FailedReplicas {
  return { shards: [THE_MAP, ...shards], isUnsound: true }
}

/**
 * New hosts of moves to which the shard's leader has no connection, although the map's leader may have one. Such a move
 * never ends. Only the connection counts, so a copy may take any time.
 */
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
  note({ leader, reached }: GroupView, shard: ShardId, map: ShardMap): void {
    const { hosts } = map
    const { move, voters = [] } = placementOf(map, shard) ?? {}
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
