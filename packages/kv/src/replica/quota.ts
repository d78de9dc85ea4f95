// Limits the data on each host. A leader refuses a write that adds data while any host of its shard is at its
// quota. It decides before proposing, so replicas apply whatever is committed and cannot diverge over a quota.
import {
  PeerLimits,
  QUOTA_BYTES_MIN,
  REPLACEMENT_RATIO,
  WARNING_RATIO,
} from '@quorate/cluster/internal'
import type { LocalSets } from '@quorate/cluster/internal'
import { QuorateError, membersOf } from '@quorate/core'
import type { NodeId, Replica, ShardId, Timer } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { dataBytes, growthOf } from '../machine/growth.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'
import type { RouteTable } from '../routing/routes.ts'
import type { HostReport } from './report.ts'
import { UsageMonitor, quotaMessage } from './usage-monitor.ts'
import type { Usage } from './usage-monitor.ts'

/** With less data than this, a host does not ask for the quotas of its peers. */
const POLL_FROM_BYTES = QUOTA_BYTES_MIN / 16
const TICK_MS = 1_000
/** The part of the free quota that commands may use before usage is computed again. */
const CREDIT_RATIO = 1 / 64

interface LocalReplica {
  readonly replica: Replica
  readonly machine: ReplicaMachine
}

/** The size of a shard and the hosts that receive its writes. The target of a move does only once it is a learner. */
interface ShardUsage {
  readonly bytes: number
  readonly members: readonly NodeId[]
}

const NO_USAGE: ShardUsage = { bytes: 0, members: [] }

/** What the quota needs of its store. */
export interface QuotaContext {
  readonly host: Host
  readonly store: string
  /** The quota of this host; `Infinity`: none. */
  readonly quotaBytes: number
  readonly routes: Pick<RouteTable, 'all'>
  /** The replicas on this host. */
  readonly replicas: ReadonlyMap<ShardId, LocalReplica>
  /** The hosts of the store. */
  hosts(): readonly NodeId[]
  /** Asks a peer for its report; `undefined` without a response. */
  reportOf(host: NodeId): Promise<HostReport | undefined>
}

/** The quotas and the usage of all hosts, as far as this host knows them. */
export class Quota {
  /** The custom stores, which share the quota. */
  stores: LocalSets['quota'] | undefined
  /** The quotas of other hosts; `null`: none. */
  readonly peers: PeerLimits<number | null>
  readonly #context: QuotaContext
  readonly #monitor: UsageMonitor
  /** The shards as their leaders on other hosts last reported them. */
  readonly #reported = new Map<ShardId, ShardUsage>()
  /** What each host holds once it has caught up: the sum of its shards in `#counted`. */
  readonly #totals = new Map<NodeId, number>()
  readonly #counted = new Map<ShardId, ShardUsage>()
  /** The shards that may differ from `#counted`. */
  readonly #stale = new Set<ShardId>()
  readonly #polls = new Map<NodeId, Promise<void>>()
  /** Bytes of commands that were proposed here and have no outcome yet. */
  #inflightBytes = 0
  /** Bytes of commands that are admitted without a check. */
  #creditBytes = 0
  /** Bytes of commands since peers were last polled. */
  #unpolledBytes = 0
  /** Whether a move was refused since the last tick, for sizes that may have changed. */
  #lackedRoom = false
  /** The usage of this host at the last tick. */
  #usedBytes = 0
  #hasPolled = false
  /** Whether {@link applied} has asked for the quotas that this host did not know. */
  #hasAskedEarly = false
  #timer: Timer

  constructor(context: QuotaContext) {
    const { host, store } = context
    this.#context = context
    this.#monitor = new UsageMonitor(host, store)
    this.peers = new PeerLimits(host, store, 'quotas')
    this.#timer = host.clock.setTimer(TICK_MS, () => this.#tick())
  }

  /** The quota of this host; `Infinity`: none. */
  get bytes(): number {
    return this.#context.quotaBytes
  }

  /** The bytes of keys that a host holds. */
  bytesOn(host: NodeId): number {
    this.#measureChanged()
    return this.#totals.get(host) ?? 0
  }

  /** The bytes of keys in a shard. */
  bytesOf(shard: ShardId): number {
    this.#measureChanged()
    return this.#counted.get(shard)?.bytes ?? 0
  }

  /** Whether a host has the quota for the temporary copy that a split or merge makes. */
  fitsCopy(host: NodeId, bytes: number): boolean {
    const usedBytes = this.bytesOn(host) + this.#storeBytesOn(host)
    return usedBytes + bytes <= this.#quotaOf(host) * REPLACEMENT_RATIO
  }

