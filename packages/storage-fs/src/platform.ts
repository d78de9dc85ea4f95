// The entry point for other file systems: those of a simulator, or of a test with faults.
/**
 * File storage on a custom file system, for simulations and tests.
 *
 * This entry point uses no threads, real files or system clock.
 *
 * @packageDocumentation
 */
import type { Fs } from './files/fs.ts'
import type { FsStorage } from './fs-storage.ts'
import { createFsStorage } from './fs-storage.ts'
import type { FsStorageOptions } from './options.ts'
import type { Pace } from './pipe/paced-pipe.ts'
import { pacedPipe } from './pipe/paced-pipe.ts'

export type { Fs, FsFile, FsSpace, Unlock } from './files/fs.ts'
export type { Pace, PaceStep } from './pipe/paced-pipe.ts'

/** The platform of {@link fsStorageOn}. */
export interface FsStoragePlatform {
  /** The file system. */
  readonly fs: Fs
  /** Simulated latency of each operation. */
  readonly pace: Pace
  /** Returns 16 random bytes as the ID of a new storage. */
  readonly newStore: () => Uint8Array
}

/**
 * Creates a file storage on a custom file system, for simulations and fault injection.
 *
 * The storage behaves like `fsStorage`, but uses no writer thread.
 *
 * @param directory Absolute path of the data directory, created if it is missing.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 *
 * @example
 * ```ts
 * import { crashFs } from '@quorate/sim'
 * import { fsStorageOn } from '@quorate/storage-fs/platform'
 *
 * const platform = {
 *   fs: crashFs(), // a simulated file system
 *   pace: () => Promise.resolve(),
 *   newStore: () => crypto.getRandomValues(new Uint8Array(16)),
 * }
 * const storage = fsStorageOn(platform, '/data', { segmentBytes: 65_536 })
 * ```
 */
export function fsStorageOn(
  { fs, pace, newStore }: FsStoragePlatform,
  directory: string,
  options: FsStorageOptions = {},
): FsStorage {
  return createFsStorage(directory, options, {
    fs,
    pipe: (ringBytes) => pacedPipe(fs, ringBytes, pace),
    newStore,
  })
}
