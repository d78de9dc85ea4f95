// The `HostStorage` on a backend: its lifecycle, its groups and its free space.
import type {
  AbortOptions,
  GroupAlgorithm,
  GroupId,
  HostStorage,
  Lifecycle,
  LogStorage,
  Metrics,
  StorageContext,
  StorageIdentity,
  StorageSpace,
  StorageSupports,
  StoredGroup,
} from '@quorate/core'
import {
  QuorateError,
  abortError,
  assert,
  checkId,
  compareIds,
  noMetrics,
  offAbort,
  onAbort,
} from '@quorate/core'
import { checkInteger, closeAll, rejectUnknownOptions } from '@quorate/core/internal'
import type { LogBackend, SnapshotStore } from './backend.ts'
import { Committer } from './committer.ts'
import { throwTyped } from './errors.ts'
import type { LogContext } from './group-log.ts'
import { GroupLog } from './group-log.ts'
import { HostSnapshots } from './host-snapshots.ts'
import { recover } from './recover.ts'

const LOW_WATER_BYTES = 64 * 1_048_576
const METHODS = {
  log: ['open', 'readStates', 'read', 'transaction', 'append', 'truncate', 'writeState', 'close'],
  snapshots: ['open', 'create', 'read', 'remove', 'close'],
} as const

/** Options of {@link backendStorage}. */
export interface BackendStorageOptions {
  /** The database of this host, not yet opened. */
  readonly log: LogBackend
  /** The snapshots of this host, such as `snapshotFiles(directory)`. */
  readonly snapshots: SnapshotStore
  /**
   * Free disk space below which the host refuses new data, in bytes.
   *
   * Requires {@link LogBackend.freeBytes}.
   *
   * @defaultValue `67_108_864` (64 MiB)
   */
  readonly lowWaterBytes?: number | undefined
}

/**
 * Builds a complete storage from a log backend and a snapshot store.
 *
 * It commits the writes of all groups together, checksums every record, stops after a failed
 * commit, and refuses the data of another host, cluster or algorithm.
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid, or `log` or `snapshots` lacks a
 *   method. The message names the missing methods.
 *
 * @example
 * ```ts
 * import { backendStorage, type LogBackend } from '@quorate/storage-adapter'
 * import { snapshotFiles } from '@quorate/storage-adapter/files'
 *
 * declare const log: LogBackend // your database
 *
 * const storage = backendStorage({
 *   log,
 *   snapshots: snapshotFiles('./data/snapshots'),
 * })
 * ```
 */
export function backendStorage(options: BackendStorageOptions): HostStorage {
  rejectUnknownOptions(options, ['log', 'snapshots', 'lowWaterBytes'], 'backendStorage')
  for (const part of ['log', 'snapshots'] as const) {
    const missing = METHODS[part].filter(
      (name) => typeof Reflect.get(Object(options[part]), name) !== 'function',
    )
    if (missing.length > 0)
      throw new QuorateError(
        'INVALID_OPTIONS',
        `backendStorage: ${part} must be an object that implements ${missing.join(', ')}`,
      )
  }
  return new BackendStorage(options)
}

class BackendStorage implements HostStorage {
  readonly supports: StorageSupports = { durable: true, snapshotResume: false, faultyRanges: false }
  readonly space: StorageSpace | undefined
  status: Lifecycle = 'opening'
  spaceLow = false
  readonly #backend: LogBackend
  readonly #snapshots: SnapshotStore
  #metrics: Metrics = noMetrics
  #reservedBytes = 0
  #identity: StorageIdentity | undefined
  #logs: LogContext | undefined
  #opening: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor({ log, snapshots, lowWaterBytes = LOW_WATER_BYTES }: BackendStorageOptions) {
    checkInteger('lowWaterBytes', lowWaterBytes, 0)
    this.#backend = log
    this.#snapshots = snapshots
    if (log.freeBytes === undefined) return
    this.space = {
      lowWaterBytes,
      reserve: (bytes) => void (this.#reservedBytes = bytes),
      measure: () => this.#measure(lowWaterBytes + this.#reservedBytes),
      reclaim: async () => {
        // The next write reports a failure.
        if (this.status === 'open') await this.#logs?.committer.reclaim().catch(() => undefined)
      },
    }
  }

