// The file system calls that blocks need, so that tests can replace them by a model of power loss.
import { mkdir, open, readdir, rename, rm, statfs, writeFile } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { volumeSpace } from '@quorate/core/internal'

/** The content of a file. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** Asynchronous file access. Errors have a system `code` such as `ENOENT`. */
export interface Files {
  /** Fewer than `length` bytes only at the end of the file. */
  read(path: string, offset: number, length: number): Promise<Uint8Array>
  /** Creates or overwrites a file, and syncs its content. */
  write(path: string, chunks: Chunks): Promise<void>
  rename(from: string, to: string): Promise<void>
  /** Succeeds if there is no such file. */
  remove(path: string): Promise<void>
  mkdir(path: string): Promise<void>
  list(path: string): Promise<readonly string[]>
  syncDirectory(path: string): Promise<void>
  freeBytes(path: string): Promise<number>
}

/** Whether an error has one of these system codes. */
export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(String(error.code))
}

/** The result of a call; `undefined` if it fails with one of these codes. */
export function except<T>(call: Promise<T>, ...codes: readonly string[]): Promise<T | undefined> {
  return call.catch((error: unknown) => {
    if (hasCode(error, ...codes)) return undefined
    throw error
  })
}

async function withFile<T>(
  path: string,
  flags: string,
  use: (file: FileHandle) => Promise<T>,
): Promise<T> {
  const file = await open(path, flags, 0o600)
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

/** The file system of the machine. */
export const nodeFiles: Files = {
  read: (path, offset, length) =>
    withFile(path, 'r', async (file) => {
      const bytes = new Uint8Array(length)
      let filled = 0
      while (filled < length) {
        const { bytesRead } = await file.read(bytes, filled, length - filled, offset + filled)
        if (bytesRead === 0) return bytes.slice(0, filled)
        filled += bytesRead
      }
      return bytes
    }),
  write: (path, chunks) =>
    withFile(path, 'w', async (file) => {
      await writeFile(file, chunks)
      await file.sync()
    }),
  rename,
  remove: (path) => rm(path, { force: true }),
  mkdir: (path) => mkdir(path, { mode: 0o700 }),
  list: (path) => readdir(path),
  async syncDirectory(path) {
    // Windows cannot sync a directory.
    if (process.platform !== 'win32') await withFile(path, 'r', (file) => file.sync())
  },
  async freeBytes(path) {
    return volumeSpace(path, await statfs(path)).freeBytes
  },
}
