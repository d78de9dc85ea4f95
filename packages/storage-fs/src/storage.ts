// The factory that a user calls: a directory on the system's file system, written by a thread
// of its own.
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { ClusterId, NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { RepairReport } from './repair/cut.ts'
import { repairStoreOn } from './repair/cut.ts'
import type { FsStorage } from './fs-storage.ts'
import { createFsStorage } from './fs-storage.ts'
import type { DumpedRecord, StoreReport } from './repair/inspect.ts'
import { dumpStoreOn, verifyStoreOn } from './repair/inspect.ts'
import { LOCK_FILE, LOG_DIRECTORY } from './format/layout.ts'
import { nodeFs } from './node-fs.ts'
import type { SalvageReport } from './repair/salvage.ts'
import { salvageStoreOn } from './repair/salvage.ts'
import { toolFailed } from './repair/tool-errors.ts'
import { noticeFile } from './notice-file.ts'
import type { FsStorageOptions } from './options.ts'
import { workerPipe } from './pipe/worker-pipe.ts'

/**
 * Creates a durable storage that keeps one host's logs and snapshots in a directory.
 *
 * All groups share one segmented, checksummed log. Pass the result as `storage` to `createHost`,
 * which opens and closes the storage.
 *
 * @param directory Data directory, created if it is missing. Only one process may use it at a time.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid, or the directory belongs to
 *   `sqliteStorage`.
 * @throws `NOT_SUPPORTED` if the runtime is Deno.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { fsStorage } from '@quorate/storage-fs'
 * import { webSockets } from '@quorate/transport-ws'
 *
 * const host = await createHost({
 *   id: 'a',
 *   storage: fsStorage('./data/a'),
 *   transport: webSockets({ listen: 0 }), // any free port
 * })
 * await host.close()
 * ```
 */
export function fsStorage(directory: string, options: FsStorageOptions = {}): FsStorage {
  if ('deno' in process.versions) {
    throw new QuorateError(
      'NOT_SUPPORTED',
      'fsStorage does not work in Deno, whose worker threads do not share file descriptors; use Node, sqliteStorage() or memoryStorage()',
    )
  }
  if (holdsSqlite(directory)) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `${resolve(directory)} holds the data of sqliteStorage: open it with that storage. To swap the storage, let one host at a time rejoin from an empty directory; a host without other replicas needs a backup and a restore`,
      { details: { mismatch: 'files' } },
    )
  }
  return createFsStorage(resolve(directory), options, {
    fs: nodeFs,
    pipe: workerPipe,
    newStore: () => new Uint8Array(randomBytes(16)),
    notices: noticeFile(directory),
    nextTurn: () => setImmediate(),
  })
}

function holdsSqlite(directory: string): boolean {
  return existsSync(join(directory, 'log.sqlite')) && !existsSync(join(directory, LOG_DIRECTORY))
}

/** Locking options of the offline tools, such as {@link verifyStore}. */
export interface LockOptions {
  /**
   * Whether to lock the directory during the operation; see {@link FsStorageOptions.lock}.
   *
   * Disable the lock only if no other process can use the directory.
   *
   * @defaultValue `true`
   */
  readonly lock?: boolean | undefined
}

/**
 * Checks all data of a stopped host for corruption, without changing the data.
 *
 * @throws `STORAGE_LOCKED` if the directory is in use.
 * @throws `INVALID_ARGUMENT` if the directory does not contain a file storage.
 * @throws `STORAGE_FAILED` if the files cannot be read.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { fsStorage, verifyStore } from '@quorate/storage-fs'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const storage = fsStorage('./data/demo')
 * const transport = memoryNetwork().transport()
 * await (await createHost({ id: 'a', storage, transport })).close()
 *
 * const { findings } = await verifyStore('./data/demo')
 * for (const { kind, message } of findings) console.log(kind, message)
 * ```
 */
export function verifyStore(directory: string, options: LockOptions = {}): Promise<StoreReport> {
  return withLock(directory, options, (path) => verifyStoreOn(nodeFs, path))
}

/**
 * Reads every valid log record of a stopped host, in log order.
 *
 * @param visit Called for each record. If it throws, the dump rejects with that error.
 * @throws `STORAGE_LOCKED` if the directory is in use.
 * @throws `INVALID_ARGUMENT` if the directory is missing or belongs to `sqliteStorage`.
 * @throws `STORAGE_CORRUPT` if a segment is missing or has no valid header.
 * @throws `STORAGE_FAILED` if the files cannot be read.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { dumpStore, fsStorage } from '@quorate/storage-fs'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const storage = fsStorage('./data/demo')
 * const transport = memoryNetwork().transport()
 * await (await createHost({ id: 'a', storage, transport })).close()
 *
 * await dumpStore('./data/demo', ({ position, type, index }) => {
 *   console.log(position, type, index)
 * })
 * ```
 */