  async open(context: StorageContext): Promise<void> {
    this.#expect('opening')
    assert(this.#opening === undefined, 'a storage must be opened only once')
    await (this.#opening = this.#open(context))
  }

  async #open(context: StorageContext): Promise<void> {
    try {
      await this.#backend.open(context)
      const { host, stored } = await recover(this.#backend, this.#snapshots, context)
      this.#expect('opening')
      this.#identity = { store: host.store, epoch: host.epoch }
      this.#metrics = context.metrics
      this.#logs = {
        committer: new Committer(this.#backend, host, context),
        snapshots: new HostSnapshots(this.#snapshots, host, context.logger),
        stored,
        inUse: new Set(),
        assertOpen: () => this.#openLogs().committer.assertHealthy(),
      }
    } catch (error) {
      await Promise.allSettled([this.#release()])
      throwTyped(error)
    }
    this.status = 'open'
    this.space?.measure()
  }

  identity(): StorageIdentity | undefined {
    return this.#identity
  }

  groups(): readonly StoredGroup[] {
    return [...this.#openLogs().stored.values()]
      .map(({ id, state }) => ({ id, algorithm: state.algorithm }))
      .sort((a, b) => compareIds(a.id, b.id))
  }

  group(id: GroupId, { name, format }: GroupAlgorithm): LogStorage {
    const logs = this.#checkUnused(id)
    const expected = { name, format }
    const found = logs.stored.get(id)?.state.algorithm ?? expected
    if (found.name !== name || found.format > format) {
      throw new QuorateError(
        'STORAGE_ALGORITHM_MISMATCH',
        `group "${id}" was written by ${found.name} in format ${found.format}, not by ${name} in format ${format}`,
        { details: { group: id, expected, found } },
      )
    }
    logs.inUse.add(id)
    return new GroupLog(logs, id, expected)
  }

  async drop(id: GroupId): Promise<void> {
    const { committer, snapshots, stored, inUse } = this.#checkUnused(id)
    const log = stored.get(id)
    if (log === undefined) return
    inUse.add(id)
    try {
      await new Promise<void>((resolve, reject) => {
        committer.schedule(() => ({
          batches: 1,
          groupsAdded: -1,
          write: (backend) => log.erase(backend),
          resolve,
          reject,
        }))
      })
      stored.delete(id)
      if (log.state.snapshot !== undefined) snapshots.remove(log.state.snapshot.name)
      await snapshots.idle()
    } finally {
      inUse.delete(id)
    }
  }

  close({ signal }: AbortOptions = {}): Promise<void> {
    return (this.#closing ??= this.#close(signal))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    if (this.status === 'closed') return
    this.status = 'closing'
    if (this.#logs === undefined) {
      // An open that is in flight fails and releases the backend.
      await Promise.allSettled([this.#opening])
      this.status = 'closed'
      return
    }
    await drain(this.#logs, signal)
    await this.#release().catch(throwTyped)
  }

  async #release(): Promise<void> {
    try {
      await closeAll([{ close: async () => this.#backend.close() }, this.#snapshots])
    } finally {
      this.status = 'closed'
    }
  }

  #measure(neededBytes: number): number {
    let freeBytes: number | undefined
    try {
      if (this.status === 'open') freeBytes = this.#backend.freeBytes?.()
    } catch {
      // The free space is unknown.
    }
    this.spaceLow = freeBytes !== undefined && freeBytes < neededBytes
    if (freeBytes === undefined) return Infinity
    const metrics = this.#metrics
    metrics.gauge('quorate_storage_free_bytes', 'Free bytes of the file system').set(freeBytes)
    metrics
      .gauge(
        'quorate_storage_low_water_bytes',
        'Free bytes below which writes that add data are refused',
      )
      .set(neededBytes)
    return freeBytes
  }

  #checkUnused(id: GroupId): LogContext {
    const logs = this.#openLogs()
    logs.committer.assertHealthy()
    checkId(id, 'a group id')
    if (logs.inUse.has(id)) throw new QuorateError('INVALID_ARGUMENT', `group "${id}" is in use`)
    return logs
  }

  #openLogs(): LogContext {
    this.#expect('open')
    assert(this.#logs !== undefined, 'an open storage has been recovered')
    return this.#logs
  }

  #expect(status: Lifecycle): void {
    if (this.status !== status) throw new QuorateError('CLOSED', `the storage is ${this.status}`)
  }
}

/** Waits for pending writes and removals. An abort ends the wait, and fails the writes. */
async function drain(
  { committer, snapshots }: LogContext,
  signal = new AbortController().signal,
): Promise<void> {
  await new Promise<void>((resolve) => {
    const finish = (): void => {
      offAbort(signal, finish)
      if (signal.aborted) committer.failure ??= abortError(signal, 'the close')
      resolve()
    }
    if (signal.aborted) return finish()
    onAbort(signal, finish)
    committer
      .idle()
      .then(() => snapshots.idle())
      .then(finish, finish)
  })
  snapshots.close()
}
