// Limits the memory of custom stores. The host that runs a command refuses growth while any voter of the shard is full, so
// replicas apply whatever is committed. Records on disk are limited by the free space of their volume instead.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { memoryLimits } from '@quorate/core/internal'
import type { StoreUsage } from '../api/status.ts'
import {
  REPLACEMENT_RATIO,
  WARNING_RATIO,
  defaultQuotaBytes,
  mebibytes,
} from '../hosts/memory-limits.ts'
import { PeerLimits } from '../hosts/peer-limits.ts'
import { askJson } from '../hosts/placed-store.ts'
import type { PlacedStore } from '../hosts/placed-store.ts'
import { allShards } from '../map/shards.ts'
import type { NumberedShard } from '../map/shards.ts'
import { isOutOfService } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { DiskUsage } from './disk-usage.ts'
import type { StoreVolume } from './disk-usage.ts'
import { quotaMeters } from './quota-meters.ts'
import type { QuotaMeters } from './quota-meters.ts'
import type { DiskReport, StoreLimits } from './store-report.ts'
import { StoreSizes } from './store-sizes.ts'

const POLL_MS = { active: 1_000, idle: 10_000, timeout: 500 }
/** The last commands may exceed a limit by this part of it, so that a host that refuses is also reported as full. */
const EXCESS_RATIO = 1 / 32
/** Indexes grow until this part of a limit. A host that commands or a restore have filled must be able to rebuild them. */
const INDEX_RATIO = 1.25
/** End users with `bytesPerShardMax` get only this part of a limit, so that other callers can still write, and clean up. */
const END_USER_RATIO = 0.9
/** The part of a limit that the failed timers and tasks of all stores may take. */
const FAILURE_RATIO = 1 / 4
/** Failures are dropped while they take a host above this part of a limit. */
const FAILURES_YIELD_RATIO = 0.95
/** From this part of a host's usage, idempotency keys are named as a cause. */
const RECEIPTS_RATIO = 0.5
/** The size of records on disk, roughly: to their estimated heap, and to their snapshot. */
const DISK_RATIO = { ofHeap: 0.5, ofSnapshot: 1.25 }
const HEAP_REMEDY =
  'delete data, keep records on disk (--records disk), add hosts, or restart the host with more memory and a larger heap (--max-old-space-size)'

/** What the quota of custom stores follows from. */
export interface StoreQuotaOptions {
  /** The option, as the user has given it. */
  readonly quotaBytes?: number | undefined
  /** The keys that share the quota: its effective size, and their bytes on each host and in each shard. */
  readonly keys?: {
    readonly bytes: number
    bytesOn(host: NodeId): number
    bytesOf(shard: ShardId): number
    countRefusal(): void
  }
}

/** The quota's part of a host's report. */
export interface QuotaReport {
  /** The shards that it leads, with their bytes. */
  readonly leads: readonly (readonly [ShardId, number])[]
  readonly limits?: StoreLimits | undefined
  readonly disk?: DiskReport | undefined
}

/** What a local replica holds beside its state. */
export interface ReplicaSizes {
  readonly store: string
  /** The bytes of its idempotency keys. */
  receiptBytes(): number
  /** The bytes of its state, and those of its indexes. */
  indexShare(): readonly [stateBytes: number, indexBytes: number]
  /** Its failed timers and tasks; `undefined` unless the map lets the shard serve, since a reshard has two copies of them. */
  failures(): { readonly bytes: number; readonly droppableBytes: number } | undefined
}

/** The limit that a host reaches first. */
interface Space {
  readonly used: number
  readonly limit: number
  readonly isHeap: boolean
}

