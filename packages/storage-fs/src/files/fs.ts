// The file system as this storage needs it. All access to the disk uses this interface, so that a
// test can replace it by a file system with a crash model, or one that fails.
import { systemCode } from '@quorate/core'

/** Free and total bytes of a file system. */
export interface FsSpace {
  /** Bytes that this user may still write. */
  readonly freeBytes: number
  /** Bytes of the whole file system. */
  readonly totalBytes: number
}

/** Releases a lock. */
export type Unlock = () => void

/**
 * A synchronous file system.
 *
 * Methods throw errors with a system `code`, such as `EIO` or `ENOENT`.
 */
export interface Fs {
  /** Opens a file: `r` to read, `r+` to read and write, `wx+` to create one that must not exist. */
  open(path: string, flags: 'r' | 'r+' | 'wx+'): FsFile
  /** Renames a file or a directory, replacing a file. */
  rename(from: string, to: string): void
  /** Removes a file. */
  unlink(path: string): void
  /** Makes a directory; its parent must exist. */
  mkdir(path: string): void
  /** Returns the names of the entries in a directory. */
  readdir(path: string): readonly string[]
  /** Makes the names in a directory durable. */
  syncDir(path: string): void
  /** Returns the free and total space of the file system that contains `path`. */
  statfs(path: string): FsSpace
  /** Locks a file, or resolves with `undefined` if another process holds the lock. */
  lock(path: string): Promise<Unlock | undefined>
}

/** An open file. */
export interface FsFile {
  /** File descriptor for use by other threads of the process, or -1 if there is none. */
  readonly fd: number
  /** Writes buffers at a position. Returns how many bytes were written, which may be fewer. */
  writev(buffers: readonly Uint8Array[], position: number): number
  /** Reads up to the buffer's length at a position. Returns how many bytes were read; 0 at the end. */
  read(buffer: Uint8Array, position: number): number
  /** Makes the file's data durable, like `fdatasync`. */
  datasync(): void
  /** Makes the file's data and metadata durable, like `fsync`. */
  sync(): void
  /** Sets the size; bytes added are zero. */
  truncate(bytes: number): void
  /** The size in bytes. */
  size(): number
  /** Closes the file, which must not be used afterwards. */
  close(): void
}

/**
 * Whether an error means that there is no space: on the disk, in a quota, or within a size limit.
 */
export function isNoSpace(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT', 'EFBIG'].includes(systemCode(error))
}

/** Whether an error means that permission was denied for a file. */
export function isRefused(error: unknown): boolean {
  return ['EACCES', 'EPERM'].includes(systemCode(error))
}

/** Whether the process lacks file descriptors or memory, which says nothing about the disk. */
export function lacksResources(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM'].includes(systemCode(error))
}

/** Whether there was no memory for a buffer. Such an error has no code. */
export function isFailedAllocation(error: unknown): boolean {
  return error instanceof RangeError && error.message.includes('allocation failed')
}

const ZEROS = new Uint8Array(1024 * 1024)

/** Writes all of `bytes`, continuing after a short write. */
export function writeAll(file: FsFile, bytes: Uint8Array, position: number): void {
  let done = 0
  while (done < bytes.length) {
    const written = file.writev([bytes.subarray(done)], position + done)
    if (written === 0)
      throw Object.assign(new Error('EIO: a write made no progress'), { code: 'EIO' })
    done += written
  }
}

/** Fills a range with zeros, so that its blocks are allocated before they are needed. */
export function fillZero(file: FsFile, from: number, to: number): void {
  for (let at = from; at < to; at += ZEROS.length) {
    writeAll(file, ZEROS.subarray(0, Math.min(ZEROS.length, to - at)), at)
  }
}

/** Reads until the buffer is full or the file ends, and returns how many bytes there were. */
export function readFully(file: FsFile, buffer: Uint8Array, position: number): number {
  let done = 0
  while (done < buffer.length) {
    const got = file.read(buffer.subarray(done), position + done)
    if (got === 0) break
    done += got
  }
  return done
}

/** Closes a file whose content is durable or not needed. The descriptor is free also after an error. */
export function closeQuietly(file: FsFile | undefined): void {
  try {
    file?.close()
  } catch {
    // A network file system may report an earlier write's full disk again on close.
  }
}

/** The names in a directory, or `undefined` where there is no such directory. */
export function namesIn(fs: Fs, path: string): readonly string[] | undefined {
  try {
    return fs.readdir(path)
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined
    throw error
  }
}

/** Whether a directory certainly has no files. A failure to read it, such as `EMFILE`, is no evidence. */
export function isEmptyOrMissing(fs: Fs, path: string): boolean {
  try {
    return (namesIn(fs, path) ?? []).length === 0
  } catch {
    return false
  }
}
