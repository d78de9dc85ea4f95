// Storage in memory with the semantics of a disk: nothing is durable before its sync has ended,
// and what was not durable is gone after a crash.
import type {
  AbortOptions,
  Clock,
  GroupAlgorithm,
  GroupId,
  HostStorage,
  Lifecycle,
  StorageContext,
  StorageSupports,
  StoredGroup,
} from '@quorate/core'
import { QuorateError, abortError, assert, checkId, compareIds, defined } from '@quorate/core'
import { rejectMisspeltOptions } from '@quorate/core/internal'
import { LogImage } from './log-image.ts'
import type { DiskChange, MemoryDisk } from './memory-disk.ts'
import { DiskState, memoryDisk } from './memory-disk.ts'
import type { LogHome, MemoryOperation } from './memory-log.ts'
import { MemoryLog } from './memory-log.ts'
import { SyncQueue } from './sync-queue.ts'

/** A partial snapshot that has had no writer for this long is deleted if space is needed. */
const ABANDONED_MS = 120_000

/** Options of {@link memoryStorage}. */
export interface MemoryStorageOptions {
  /**
   * Simulated disk. Pass the disk of an earlier storage to restart from its data.
   *
   * @defaultValue `memoryDisk()`
   */
  readonly disk?: MemoryDisk | undefined
  /**
   * Returns the latency of each sync, in milliseconds. With 0, the sync ends in the same turn.
   *
   * @defaultValue `() => 0`
   */
  readonly syncMs?: (() => number) | undefined
  /**
   * Disk capacity in bytes, including pending writes and unfinished snapshots.
   *
   * Writes beyond the capacity fail with `NO_SPACE`.
   *
   * @defaultValue No limit.
   */
  readonly capacityBytes?: number | undefined
  /**
   * Free disk space below which `spaceLow` is set, in bytes.
   *
   * @defaultValue `capacityBytes / 16`
   */
  readonly lowWaterBytes?: number | undefined
  /**
   * Injects faults by returning an error code before an operation.
   *
   * `NO_SPACE` refuses a write or a snapshot chunk. `STORAGE_FAILED` on a write or sync stops the
   * storage permanently; on a read, only that read fails.
   *
   * @example
   * ```ts
   * import { memoryStorage } from '@quorate/storage-memory'
   *
   * const storage = memoryStorage({
   *   fault: ({ type }) => (type === 'snapshot-write' ? 'NO_SPACE' : undefined),
   * })
   * ```
   */
  readonly fault?:
    | ((operation: MemoryOperation) => 'NO_SPACE' | 'STORAGE_FAILED' | undefined)
    | undefined
}

/** An in-memory storage, with access to its simulated disk. */
export interface MemoryStorage extends HostStorage {
  /** The simulated disk that holds the data. */
  readonly disk: MemoryDisk
}

/**
 * Creates an in-memory storage for tests, simulations and hosts that may lose their data.
 *
 * @throws `TypeError` if `disk` was not created by {@link memoryDisk}.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { memoryStorage } from '@quorate/storage-memory'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const host = await createHost({
 *   id: 'a',
 *   storage: memoryStorage(),
 *   transport: memoryNetwork().transport(),
 * })
 * await host.close()
 * ```
 */
export function memoryStorage(options: MemoryStorageOptions = {}): MemoryStorage {
  rejectMisspeltOptions(
    options,
    ['disk', 'syncMs', 'capacityBytes', 'lowWaterBytes', 'fault'],
    'memoryStorage',
  )
  return new InMemoryStorage(options)
}

class InMemoryStorage implements MemoryStorage {
  readonly supports: StorageSupports = { durable: true, snapshotResume: true, faultyRanges: true }
  readonly #options: MemoryStorageOptions
  readonly #disk: DiskState
  readonly #logs = new Map<GroupId, MemoryLog>()
  readonly #dropping = new Set<GroupId>()
  #queue: SyncQueue | undefined
  #clock: Clock | undefined
  #status: Lifecycle = 'opening'
  #opened = false
  #crashed = false
  #closing: Promise<void> | undefined