  /** How many more bytes the quota of a host allows, if the data of some shards does not count. */
  freeBytesOn(host: NodeId, ignored: readonly ShardId[]): number {
    let usedBytes = this.bytesOn(host) + this.#storeBytesOn(host)
    for (const shard of ignored) {
      const { bytes, members } = this.#counted.get(shard) ?? NO_USAGE
      if (members.includes(host)) usedBytes -= bytes
    }
    return this.#quotaOf(host) - usedBytes
  }

  /** Counts a refusal of a custom store, so that one alert covers all data. */
  countRefusal(): void {
    this.#monitor.refused()
  }

  /** Why a leader must not propose a command now; `undefined`: it may. */
  refusal(payload: Uint8Array, { replica, machine }: LocalReplica): QuorateError | undefined {
    this.#unpolledBytes += payload.length
    this.#creditBytes -= payload.length
    if (this.#creditBytes >= 0 || replica.consensus().role !== 'leader') return undefined
    this.changed(machine.shard)
    const usages = this.#usages()
    const hosts = this.#context.hosts()
    const smallest = Math.min(...hosts.map((id) => this.#quotaOf(id)))
    const pollBytes = this.#hasPolled || hosts.length === 1 ? smallest / 16 : POLL_FROM_BYTES
    if (this.#unpolledBytes >= pollBytes) this.refresh().catch(() => undefined)
    const headroom = Math.min(...usages.map(freeBytes)) - this.#inflightBytes - payload.length
    this.#creditBytes = Math.min(POLL_FROM_BYTES, headroom * CREDIT_RATIO)
    const { members } = this.#counted.get(machine.shard) ?? NO_USAGE
    const [fullest] = usages
      .filter(({ host, quotaBytes }) => quotaBytes < Infinity && members.includes(host))
      .sort((a, b) => freeBytes(a) - freeBytes(b))
    if (fullest === undefined || freeBytes(fullest) > this.#inflightBytes) return undefined
    if (growthOf(payload, machine) === 0) return undefined
    if (freeBytes(fullest) > 0) {
      // They may turn out to add nothing, so the router retries.
      const message = `writes in flight may fill the quota of host ${fullest.host}`
      return new QuorateError('NO_SPACE', message, { retryable: true })
    }
    this.#monitor.refused()
    const advice = this.stores?.causeOn(fullest.host, fullest.usedBytes) ?? ''
    return new QuorateError('NO_SPACE', quotaMessage(fullest) + advice, {
      details: { reason: 'quota-exceeded' },
    })
  }

  /** Notes that the size or the members of a shard may have changed. */
  changed(shard: ShardId): void {
    this.#stale.add(shard)
  }

  /**
   * Notes that a replica has applied entries. The first data makes a follower ask for unknown quotas at once,
   * because it may have to lead before the next tick, while the host with the smallest quota is down.
   */
  applied(machine: ReplicaMachine): void {
    this.changed(machine.shard)
    if (this.#hasAskedEarly) return
    // Assuming that all shards have this size avoids a sum on every write.
    if (dataBytes(machine.info()) * this.#context.replicas.size < POLL_FROM_BYTES) return
    this.#hasAskedEarly = true
    const { host } = this.#context
    for (const peer of this.#context.hosts())
      if (peer !== host.id && host.reachable(peer) && this.peers.get(peer) === undefined)
        this.#askQuota(peer).catch(() => undefined)
  }

  /** Counts a proposed command against the quotas until it is released. */
  reserve(bytes: number): void {
    this.#inflightBytes += bytes
  }

  release(bytes: number): void {
    this.#inflightBytes -= bytes
  }

  /**
   * Which of the shards that are moving to this host would exceed its quota, and whether a further shard could.
   *
   * @param isReplacing - whether another host has failed or is being drained
   */
  roomFor(
    incoming: readonly ShardId[],
    isReplacing: boolean,
  ): {
    readonly refused: readonly ShardId[]
    readonly isFull: boolean
  } {
    const { host, replicas, routes } = this.#context
    let [free, largest] = [this.bytes * (isReplacing ? REPLACEMENT_RATIO : 1), 0]
    free -= this.#storeBytesOn(host.id)
    for (const { shard, members } of routes.all) {
      if (incoming.includes(shard) || members.length === 0) continue
      if (replicas.has(shard)) free -= this.#usageOf(shard).bytes
      else largest = Math.max(largest, this.#usageOf(shard).bytes)
    }
    const refused: ShardId[] = []
    for (const shard of incoming) {
      const size = this.#reported.get(shard)?.bytes ?? 0
      if (size > free) refused.push(shard)
      else free -= size
    }
    const isFull = refused.length > 0 || largest > free
    this.#lackedRoom ||= isFull
    return { refused, isFull }
  }

  /** Asks some or all reachable peers for their quotas and the sizes of their shards. Never rejects. */
  async refresh(peers?: readonly NodeId[]): Promise<void> {
    const { host } = this.#context
    if (peers === undefined) this.#unpolledBytes = 0
    for (const peer of peers ?? this.#context.hosts()) {
      if (peer === host.id || !host.reachable(peer) || this.#polls.has(peer)) continue
      this.#polls.set(
        peer,
        this.#poll(peer).finally(() => this.#polls.delete(peer)),
      )
    }
    await Promise.allSettled(this.#polls.values())
  }

  close(): void {
    this.#timer.cancel()
  }

  /** Does not count as a poll: a leader must still poll soon, since some peers may not have been reachable. */
  async #askQuota(peer: NodeId): Promise<void> {
    const report = await this.#context.reportOf(peer)
    if (report !== undefined) this.peers.set(peer, report.quotaBytes ?? null)
  }

  async #poll(peer: NodeId): Promise<void> {
    const report = await this.#context.reportOf(peer)
    if (report === undefined) return
    this.#hasPolled = true
    this.peers.set(peer, report.quotaBytes ?? null)
    for (const replica of report.replicas) {
      if (replica.role !== 'leader') continue
      this.#reported.set(replica.shard, {
        bytes: dataBytes(replica),
        members: [...replica.voters, ...replica.learners],
      })
      this.changed(replica.shard)
    }
    this.#creditBytes = 0
  }

  #tick(): void {
    const { host, replicas } = this.#context
    this.#timer = host.clock.setTimer(TICK_MS, () => this.#tick())
    this.#creditBytes = 0
    const usedBytes = this.#monitor.update(
      [...replicas.values()].map(({ machine }) => machine.info()),
      this.#storeBytesOn(host.id),
      this.bytes,
    )
    // Followers poll too: they may have to lead while the smallest host is down.
    const isWritten = usedBytes !== this.#usedBytes && usedBytes >= POLL_FROM_BYTES
    this.#usedBytes = usedBytes
    this.#recount()
    const isNear = this.#usages().some(
      (usage) => usage.usedBytes >= usage.quotaBytes * WARNING_RATIO,
    )
    if (isWritten || isNear || this.#lackedRoom) this.refresh().catch(() => undefined)
    this.#lackedRoom = false
  }

  /** Shards move and merge without a call of {@link changed}. */
  #recount(): void {
    for (const each of [this.#totals, this.#counted, this.#stale]) each.clear()
    const { replicas, routes } = this.#context
    for (const { shard, members } of routes.all)
      if (members.length > 0 && (replicas.has(shard) || this.#reported.has(shard)))
        this.changed(shard)
  }

  #addToTotals({ bytes, members }: ShardUsage, sign: 1 | -1): void {
    for (const host of members) this.#totals.set(host, (this.#totals.get(host) ?? 0) + sign * bytes)
  }

  #quotaOf(host: NodeId): number {
    return host === this.#context.host.id ? this.bytes : (this.peers.get(host) ?? Infinity)
  }

  #storeBytesOn(host: NodeId): number {
    return this.stores?.bytesOn(host) ?? 0
  }

  /** Only changed shards are measured: once a host is full, every write asks. */
  #measureChanged(): void {
    for (const shard of this.#stale) {
      const usage = this.#usageOf(shard)
      this.#addToTotals(this.#counted.get(shard) ?? NO_USAGE, -1)
      this.#addToTotals(usage, 1)
      this.#counted.set(shard, usage)
    }
    this.#stale.clear()
  }

  #usages(): Usage[] {
    this.#measureChanged()
    return [...this.#totals].map(([host, keyBytes]) => ({
      host,
      usedBytes: keyBytes + this.#storeBytesOn(host),
      storeBytes: this.#storeBytesOn(host),
      quotaBytes: this.#quotaOf(host),
    }))
  }

  #usageOf(shard: ShardId): ShardUsage {
    const local = this.#context.replicas.get(shard)
    if (local === undefined) return this.#reported.get(shard) ?? NO_USAGE
    return {
      bytes: dataBytes(local.machine.info()),
      members: membersOf(local.replica.consensus().membership),
    }
  }
}

function freeBytes({ usedBytes, quotaBytes }: Usage): number {
  return quotaBytes - usedBytes
}
