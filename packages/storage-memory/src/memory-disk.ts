// The data that survives a crash of the process. It is separate from the storage that uses it, so
// that a test or a simulator can cut the power and start again on the same disk.
import type {
  ClusterId,
  GroupAlgorithm,
  GroupId,
  IndexRange,
  NodeId,
  Random,
  SnapshotMeta,
} from '@quorate/core'
import type { LogImage } from './log-image.ts'

/** A simulated disk, which holds the data that a {@link MemoryStorage} has synced. */
export interface MemoryDisk {
  /** Approximate size of the stored entries, hard states and snapshots, in bytes. */
  readonly usedBytes: number
  /** Whether a storage has opened the disk, and has not yet closed or crashed. */
  readonly inUse: boolean
  /**
   * Simulates a power failure, which loses writes that are not yet synced.
   *
   * The storage on this disk becomes unusable, and its calls in flight never settle. A new
   * `memoryStorage({ disk })` starts from the remaining data.
   *
   * @param random If given, a random prefix of the pending writes survives.
   *
   * @example
   * ```ts
   * import { memoryStorage } from '@quorate/storage-memory'
   *
   * const storage = memoryStorage()
   * storage.disk.crash()
   * const restarted = memoryStorage({ disk: storage.disk })
   * ```
   */
  crash(random?: Random): void
  /**
   * Simulates corruption by making stored entries unreadable.
   *
   * The disk must not be in use.
   *
   * @example
   * ```ts
   * import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
   *
   * const disk = memoryDisk()
   * // Run a host on `memoryStorage({ disk })` and close the host. Then:
   * disk.damage('orders', { first: 5, last: 7 })
   * const damaged = memoryStorage({ disk })
   * ```
   */
  damage(group: GroupId, range: IndexRange): void
}

/** A complete snapshot on the disk. */
export interface StoredSnapshot {
  readonly meta: SnapshotMeta
  readonly chunks: readonly Uint8Array[]
}

/** The chunks of an interrupted snapshot transfer, kept so that it can resume. */
export interface PartialSnapshot {
  readonly id: string
  readonly chunks: Uint8Array[]
  /** When its writer was closed, or the current storage was opened. */
  idleSince: number
}

/** The durable state of one group. */
export interface DiskGroup {
  readonly algorithm: GroupAlgorithm
  readonly image: LogImage
}

/** An atomic change of the disk, applied when its sync completes. */
export type DiskChange = () => void

/** The disk, as the storage sees it. */
export class DiskState implements MemoryDisk {
  identity: { readonly cluster: ClusterId; readonly host: NodeId } | undefined
  readonly groups: Map<GroupId, DiskGroup> = new Map()
  readonly snapshots: Map<GroupId, Map<string, StoredSnapshot>> = new Map()
  readonly partials: Map<GroupId, PartialSnapshot> = new Map()
  /**
   * The storage in use. `unplug` returns its pending writes in order, after which no call is
   * answered.
   */
  user: { unplug(): readonly DiskChange[] } | undefined

  get inUse(): boolean {
    return this.user !== undefined
  }

  get usedBytes(): number {
    let bytes = 0
    for (const group of this.groups.values()) bytes += group.image.bytes
    for (const snapshots of this.snapshots.values()) {
      for (const { meta } of snapshots.values()) bytes += meta.sizeBytes
    }
    return bytes
  }

  crash(random?: Random): void {
    const underWay = this.user?.unplug() ?? []
    this.user = undefined
    const surviving = random === undefined ? 0 : random.below(underWay.length + 1)
    for (const change of underWay.slice(0, surviving)) change()
    for (const { chunks } of this.partials.values()) {
      chunks.length = random === undefined ? 0 : random.below(chunks.length + 1)
    }
  }

  damage(group: GroupId, range: IndexRange): void {
    this.groups.get(group)?.image.damage(range.first, range.last)
  }

  snapshotsOf(group: GroupId): Map<string, StoredSnapshot> {
    let found = this.snapshots.get(group)
    if (found === undefined) this.snapshots.set(group, (found = new Map()))
    return found
  }
}

/**
 * Creates an empty simulated disk, on which the data of a {@link memoryStorage} survives restarts.
 *
 * @example
 * ```ts
 * import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
 *
 * const disk = memoryDisk()
 * const storage = memoryStorage({ disk })
 * // Run a host on the storage, then simulate a power failure:
 * disk.crash()
 * const restarted = memoryStorage({ disk })
 * ```
 */
export function memoryDisk(): MemoryDisk {
  return new DiskState()
}