/** The limits and the usage of all hosts, as far as this host knows them. Shards have their numbers in the map. */
export class StoreQuota {
  limits: StoreLimits
  readonly peers: PeerLimits<StoreLimits>
  readonly disk: DiskUsage
  readonly #store: PlacedStore
  readonly #keys: StoreQuotaOptions['keys']
  /** Absent with keys, which report the shared quota. */
  readonly #meters: QuotaMeters | undefined
  readonly #sizes = new StoreSizes((host, store) => this.#isOnDisk(host, store))
  /** The sizes of the stores that are being moved from disk into memory. */
  readonly #returning = new Map<string, Promise<number>>()
  /** The growth of the batch that each shard has in flight. */
  readonly #reserved = new Map<ShardId, number>()
  /** The shards whose size a local replica reports. */
  readonly #measured = new Set<ShardId>()
  readonly replicas: Map<ShardId, ReplicaSizes> = new Map()
  #reservedBytes = 0
  #hosts: ShardMap['hosts'] = {}
  /** The shards that a reshard is filling or has replaced. Their data is a temporary copy. */
  #copies: readonly NumberedShard[] = []
  #polling: Promise<unknown> | undefined
  #polledMs = -Infinity
  /** The bytes that were changed or refused since the last poll. */
  #unpolledBytes = 0
  #hasWarned = false
  /** What this host used when it last refused a batch near its quota. */
  #refusedAtBytes = Infinity

  constructor(store: PlacedStore, { quotaBytes, keys }: StoreQuotaOptions) {
    this.#store = store
    this.#keys = keys
    this.disk = new DiskUsage(store.host)
    this.#meters = keys ? undefined : quotaMeters(store.host.metrics, store.name)
    this.peers = new PeerLimits(store.host, store.name, 'limits')
    this.limits = {
      quotaBytes: finite(keys?.bytes ?? quotaBytes),
      bytesMax: quotaBytes === Infinity ? undefined : finite(defaultQuotaBytes(memoryLimits())),
    }
  }

