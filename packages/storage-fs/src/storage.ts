// The factory that a user calls: a directory on the system's file system, written by a thread
// of its own.
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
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
import type { FsStorageOptions } from './options.ts'
import { workerPipe } from './pipe/worker-pipe.ts'

/**
 * Storage of one host in a directory, which is made where it is missing.
 *
 * @param directory - used by one process at a time
 * @throws QuorateError `NOT_SUPPORTED` in Deno, `INVALID_OPTIONS` for a directory of `sqliteStorage`
 */
export function fsStorage(directory: string, options: FsStorageOptions = {}): FsStorage {
  if ('deno' in process.versions) {
    throw new QuorateError(
      'NOT_SUPPORTED',
      'storage on disk does not work in Deno, whose worker threads do not share file descriptors; use Node or memoryStorage()',
    )
  }
  if (holdsSqlite(directory)) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `${resolve(directory)} holds the data of sqliteStorage: open it with that storage, run "quorate backup", and restore into an empty directory`,
    )
  }
  return createFsStorage(resolve(directory), options, {
    fs: nodeFs,
    pipe: workerPipe,
    newStore: () => new Uint8Array(randomBytes(16)),
  })
}

function holdsSqlite(directory: string): boolean {
  return existsSync(join(directory, 'log.sqlite')) && !existsSync(join(directory, LOG_DIRECTORY))
}

/** How the functions for unused stores exclude other processes. */
export interface LockOptions {
  /**
   * Whether the directory is locked meanwhile, as by {@link FsStorageOptions.lock}. `false` only where no
   * process can use it. Default `true`.
   */
  readonly lock?: boolean | undefined
}

/**
 * Checks every byte of a store, and changes nothing.
 *
 * @throws QuorateError `STORAGE_LOCKED` where a process uses it, `INVALID_ARGUMENT` where there is none,
 * `STORAGE_FAILED` where the system cannot read it
 */
export function verifyStore(directory: string, options: LockOptions = {}): Promise<StoreReport> {
  return withLock(directory, options, (path) => verifyStoreOn(nodeFs, path))
}

/**
 * Reports every valid record of a store, in the order of the log.
 *
 * @throws QuorateError `STORAGE_LOCKED` where a process uses it, `STORAGE_CORRUPT` where a segment
 * is missing or has no valid header, `STORAGE_FAILED` where the system cannot read it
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
 * Cuts the log of a store at a position, after renaming the files as they are. A last resort: what
 * this host had acknowledged after that position is lost to it.
 *
 * @throws QuorateError `STORAGE_LOCKED` where a process uses it, `INVALID_ARGUMENT` where the log
 * starts after the position or would be left with gaps, `NO_SPACE` or `STORAGE_FAILED` where the system refuses
 */
export function repairStore(
  directory: string,
  options: LockOptions & { readonly truncateAt: number },
): Promise<RepairReport> {
  return withLock(directory, options, (path) => repairStoreOn(nodeFs, path, options.truncateAt))
}

/**
 * Repairs a damaged store so that it opens. All valid data is rewritten; lost entries are reported
 * as faulty from then on, so open the storage with `onDamage: 'repair'`, and the algorithm fetches
 * them from other hosts. The old log is kept. This is a last resort, like a truncation: if {@link
 * SalvagedGroup.uncertain} is set and there are other hosts, rebuild this one from them instead.
 *
 * @param options - `dryRun`: only report what would be kept and lost; `cluster`, `host`: the owner
 * of the data, needed only if no segment header can be read
 * @throws QuorateError `STORAGE_LOCKED` where a process uses it, `INVALID_ARGUMENT` where there is
 * none, `STORAGE_CORRUPT` where not enough is left, `NO_SPACE` or `STORAGE_FAILED` where the system
 * refuses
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
