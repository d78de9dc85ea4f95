// The file system of the machine, with its errors as typed ones.
import type { FileHandle } from 'node:fs/promises'
import { constants, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { QuorateError, systemCode } from '@quorate/core'
import type { Files, FileWriter } from './files.ts'

/** Throws the typed error for one of the system. */
export function fail(cause: NodeJS.ErrnoException): never {
  const isFull = ['ENOSPC', 'EDQUOT'].includes(systemCode(cause))
  const code = isFull ? 'NO_SPACE' : 'STORAGE_FAILED'
  throw new QuorateError(code, `the files of a log could not be used: ${cause.message}`, { cause })
}

async function withFile<T>(path: string, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, 'r')
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

async function syncDirectory(directory: string): Promise<void> {
  // Windows cannot open a directory.
  if (process.platform !== 'win32') await withFile(directory, (file) => file.sync())
}

async function openWriter(path: string, size: number): Promise<FileWriter> {
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600)
  await file.truncate(size).catch(async (error: unknown) => {
    await file.close()
    throw error
  })
  return {
    async write(bytes, position) {
      for (let at = 0; at < bytes.length;) {
        at += (await file.write(bytes, at, bytes.length - at, position + at).catch(fail))
          .bytesWritten
      }
    },
    sync: () => file.datasync().catch(fail),
    close: () => file.close().catch(fail),
  }
}

export const nodeFiles: Files = {
  open: (path, size) => openWriter(path, size).catch(fail),
  read: (path, position, length) =>
    withFile(path, async (file) => {
      const { buffer, bytesRead } = await file.read(new Uint8Array(length), 0, length, position)
      return buffer.subarray(0, bytesRead)
    }).catch(fail),
  size: (path) => stat(path).then(({ size }) => size, fail),
  rename: (from, to) => rename(from, to).catch(fail),
  remove: (path) => rm(path, { recursive: true, force: true }).catch(fail),
  list: (directory) => readdir(directory).catch(fail),
  async makeDirectory(directory) {
    await mkdir(directory, { recursive: true, mode: 0o700 }).catch(fail)
    await syncDirectory(dirname(directory)).catch(fail)
    for (let at = dirname(directory); at !== dirname(at); at = dirname(at)) {
      await syncDirectory(dirname(at)).catch((error: NodeJS.ErrnoException) => {
        // Such a directory belongs to another user or is read-only, so nothing in it is new.
        if (!['EACCES', 'EPERM', 'EROFS', 'EINVAL'].includes(error.code ?? '')) fail(error)
      })
    }
  },
  syncDirectory: (directory) => syncDirectory(directory).catch(fail),
}
