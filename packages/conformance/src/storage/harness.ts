// The interfaces to the storage under test and to the test runner. They are independent, so any
// test framework and any storage fit together.
import type { GroupId, HostStorage, IndexRange, StorageSupports } from '@quorate/core'

/**
 * A fault that the suite injects. `sync`: the next attempt to make something durable fails, as a
 * failed fsync does. `no-space`: the disk is full until healed. `short-write`: writes come back
 * short, once, and the rest can be written.
 */
export type StorageFault = 'sync' | 'no-space' | 'short-write'

/** A disk that storages are opened on, one after the other. */
export interface StorageDisk {
  /** A storage over this disk, not opened. */
  storage(): HostStorage
  /**
   * Cuts the power: the storage in use ends, and unsynced data may be lost. Needed where the
   * storage declares `supports.durable`.
   */
  crash(): Promise<void>
  /** Which faults {@link StorageDisk.inject} can make. */
  readonly faults: readonly StorageFault[]
  /** Makes a fault; the returned function heals it. */
  inject(fault: StorageFault): () => void
  /**
   * Makes stored entries unreadable while no storage is open. Needed where the storage declares
   * `supports.faultyRanges`.
   */
  damage?(group: GroupId, range: IndexRange): Promise<void>
  /** Releases other resources: temporary files, timers. */
  close(): Promise<void>
}

/** Makes disks. */
export interface StorageHarness {
  /** Makes an empty disk for one check. */
  create(): Promise<StorageDisk>
  /**
   * What {@link StorageDisk.crash} simulates. Default `'power-loss'`. With `'process-exit'`, unsynced writes survive, so
   * the power loss checks are reported as skipped unless they fail.
   */
  readonly crashKind?: 'power-loss' | 'process-exit' | undefined
}

/** One thing that every storage must do. */
export interface StorageCheck {
  /** What must hold, as a sentence. */
  readonly name: string
  /** The capability without which the check does not apply. */
  readonly needs?: keyof StorageSupports | undefined
  /** Whether it proves its claim only if a crash loses unsynced writes. */
  readonly needsPowerLoss?: boolean | undefined
  /** The fault without which the check cannot run. */
  readonly fault?: StorageFault | undefined
  /** Resolves where it holds, rejects with an explanation where it does not. Calls `skip` if it finds that it does not apply. */
  run(harness: StorageHarness, skip?: (reason: string) => void): Promise<void>
}
