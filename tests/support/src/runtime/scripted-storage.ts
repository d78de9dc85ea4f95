// A storage whose writes end when a test says so, and however it says.
import type {
  DurableState,
  Entry,
  HostStorage,
  LogStorage,
  SnapshotMeta,
  SnapshotWriter,
  WriteBatch,
} from '../../../../packages/core/src/index.ts'
import { crc32c, QuorateError, snapshotId } from '../../../../packages/core/src/index.ts'

/** A write in flight. */
export interface PendingWrite {
  /** What is written. */
  readonly batch: WriteBatch
  /** Completes the write. */
  resolve(): void
  /** Fails the write. */
  reject(error: Error): void
}

/** A storage under a test's control. */
export interface ScriptedStorage extends HostStorage {
  /** Writes in flight, of all groups, in order. */
  readonly writes: PendingWrite[]
  /** Every batch written so far, again where it was written again. */
  readonly written: WriteBatch[]
  /** Snapshots by id. */
  readonly snapshots: Map<string, { readonly meta: SnapshotMeta; readonly bytes: Uint8Array }>
  /** Unfinished snapshots by id. */
  readonly partial: Map<string, Uint8Array>
  /** Entries that can be read back. */
  entries: Entry[]
  /** What `load` returns. */
  recovered: DurableState
  /** Whether writes end by themselves at once. */
  auto: boolean
  /** See {@link HostStorage.spaceLow}. */
  spaceLow: boolean
}

export function scriptedStorage(): ScriptedStorage {
  const storage: ScriptedStorage = {
    supports: { durable: true, snapshotResume: true, faultyRanges: false },
    status: 'open',
    writes: [],
    written: [],
    snapshots: new Map(),
    partial: new Map(),
    entries: [],
    auto: true,
    spaceLow: false,
    recovered: {
      hardState: undefined,
      snapshot: undefined,
      firstIndex: 1,
      lastIndex: 0,
      epochs: [],
      tail: [],
      membershipEntries: [],
      faulty: [],
    },
    open: async () => {},
    groups: () => [],
    group: (id) => log(storage, id),
    drop: async () => {},
    close: async () => {},
    [Symbol.asyncDispose]: async () => {},
  }
  return storage
}

function log(storage: ScriptedStorage, id: string): LogStorage {
  return {
    id,
    load: async () => storage.recovered,
    write(batch) {
      storage.written.push(batch)
      if (storage.auto) return Promise.resolve()
      return new Promise((resolve, reject) => {
        const end =
          <T extends unknown[]>(how: (...args: T) => void) =>
          (...args: T): void => {
            storage.writes.splice(storage.writes.indexOf(pending), 1)
            how(...args)
          }
        const pending: PendingWrite = { batch, resolve: end(resolve), reject: end(reject) }
        storage.writes.push(pending)
      })
    },
    read: async ({ first, last }) => {
      const found = storage.entries.filter((entry) => entry.index >= first && entry.index <= last)
      if (found[0]?.index !== first) throw new QuorateError('COMPACTED', 'not there')
      return found
    },
    async snapshotWriter(target) {
      return writer(storage, target)
    },
    async *readSnapshot(snapshot, { offset = 0 } = {}) {
      const found = storage.snapshots.get(snapshot)
      if (found === undefined)
        throw new QuorateError('SNAPSHOT_UNAVAILABLE', `no snapshot ${snapshot}`)
      for (let at = offset; at < found.bytes.length; at += 3) yield found.bytes.slice(at, at + 3)
    },
    close: async () => {},
  }
}

function writer(
  storage: ScriptedStorage,
  target: Parameters<LogStorage['snapshotWriter']>[0],
): SnapshotWriter {
  let bytes: Uint8Array =
    (target.id === undefined ? undefined : storage.partial.get(target.id)) ?? new Uint8Array(0)
  return {
    get offset() {
      return bytes.length
    },
    async write(chunk) {
      bytes = Uint8Array.of(...bytes, ...chunk)
    },
    async finish() {
      const checksum = crc32c(bytes)
      if (target.checksum !== undefined && target.checksum !== checksum) {
        throw new QuorateError('STORAGE_CORRUPT', 'not the announced bytes')
      }
      const { index, epoch, membership } = target
      const meta: SnapshotMeta = {
        index,
        epoch,
        membership,
        checksum,
        sizeBytes: bytes.length,
        id: target.id ?? snapshotId(index, epoch, bytes.length, checksum),
      }
      storage.snapshots.set(meta.id, { meta, bytes })
      return meta
    },
    async close({ keep = false } = {}) {
      if (target.id === undefined) return
      if (keep) storage.partial.set(target.id, bytes)
      else storage.partial.delete(target.id)
    },
  }
}
