// What limits the custom stores that hosts have on disk: the free space of their volumes, and the heap of the records that
// stay in memory for their tasks or failed work.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { StoreUsage } from '../api/status.ts'
import { mebibytes } from '../hosts/memory-limits.ts'
import type { DiskReport } from './store-report.ts'

/** Below this, a store refuses growth. It is the default low-water mark of a log, and leaves room for compactions. */
export const LOW_FREE_BYTES = 134_217_728

/** The volume of a store's database on this host. */
export interface StoreVolume {
  /** `Infinity` if unknown. */
  readonly freeBytes: number
  readonly isLow: boolean
  /** Updates the other members. */
  measure(): void
}

/** The stores on disk of this host, and what its peers have last reported of theirs. */
export class DiskUsage {
  readonly #host: Pick<Host, 'id' | 'reachable'>
  readonly #volumes = new Map<string, StoreVolume>()
  readonly #pinned = new Map<ShardId, number>()
  readonly #peers = new Map<NodeId, DiskReport | undefined>()
  #pinnedBytes = 0

  constructor(host: Pick<Host, 'id' | 'reachable'>) {
    this.#host = host
  }

  /** Adds or removes a store of this host, and returns the names of all; `undefined` if there are none. */
  set(store: string, volume: StoreVolume | undefined): readonly string[] | undefined {
    if (volume === undefined) this.#volumes.delete(store)
    else this.#volumes.set(store, volume)
    return this.#volumes.size > 0 ? [...this.#volumes.keys()] : undefined
  }

  /** Records the heap of a local replica. */
  pin(shard: ShardId, bytes: number): void {
    this.#pinnedBytes += bytes - (this.#pinned.get(shard) ?? 0)
    if (bytes === 0) this.#pinned.delete(shard)
    else this.#pinned.set(shard, bytes)
  }

  reported(peer: NodeId, report: DiskReport | undefined): void {
    this.#peers.set(peer, report)
  }

  pinnedBytesOn(host: NodeId): number {
    return host === this.#host.id ? this.#pinnedBytes : (this.#peers.get(host)?.pinnedBytes ?? 0)
  }

  /**
   * A host that is down does not count, since it receives nothing.
   *
   * @throws QuorateError `NO_SPACE` if the volume of a store on a host is nearly full
   */
  checkSpace(host: NodeId, store: string): void {
    const isLow =
      host === this.#host.id
        ? this.#volumes.get(store)?.isLow
        : this.#peers.get(host)?.low.includes(store) === true && this.#host.reachable(host)
    if (isLow !== true) return
    const message = `the disk with the records of host ${host} is full or nearly so; free space by deleting records or enlarging the volume, and writes resume automatically`
    throw new QuorateError('NO_SPACE', message, { details: { hosts: [host], quorum: true } })
  }

  /** Whether a host's volume can take so many more bytes, and keep half of its reserve. */
  fits(host: NodeId, bytes: number): boolean {
    const report = host === this.#host.id ? this.status() : this.#peers.get(host)
    if (bytes <= 0 || report?.freeBytes === undefined || !this.#host.reachable(host)) return true
    return bytes <= report.freeBytes - LOW_FREE_BYTES / 2
  }

  /** @throws QuorateError `NO_SPACE` unless the bytes {@link fits fit} */
  checkRoom(host: NodeId, bytes: number): void {
    this.#measure()
    if (this.fits(host, bytes)) return
    const message = `the disk with the records of host ${host} has no room for ${mebibytes(bytes)}: enlarge the volume, or delete records`
    throw new QuorateError('NO_SPACE', message)
  }

  /** `undefined` unless this host has records on disk. */
  report(): DiskReport | undefined {
    if (this.#volumes.size === 0) return undefined
    this.#measure()
    const low = [...this.#volumes].flatMap(([store, { isLow }]) => (isLow ? store : []))
    return { pinnedBytes: this.#pinnedBytes, low, freeBytes: this.status()?.freeBytes }
  }

  status(): StoreUsage['disk'] {
    const volumes = [...this.#volumes.values()]
    if (volumes.length === 0) return undefined
    const freeBytes = Math.min(...volumes.map((volume) => volume.freeBytes))
    return {
      stores: [...this.#volumes.keys()],
      ...(freeBytes < Infinity && { freeBytes }),
      spaceLow: volumes.some(({ isLow }) => isLow),
    }
  }

  #measure(): void {
    for (const volume of this.#volumes.values()) volume.measure()
  }
}