  constructor(options: MemoryStorageOptions) {
    const disk = options.disk ?? memoryDisk()
    if (!(disk instanceof DiskState)) throw new TypeError('disk must come from memoryDisk()')
    this.#options = options
    this.#disk = disk
  }

  get status(): Lifecycle {
    return this.#status
  }

  get disk(): MemoryDisk {
    return this.#disk
  }

  get spaceLow(): boolean {
    const { capacityBytes } = this.#options
    if (capacityBytes === undefined) return false
    return this.#lacks(this.#options.lowWaterBytes ?? capacityBytes / 16, capacityBytes)
  }

  /** Whether less than `bytes` is free. If so, first deletes abandoned partial snapshots and checks again. */
  #lacks(bytes: number, capacityBytes: number): boolean {
    if (capacityBytes - this.#takenBytes() >= bytes) return false
    if (this.#clock === undefined || this.#status !== 'open' || this.#crashed) return true
    for (const [group, { idleSince }] of this.#disk.partials) {
      if (this.#clock.now() - idleSince >= ABANDONED_MS) this.#disk.partials.delete(group)
    }
    return capacityBytes - this.#takenBytes() < bytes
  }

  /** As on a real disk, pending writes and unfinished snapshots take space too. */
  #takenBytes(): number {
    let bytes = this.#disk.usedBytes
    for (const log of this.#logs.values()) bytes += log.pendingBytes
    for (const { chunks } of this.#disk.partials.values()) {
      for (const chunk of chunks) bytes += chunk.length
    }
    return bytes
  }

  async open(context: StorageContext): Promise<void> {
    if (this.#status !== 'opening') throw new QuorateError('CLOSED', 'the storage is closed')
    assert(!this.#opened, 'a storage is opened once')
    const { cluster, host, clock } = context
    const identity = this.#disk.identity
    if (identity !== undefined && (identity.cluster !== cluster || identity.host !== host)) {
      throw new QuorateError(
        'CLUSTER_MISMATCH',
        `the data belongs to host "${identity.host}" of cluster "${identity.cluster}", not to "${host}" of "${cluster}"`,
        { details: { expected: { cluster, host }, found: identity } },
      )
    }
    if (this.#disk.inUse)
      throw new QuorateError(
        'STORAGE_LOCKED',
        'another storage uses this disk: close it first, or call disk.crash()',
      )
    this.#opened = true
    this.#disk.identity = { cluster, host }
    const queue = new SyncQueue(clock, this.#options.syncMs ?? (() => 0), () =>
      this.#fault({ type: 'sync' }),
    )
    this.#queue = queue
    this.#clock = clock
    for (const partial of this.#disk.partials.values()) partial.idleSince = clock.now()
    this.#disk.user = { unplug: () => this.#unplug(queue) }
    this.#status = 'open'
  }

  /** Has no identity: a host in memory may lose its data, and peers accept it without a check. */
  identity(): undefined {}

  #unplug(queue: SyncQueue): readonly DiskChange[] {
    this.#crashed = true
    return queue.unplug()
  }

  groups(): readonly StoredGroup[] {
    this.#assertOpen()
    return [...this.#disk.groups]
      .map(([id, { algorithm }]) => ({ id, algorithm }))
      .sort((a, b) => compareIds(a.id, b.id))
  }

  group(id: GroupId, algorithm: GroupAlgorithm): MemoryLog {
    this.#assertOpen()
    checkId(id, 'a group id')
    if (this.#logs.has(id) || this.#dropping.has(id))
      throw new QuorateError('INVALID_ARGUMENT', `group "${id}" is in use`)
    const stored = this.#disk.groups.get(id)
    if (stored !== undefined) assertAlgorithm(id, stored.algorithm, algorithm)
    this.#sweepSnapshots(id)
    // The group has no pending writes, so its visible image starts as a copy of the durable one.
    const log = new MemoryLog(this.#home(), id, algorithm, stored?.image.clone() ?? new LogImage())
    this.#logs.set(id, log)
    return log
  }

  /** Removes finished snapshots that no batch has recorded. */
  #sweepSnapshots(id: GroupId): void {
    const kept = this.#disk.groups.get(id)?.image.snapshot
    for (const [name, { meta }] of this.#disk.snapshots.get(id) ?? []) {
      const older = kept !== undefined && meta.index <= kept.index
      if (!older) this.#disk.snapshotsOf(id).delete(name)
    }
  }

  #home(): LogHome {
    const queue = defined(this.#queue, 'an open storage has a queue')
    return {
      disk: this.#disk,
      clock: defined(this.#clock, 'an open storage has a clock'),
      assertOpen: () => this.#assertOpen(),
      admit: (operation, bytes) => this.#admit(operation, bytes),
      submit: (change) => queue.submit(change),
      alive: () => this.#status !== 'closed' && !this.#crashed,
      release: (log) => {
        if (this.#logs.get(log.id) === log) this.#logs.delete(log.id)
      },
    }
  }

  #admit(operation: MemoryOperation, bytes: number): void {
    const fault = this.#fault(operation)
    if (fault !== undefined) {
      if (operation.type === 'write' && fault.code !== 'NO_SPACE') this.#queue?.poison(fault)
      throw fault
    }
    const { capacityBytes } = this.#options
    if (bytes > 0 && capacityBytes !== undefined && this.#lacks(bytes, capacityBytes)) {
      throw new QuorateError('NO_SPACE', `the disk of ${capacityBytes} bytes is full`)
    }
  }

  #fault(operation: MemoryOperation): QuorateError | undefined {
    const code = this.#options.fault?.(operation)
    return code === undefined
      ? undefined
      : new QuorateError(code, `an injected fault of a ${operation.type}`)
  }

  async drop(id: GroupId): Promise<void> {
    this.#assertOpen()
    if (this.#logs.has(id)) throw new QuorateError('INVALID_ARGUMENT', `group "${id}" is in use`)
    this.#dropping.add(id)
    await defined(this.#queue, 'an open storage has a queue').submit(() => {
      this.#dropping.delete(id)
      this.#disk.groups.delete(id)
      this.#disk.snapshots.delete(id)
      this.#disk.partials.delete(id)
    })
  }

  close(options: AbortOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options.signal)
    return this.#closing
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    this.#status = 'closing'
    if (this.#queue !== undefined && !this.#crashed) {
      const abandon = (): void => {
        if (signal !== undefined) this.#queue?.poison(abortError(signal, 'the close'))
      }
      if (signal?.aborted === true) abandon()
      signal?.addEventListener('abort', abandon, { once: true })
      await this.#queue.idle()
      for (const log of this.#logs.values()) await log.settled()
      signal?.removeEventListener('abort', abandon)
      // If the disk has crashed meanwhile, another storage may have opened it.
      if (!this.#crashed) this.#disk.user = undefined
    }
    this.#logs.clear()
    this.#status = 'closed'
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #assertOpen(): void {
    if (this.#status !== 'open') throw new QuorateError('CLOSED', `the storage is ${this.#status}`)
    if (this.#crashed) throw new QuorateError('CLOSED', 'the power of this storage was cut')
    if (this.#queue?.failure !== undefined) throw this.#queue.failure
  }
}

function assertAlgorithm(id: GroupId, found: GroupAlgorithm, expected: GroupAlgorithm): void {
  if (found.name === expected.name && found.format <= expected.format) return
  throw new QuorateError(
    'STORAGE_ALGORITHM_MISMATCH',
    `group "${id}" was written by ${found.name} in format ${found.format}, not by ${expected.name} in format ${expected.format}`,
    { details: { group: id, expected, found } },
  )
}