export async function dumpStore(
  directory: string,
  visit: (record: DumpedRecord) => void,
  options: LockOptions = {},
): Promise<void> {
  const thrown: unknown[] = []
  const watched = (record: DumpedRecord): void => {
    try {
      visit(record)
    } catch (error) {
      thrown.push(error)
      throw error
    }
  }
  try {
    await withLock(directory, options, (path) => dumpStoreOn(nodeFs, path, watched))
  } catch (error) {
    // An error of the caller, such as EPIPE, is none of the store.
    throw thrown.length > 0 ? thrown[0] : error
  }
}

/**
 * Truncates the log of a stopped host, and keeps the original files under other names.
 *
 * **This is a last resort.** The host loses everything that it acknowledged after the position.
 * In groups that had three or more voters at that point, it then has no vote until a leader has
 * readmitted it.
 *
 * @param options `truncateAt` is a log position, such as that of a finding of {@link verifyStore}.
 * @throws `STORAGE_LOCKED` if the directory is in use.
 * @throws `INVALID_ARGUMENT` if there is no file storage, the log starts after the position, or
 *   truncation would leave gaps.
 * @throws `NO_SPACE` if the disk is full.
 * @throws `STORAGE_FAILED` if a file operation fails.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { fsStorage, repairStore, verifyStore } from '@quorate/storage-fs'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const storage = fsStorage('./data/demo')
 * const transport = memoryNetwork().transport()
 * await (await createHost({ id: 'a', storage, transport })).close()
 *
 * const { findings } = await verifyStore('./data/demo')
 * const truncateAt = findings.find(({ kind }) => kind === 'damage')?.position
 * // Loses acknowledged writes. Prefer rebuilding the host from its peers.
 * if (truncateAt !== undefined) await repairStore('./data/demo', { truncateAt })
 * ```
 */
export function repairStore(
  directory: string,
  options: LockOptions & { readonly truncateAt: number },
): Promise<RepairReport> {
  return withLock(directory, options, (path) => repairStoreOn(nodeFs, path, options.truncateAt))
}

/**
 * Rewrites the readable data of a corrupt storage, so that the storage can be opened again.
 *
 * The original log is kept, and lost entries are marked as faulty. Open the storage with
 * `onDamage: 'repair'`, so that the consensus algorithm fetches those entries from peers.
 *
 * **This is a last resort.** If {@link SalvagedGroup.uncertain} is set for a group of three or more
 * voters, the host has no vote in it until a leader has readmitted it.
 *
 * @param options `dryRun` only reports what would be kept and lost. `cluster` and `host` name the
 *   owner of the data, and are needed only if no segment header is readable.
 * @throws `STORAGE_LOCKED` if the directory is in use.
 * @throws `INVALID_ARGUMENT` if the directory does not contain a file storage.
 * @throws `STORAGE_CORRUPT` if too little data is readable.
 * @throws `NO_SPACE` if the disk is full.
 * @throws `STORAGE_FAILED` if a file operation fails.
 *
 * @example
 * ```ts
 * import { createHost } from '@quorate/runtime'
 * import { fsStorage, salvageStore } from '@quorate/storage-fs'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * const storage = fsStorage('./data/demo')
 * const transport = memoryNetwork().transport()
 * await (await createHost({ id: 'a', storage, transport })).close()
 *
 * const { groups } = await salvageStore('./data/demo', { dryRun: true })
 * for (const { id, faulty, uncertain } of groups) {
 *   console.log(id, faulty, uncertain)
 * }
 * ```
 */
export function salvageStore(
  directory: string,
  options: LockOptions & {
    readonly dryRun: boolean
    readonly cluster?: ClusterId | undefined
    readonly host?: NodeId | undefined
  },
): Promise<SalvageReport> {
  return withLock(directory, options, (path) => salvageStoreOn(nodeFs, path, options))
}

async function withLock<T>(
  directory: string,
  { lock = true }: LockOptions,
  body: (path: string) => T,
): Promise<T> {
  const path = resolve(directory)
  try {
    return await locked(path, lock, body)
  } catch (error) {
    throw toolFailed(path, error)
  }
}

async function locked<T>(path: string, lock: boolean, body: (path: string) => T): Promise<T> {
  if (!existsSync(path)) throw new QuorateError('INVALID_ARGUMENT', `${path} does not exist`)
  if (!statSync(path).isDirectory())
    throw new QuorateError('INVALID_ARGUMENT', `${path} is no directory`)
  if (holdsSqlite(path)) {
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `${path} holds a SQLite storage, and this tool reads only storage-fs. A SQLite host verifies its log at every start; if it is damaged, move its data away and start it with --rejoin`,
    )
  }
  // A directory that was never used by a storage is left unchanged.
  const isUsed = readdirSync(path).some((name) => name.startsWith(LOG_DIRECTORY))
  if (!lock || !isUsed) return body(path)
  const unlock = await nodeFs.lock(join(path, LOCK_FILE))
  if (unlock === undefined) {
    throw new QuorateError('STORAGE_LOCKED', `another process uses ${path}; stop it first`)
  }
  try {
    return body(path)
  } finally {
    unlock()
  }
}