  install(placement: ShardMap): void {
    this.#hosts = placement.hosts
    this.#sizes.install(placement)
    this.#copies = (placement.reshards ? allShards(placement) : []).filter(
      ([shard, { voters }]) => voters.length > 0 && isOutOfService(placement, shard),
    )
    this.#polledMs = -Infinity
  }

  /** The bytes of custom stores that a host holds in memory. */
  bytesOn(host: NodeId): number {
    return this.#sizes.bytesOn(host) + this.disk.pinnedBytesOn(host)
  }

  /** Declares that this host has the records of a store on a volume, or in memory. */
  setDisk(store: string, volume: StoreVolume | undefined): void {
    this.limits = { ...this.limits, onDisk: this.disk.set(store, volume) }
    this.#sizes.recount()
  }

  /**
   * Checks that a store fits in memory, together with the others that are leaving the disk at the same time.
   *
   * @throws QuorateError `INVALID_OPTIONS`, or what the sizing of one of those stores throws
   */
  async checkReturn(store: string, sizing: Promise<number>): Promise<void> {
    const { id } = this.#store.host
    this.#returning.set(store, sizing)
    await sizing
    const sizes = await Promise.all(this.#returning.values())
    const bytes = sizes.reduce((sum, each) => sum + each, 0)
    const { quotaBytes = Infinity, bytesMax = Infinity } = this.limits
    const others = [...this.#sizes.shards].filter(
      ([shard, sized]) =>
        this.#isLocal(shard) &&
        !this.#returning.has(sized.store) &&
        !this.#isOnDisk(id, sized.store),
    )
    const usedBytes = others.reduce((sum, [, sized]) => sum + sized.bytes, 0)
    const limit = Math.min(bytesMax, quotaBytes - (this.#keys?.bytesOn(id) ?? 0)) - usedBytes
    if (bytes === 0 || bytes <= limit) return
    const message = `host ${id} cannot move its records into memory: they need at least ${mebibytes(bytes)}, and its quota leaves ${mebibytes(Math.max(0, limit))}; keep them on disk, delete records, or raise the heap (--max-old-space-size) and the quota`
    throw new QuorateError('INVALID_OPTIONS', message)
  }

  /**
   * The bytes that the failures of a local shard may take: what the other shards leave of the allowance, but at least an
   * equal share. Near a limit, all shards give up the same part for live data.
   */
  failureBytesMax(shard: ShardId): number {
    const { quotaBytes = Infinity, bytesMax = Infinity } = this.limits
    const failures = this.replicas.get(shard)?.failures()
    const allowance = FAILURE_RATIO * Math.min(quotaBytes, bytesMax)
    if (failures === undefined) return Infinity
    const local = [...this.replicas.values()].flatMap((each) => each.failures() ?? [])
    const others = local.reduce((sum, { bytes }) => sum + bytes, -failures.bytes)
    const own = failures.droppableBytes
    const shares = this.#sizes.votersOf(shard).map((host) => {
      const { used, limit } = this.#spaceOn(host, FAILURES_YIELD_RATIO)
      if (used <= limit || own === 0) return Infinity
      return own * Math.max(0, 1 - (used - limit) / this.#failureBytesOn(host))
    })
    return Math.min(Math.max(allowance - others, allowance / local.length), ...shares)
  }

  /** The usage of this host; `undefined` if it holds nothing. */
  usage(): StoreUsage | undefined {
    const bytes = this.bytesOn(this.#store.host.id)
    const disk = this.disk.status()
    if (bytes === 0 && disk === undefined) return undefined
    return { bytes, bytesMax: this.limits.bytesMax, ...(disk && { disk }) }
  }

  /** Describes the quota of this host, with the remedy, if keys and custom stores have used it up. */
  exceeded(): string | undefined {
    const { id } = this.#store.host
    const space = this.#spaceOn(id)
    if (space.used < this.#refusedAtBytes) this.#refusedAtBytes = Infinity
    return space.used < Math.min(space.limit, this.#refusedAtBytes)
      ? undefined
      : this.#describe(id, space)
  }

  /**
   * Records the size of a local replica, which ends its reservation.
   *
   * @param pinnedBytes - the heap of a replica on disk, besides its cache
   */
  resized(shard: ShardId, bytes: number, pinnedBytes: number = 0): void {
    this.#reserve(shard, 0)
    // A replica that is moving here may still be empty.
    if (!this.#isLocal(shard)) return this.closed(shard)
    this.disk.pin(shard, pinnedBytes)
    this.#measured.add(shard)
    this.#unpolledBytes += Math.abs(this.#sizes.set(shard, bytes))
  }

  /** Records the size of a replica in memory while its indexes grow, and returns whether they may grow further. */
  hasIndexRoom(shard: ShardId, bytes: number): boolean {
    const isLocal = this.#isLocal(shard)
    if (isLocal) this.#unpolledBytes += Math.abs(this.#sizes.set(shard, bytes))
    const { used, limit } = this.#spaceOn(this.#store.host.id, INDEX_RATIO)
    // A replica that is moving here is not counted yet.
    return used + (isLocal ? 0 : bytes) < limit
  }

  /** From now on, the size of a shard comes from its leader. */
  closed(shard: ShardId): void {
    this.#measured.delete(shard)
    this.disk.pin(shard, 0)
  }

  /**
   * Reserves space for the batch of a shard, instead of the shard's previous reservation.
   *
   * @param ratio - scales the limits for all callers except limited users
   * @throws QuorateError `NO_SPACE`
   */
  admit(shard: ShardId, bytes: number, isLimitedUser: boolean = false, ratio: number = 1): void {
    this.#store.host.checkDiskSpace(this.#sizes.votersOf(shard))
    const pending = this.#reservedBytes - (this.#reserved.get(shard) ?? 0) + bytes
    for (const host of this.#sizes.votersOf(shard)) {
      const space = this.#spaceOn(host, isLimitedUser ? END_USER_RATIO : ratio)
      const { used, limit } = space
      // The caller runs under a time limit, which must not stop a request halfway.
      if (this.#polledMs === -Infinity || this.#unpolledBytes > limit * EXCESS_RATIO)
        queueMicrotask(() => this.#poll())
      if (this.#sizes.isOnDisk(host, shard)) {
        this.disk.checkSpace(host, this.#sizes.shards.get(shard)?.store ?? '')
        // Only tasks and failed work take its heap. While there are few, it does not matter what else has filled the quota.
        if (this.disk.pinnedBytesOn(host) < limit * EXCESS_RATIO) continue
      }
      const fits = (held: number): boolean =>
        held < limit && held + pending <= limit * (1 + EXCESS_RATIO)
      // Failures are about to be dropped, so no command is refused because of them.
      if (fits(used) || fits(used - this.#failureBytesOn(host))) continue
      this.#unpolledBytes ||= 1
      // Large batches can stop the usage just below the quota.
      const own = this.#spaceOn(this.#store.host.id)
      if (!isLimitedUser && own.used >= own.limit * END_USER_RATIO) this.#refusedAtBytes = own.used
      this.#keys?.countRefusal()
      this.#meters?.countRefusal()
      throw this.#noSpace(host, space, bytes)
    }
    this.#reserve(shard, bytes)
  }

  /**
   * @param sizes - without indexes, which are assumed to keep the share that they have in this host's replicas
   * @throws QuorateError `NO_SPACE` unless the shards fit on their hosts with these sizes
   */
  async checkRestore(store: string, sizes: readonly (readonly [ShardId, number])[]): Promise<void> {
    await this.#refresh()
    const growths = new Map<NodeId, number>()
    const local = [...this.replicas.values()].filter((each) => each.store === store)
    const sumOf = (at: 0 | 1): number => local.reduce((sum, each) => sum + each.indexShare()[at], 0)
    const ratio = 1 + sumOf(1) / Math.max(1, sumOf(0))
    for (const [shard, bytes] of sizes) {
      const growth = Math.round(ratio * bytes) - (this.#sizes.shards.get(shard)?.bytes ?? 0)
      for (const host of this.#sizes.votersOf(shard))
        growths.set(host, (growths.get(host) ?? 0) + growth)
    }
    // The backup of a full host must fit on an equal host.
    this.#checkGrowths(store, growths, 1 + 4 * EXCESS_RATIO)
  }

  /** @throws QuorateError `NO_SPACE` unless each host has room for so many more bytes of a store */
  async checkGrowths(store: string, growths: ReadonlyMap<NodeId, number>): Promise<void> {
    await this.#refresh()
    this.#checkGrowths(store, growths, 1)
  }

  /** @throws QuorateError `NO_SPACE` unless the voters that have a shard on disk have room for snapshots of this size */
  async checkCopy(shard: ShardId, bytes: number): Promise<void> {
    const hosts = this.#sizes.votersOf(shard).filter((host) => this.#sizes.isOnDisk(host, shard))
    if (hosts.length > 0) await this.#refresh()
    for (const host of hosts) this.disk.checkRoom(host, DISK_RATIO.ofSnapshot * bytes)
  }

  /** @throws QuorateError `NO_SPACE` if a shard that is moving here does not fit */
  async checkMove(shard: ShardId): Promise<void> {
    if (!this.#sizes.shards.has(shard)) return
    await this.#refresh()
    const { id } = this.#store.host
    const { bytes = 0 } = this.#sizes.shards.get(shard) ?? {}
    if (this.#sizes.isOnDisk(id, shard)) this.disk.checkRoom(id, DISK_RATIO.ofHeap * bytes)
    if (this.room().refused.includes(shard)) throw this.#noSpace(id, this.#spaceOn(id), bytes)
  }

  /** Which of the shards that are moving here do not fit, and whether any shard of another host would not. */
  room(): { readonly refused: readonly ShardId[]; readonly isFull: boolean } {
    const { id } = this.#store.host
    const others = [...this.#sizes.shards].filter(([shard]) => !this.#isLocal(shard))
    const refused: ShardId[] = []
    if (others.length === 0) return { refused, isFull: false }
    const isReplacing =
      this.#store.suspects().size > 0 || Object.values(this.#hosts).includes('draining')
    const { used, limit } = this.#spaceOn(id, isReplacing ? REPLACEMENT_RATIO : 1)
    let [free, largest, isDiskFull] = [limit - used, -Infinity, false]
    for (const [shard, { held, bytes }] of others) {
      const isComing = held.move?.to.includes(id) === true
      if (this.#sizes.isOnDisk(id, shard)) {
        // `checkMove` has checked the size of an incoming shard, whose copy is now taking the free space.
        if (!isComing) isDiskFull ||= !this.disk.fits(id, DISK_RATIO.ofHeap * bytes)
        else if (this.disk.status()?.spaceLow === true) refused.push(shard)
      } else if (!isComing) largest = Math.max(largest, bytes)
      else if (bytes > free) refused.push(shard)
      else free -= bytes
    }
    return { refused, isFull: refused.length > 0 || isDiskFull || largest > free }
  }

  /** Polls the peers when it is due, updates the gauges, and warns of a full heap. Keys warn of the shared quota. */
  tick(): void {
    const { id, clock, logger } = this.#store.host
    if (this.#meters !== undefined) {
      const { used, limit } = this.#spaceOn(id)
      this.#meters.set(used, limit)
    }
    if (this.#sizes.shards.size === 0) return
    if (clock.now() - this.#polledMs >= POLL_MS[this.#unpolledBytes > 0 ? 'active' : 'idle'])
      this.#poll()
    const space = this.#spaceOn(id)
    const ratio = space.isHeap || this.#keys === undefined ? space.used / space.limit : 0
    if (this.#hasWarned && ratio < 0.9 * WARNING_RATIO) {
      this.#hasWarned = false
      logger.info({ alarmEnded: 'quota', usedBytes: space.used }, 'the quota has room again')
    }
    if (ratio < WARNING_RATIO || this.#hasWarned) return
    this.#hasWarned = true
    const fields = { alarm: 'quota', usedBytes: space.used, quotaBytes: space.limit }
    logger.warn(fields, `quota nearly reached: ${this.#describe(id, space)}`)
  }

  #checkGrowths(store: string, growths: ReadonlyMap<NodeId, number>, ratio: number): void {
    for (const [host, growth] of growths) {
      const space = this.#spaceOn(host)
      if (this.#isOnDisk(host, store)) this.disk.checkRoom(host, DISK_RATIO.ofHeap * growth)
      else if (growth > 0 && space.used + growth > space.limit * ratio)
        throw this.#noSpace(host, space, growth)
    }
  }

  /** Counts only the shards that this host holds too. */
  #failureBytesOn(host: NodeId): number {
    let bytes = 0
    for (const [shard, sizes] of this.replicas)
      if (this.#sizes.votersOf(shard).includes(host)) bytes += sizes.failures()?.droppableBytes ?? 0
    return bytes
  }

  #describe(host: NodeId, { used, limit, isHeap }: Space): string {
    const holds = `host ${host} holds ${mebibytes(used)} of its ${mebibytes(limit)}`
    const limited = isHeap
      ? `${holds} for custom stores; ${HEAP_REMEDY}`
      : `${holds} quota; ${HEAP_REMEDY}, and raise quotaBytes (--quota-bytes) if it is set`
    return limited + this.causeOn(host, used)
  }

  /** The clauses that name the largest store in a host's memory, and its idempotency keys if they are the cause. */
  causeOn(host: NodeId, used: number): string {
    const [store, bytes] = largest(
      [...this.#sizes.shards.values()]
        .filter((each) => each.held.voters.includes(host) && !this.#isOnDisk(host, each.store))
        .map((each) => [each.store, each.bytes]),
    )
    if (bytes === 0) return ''
    return `; the largest custom store is "${store}", with ${mebibytes(bytes)}${this.#receiptAdvice(host, used)}`
  }

  /** Names the store whose idempotency keys take most of a host. Counts only the shards that this host holds too. */
  #receiptAdvice(host: NodeId, used: number): string {
    const [store, bytes] = largest(
      [...this.replicas]
        .filter(([shard]) => this.#sizes.votersOf(shard).includes(host))
        .filter(([shard]) => !this.#sizes.isOnDisk(host, shard))
        .map(([, each]) => [each.store, each.receiptBytes()]),
    )
    if (bytes <= RECEIPTS_RATIO * used) return ''
    const percent = Math.min(100, Math.round((100 * bytes) / used))
    return `; the idempotency keys of store "${store}" take ${percent}% of the used space, and stay until they expire even if you delete their records or shorten the window: raise the quota now, and shorten idempotencyWindowMs for later keys`
  }

  #noSpace(host: NodeId, space: Space, bytes: number): QuorateError {
    const message = `quota exceeded: ${bytes > 0 ? `${bytes} more bytes do not fit, as ` : ''}${this.#describe(host, space)}`
    return new QuorateError('NO_SPACE', message, { details: { reason: 'quota-exceeded' } })
  }

  #limitsOf(host: NodeId): StoreLimits | undefined {
    return host === this.#store.host.id ? this.limits : this.peers.get(host)
  }

  #isOnDisk(host: NodeId, store: string): boolean {
    return this.#limitsOf(host)?.onDisk?.includes(store) === true
  }

  #isLocal(shard: ShardId): boolean {
    return this.#sizes.votersOf(shard).includes(this.#store.host.id)
  }

  #reserve(shard: ShardId, bytes: number): void {
    this.#reservedBytes += bytes - (this.#reserved.get(shard) ?? 0)
    if (bytes === 0) this.#reserved.delete(shard)
    else this.#reserved.set(shard, bytes)
  }

  /** The copies of a reshard count toward the full limit, but not toward a part of it. */
  #spaceOn(host: NodeId, ratio = 1): Space {
    const limits = this.#limitsOf(host)
    let [storeCopies, keyCopies] = [0, 0]
    for (const [shard, { voters }] of this.#copies) {
      if (ratio >= 1 || !voters.includes(host)) continue
      if (!this.#sizes.isOnDisk(host, shard))
        storeCopies += this.#sizes.shards.get(shard)?.bytes ?? 0
      keyCopies += this.#keys?.bytesOf(shard) ?? 0
    }
    const quota = partOf(limits?.quotaBytes ?? Infinity, ratio, storeCopies + keyCopies)
    const heap = partOf(limits?.bytesMax ?? Infinity, ratio, storeCopies)
    const [storeBytes, keyBytes] = [this.bytesOn(host), this.#keys?.bytesOn(host) ?? 0]
    return heap < quota - keyBytes
      ? { used: storeBytes, limit: heap, isHeap: true }
      : { used: storeBytes + keyBytes, limit: quota, isHeap: false }
  }

  async #refresh(): Promise<void> {
    this.#poll()
    await this.#polling
  }

  #poll(): void {
    if (this.#polling !== undefined) return
    const { host } = this.#store
    this.#polledMs = host.clock.now()
    this.#unpolledBytes = 0
    const peers = Object.keys(this.#hosts).filter((id) => id !== host.id && host.reachable(id))
    const polls = peers.map(async (id) => {
      const report = await askJson<QuotaReport>(
        this.#store,
        id,
        { op: 'set-report' },
        POLL_MS.timeout,
      )
      const before = this.peers.get(id)?.onDisk
      this.peers.set(id, report.limits ?? {})
      if (String(before) !== String(report.limits?.onDisk)) this.#sizes.recount()
      this.disk.reported(id, report.disk)
      if (report.disk?.low.length) this.#unpolledBytes ||= 1
      for (const [shard, bytes] of report.leads)
        if (!this.#measured.has(shard) && this.#sizes.set(shard, bytes) !== 0)
          this.#unpolledBytes ||= 1
    })
    this.#polling = Promise.allSettled(polls).finally(() => (this.#polling = undefined))
  }
}

/** The store with the largest sum of bytes. */
function largest(sizes: readonly (readonly [string, number])[]): readonly [string, number] {
  const sums = new Map<string, number>()
  for (const [store, bytes] of sizes) sums.set(store, (sums.get(store) ?? 0) + bytes)
  return [...sums].sort((a, b) => b[1] - a[1])[0] ?? ['', 0]
}

function partOf(limit: number, ratio: number, copyBytes: number): number {
  return ratio < 1 ? Math.min(limit, ratio * limit + copyBytes) : ratio * limit
}

/** JSON has no `Infinity`. */
function finite(bytes: number | undefined): number | undefined {
  return bytes === Infinity ? undefined : bytes
}
