// A file system in memory that tracks what would survive the loss of power. Fault model: sectors of
// 512 bytes are written completely or not at all; unsynced sectors, sizes and names survive in any
// combination; a failed sync leaves pages that can be read but are not on the disk.
import type { Random } from '@quorate/core'
import type { InodeEffect, NameChange } from './inode.ts'
import { Inode, SECTOR, applyNames, settleFile, treeAfter } from './inode.ts'
import type { RotMode } from './rot.ts'
import { rotSector } from './rot.ts'
import { signatureOf } from './signature.ts'
import type { Place } from './windows-rules.ts'
import { OpenFiles } from './windows-rules.ts'

const TOTAL_BYTES = 1e12

/** A file system call, as passed to {@link CrashFs.hook}. */
export interface FsCall {
  /** The operation of the file system. */
  readonly name:
    | 'open'
    | 'writev'
    | 'read'
    | 'datasync'
    | 'sync'
    | 'truncate'
    | 'rename'
    | 'unlink'
    | 'mkdir'
    | 'syncDir'
    | 'readdir'
    | 'statfs'
    | 'size'
    | 'lock'
    | 'close'
  /** Path of the file or directory. */
  readonly path: string
}

/** An unsynced change to a {@link CrashFs}, which may or may not survive a crash. */
export type FsEffect =
  | {
      /** One sector was written. */
      readonly kind: 'data'
      /** The file, as a key to compare. */
      readonly inode: object
      /** The number of the sector that was written. */
      readonly sector: number
      /** Whether the written bytes equal the durable ones, or are zeros past their end. */
      readonly isVoid: boolean
    }
  | {
      /** A file's size, or names in a directory, changed. */
      readonly kind: 'size' | 'names'
      /** The file or directory, as a key to compare. */
      readonly inode: object
    }

/** An open file of a {@link CrashFs}. */
export interface CrashFile {
  /** Always -1: no other thread can use it. */
  readonly fd: number
  /**
   * Writes buffers at a position.
   *
   * Returns how many bytes were written: fewer if the disk fills.
   */
  writev(buffers: readonly Uint8Array[], position: number): number
  /**
   * Reads up to the buffer's length at a position.
   *
   * Returns how many bytes were read; 0 at the end.
   */
  read(buffer: Uint8Array, position: number): number
  /** Makes the file's data durable. */
  datasync(): void
  /** Makes the file's data and metadata durable. */
  sync(): void
  /** Sets the size; bytes added are zero. */
  truncate(bytes: number): void
  /** Returns the size in bytes. */
  size(): number
  /** Closes the file; calls after it are errors. */
  close(): void
}

/** Disk space of a {@link CrashFs}. */
export interface CrashFsSpace {
  /** Bytes that may still be written. */
  readonly freeBytes: number
  /** Capacity in bytes. */
  readonly totalBytes: number
}

/**
 * A file system in memory with a crash model.
 *
 * Calls throw errors with a `code` such as `ENOENT`.
 */
export interface CrashFs {
  /**
   * Fault injection callback, run before each call.
   *
   * If the hook throws, the call throws that error. A returned number shortens a write.
   */
  hook: ((call: FsCall) => number | void) | undefined
  /** Bytes that may still be written. */
  freeBytes: number
  /** Whether effects are recorded, which is necessary to simulate crashes. */
  tracks: boolean
  /**
   * Whether calls that Windows refuses fail with `EPERM`.
   *
   * These are: renaming a directory that contains an open file, replacing an open file or any
   * directory, and reusing the name of a deleted file that is still open.
   *
   * @defaultValue `false`
   */
  windowsRules?: boolean | undefined
  /** The number of the current process, which only grows; each sector records its writer. */
  process: number
  /** Number of open files, for detecting leaks. */
  readonly openFiles: number
  /** Unsynced changes, in order. */
  readonly effects: readonly FsEffect[]
  /**
   * Returns the files after a crash that only these effects survived.
   *
   * If a size survived without its data, the content is garbage.
   */
  afterCrash(survived: readonly FsEffect[], garbage?: Random): CrashFs
  /** Simulates power loss, keeping a random subset of the unsynced changes. */
  losePower(random: Random): void
  /**
   * Damages one sector that is durable, holds more than zeros, and has been written by no process
   * from number `since` on.
   *
   * Returns the path of its file; `undefined` if nothing was damaged.
   */
  rot(how: RotMode, since: number, random: Random): string | undefined
  /** Deletes everything. */
  wipe(): void
  /** Releases locks and open files, as the end of a process does. */
  endProcess(): void
  /** Returns a fingerprint of all names and contents, subject to 32-bit hash collisions. */
  signature(): string
  /** Opens a file: `r` to read, `r+` to read and write, `wx+` to create one that must not exist. */
  open(path: string, flags: 'r' | 'r+' | 'wx+'): CrashFile
  /** Renames a file within its directory, replacing another. */
  rename(from: string, to: string): void
  /** Removes a file. */
  unlink(path: string): void
  /** Creates a directory; its parent must exist. */
  mkdir(path: string): void
  /** Returns the names in a directory. */
  readdir(path: string): readonly string[]
  /** Makes the names in a directory durable. */
  syncDir(path: string): void
  /** Returns the free and total disk space. */
  statfs(path: string): CrashFsSpace
  /** Takes the lock of a file, or returns `undefined` if it is taken. */
  lock(path: string): Promise<(() => void) | undefined>
}

/**
 * Creates an empty in-memory file system that simulates crashes and disk faults.
 *
 * @example
 * ```ts
 * import { createRandom } from '@quorate/core'
 * import { crashFs } from '@quorate/sim'
 *
 * const fs = crashFs()
 * fs.tracks = true
 * fs.open('/log', 'wx+').writev([Uint8Array.of(1, 2, 3)], 0)
 * fs.losePower(createRandom(1))
 * console.log(fs.readdir('/')) // the unsynced file may be missing
 * ```
 */
export function crashFs(): CrashFs {
  return new MemoryFs()
}

class MemoryFs implements CrashFs {
  hook: ((call: FsCall) => number | void) | undefined
  freeBytes = TOTAL_BYTES
  tracks = true
  windowsRules: boolean | undefined = false
  process = 0
  openFiles = 0
  #root = new Inode(true)
  #effects: InodeEffect[] = []
  #locked = new Set<string>()
  #open = new OpenFiles()

  get effects(): readonly InodeEffect[] {
    return this.#effects
  }

  afterCrash(survived: readonly FsEffect[], garbage?: Random): MemoryFs {
    const fs = new MemoryFs()
    fs.#root = treeAfter(this.#root, survived as readonly InodeEffect[], garbage)
    fs.windowsRules = this.windowsRules
    return fs
  }

  losePower(random: Random): void {
    const all = this.#effects
    const how = random.below(4)
    const share = random.fraction()
    const survived =
      how === 0
        ? []
        : how === 1
          ? all.slice(0, random.below(all.length + 1))
          : all.filter(() => random.fraction() < share)
    this.#root = treeAfter(this.#root, survived, how === 3 ? random : undefined)
    this.#effects = []
    this.endProcess()
  }

  rot(how: RotMode, since: number, random: Random): string | undefined {
    return rotSector(this.#root, how, since, random)
  }

  wipe(): void {
    this.#root = new Inode(true)
    this.#effects = []
    this.endProcess()
  }

  endProcess(): void {
    this.#locked = new Set()
    this.#open = new OpenFiles()
    this.openFiles = 0
  }

  signature(): string {
    return signatureOf(this.#root)
  }

  open(path: string, flags: 'r' | 'r+' | 'wx+'): CrashFile {
    this.hook?.({ name: 'open', path })
    let inode = this.#find(path)
    if (flags === 'wx+') {
      if (inode !== undefined) throw failure('EEXIST', path)
      const { directory, name } = this.#newPlace(path)
      inode = new Inode(false)
      this.#names(directory, [{ name, target: inode }])
    }
    if (inode === undefined || inode.isDirectory) throw failure('ENOENT', path)
    this.openFiles++
    this.#open.opened(inode)
    return new MemoryFile(this, inode, path, this.#open)
  }

  rename(from: string, to: string): void {
    this.hook?.({ name: 'rename', path: from })
    const source = this.#parent(from)
    const target = this.#parent(to)
    const inode = source.directory.entries.get(source.name)
    if (inode === undefined) throw failure('ENOENT', from)
    if (source.directory !== target.directory) throw new Error('renames stay within a directory')
    if (this.windowsRules && this.#open.refusesRename(inode, target)) throw failure('EPERM', from)
    this.#names(source.directory, [
      { name: source.name, target: undefined },
      { name: target.name, target: inode },
    ])
  }

  unlink(path: string): void {
    this.hook?.({ name: 'unlink', path })
    const { directory, name } = this.#parent(path)
    const inode = directory.entries.get(name)
    if (inode === undefined) throw failure('ENOENT', path)
    this.freeBytes += inode.size
    this.#open.unlinked(inode, { directory, name })
    this.#names(directory, [{ name, target: undefined }])
  }

  mkdir(path: string): void {
    this.hook?.({ name: 'mkdir', path })
    const { directory, name } = this.#newPlace(path)
    if (directory.entries.has(name)) throw failure('EEXIST', path)
    this.#names(directory, [{ name, target: new Inode(true) }])
  }

  readdir(path: string): readonly string[] {
    this.hook?.({ name: 'readdir', path })
    const inode = this.#find(path)
    if (inode?.isDirectory !== true) throw failure('ENOENT', path)
    return [...inode.entries.keys()]
  }

  syncDir(path: string): void {
    const inode = this.#find(path)
    if (inode?.isDirectory !== true) throw failure('ENOENT', path)
    this.hook?.({ name: 'syncDir', path })
    this.#settle(inode)
  }

  statfs(path: string): CrashFsSpace {
    this.hook?.({ name: 'statfs', path })
    return { freeBytes: this.freeBytes, totalBytes: TOTAL_BYTES }
  }

  async lock(path: string): Promise<(() => void) | undefined> {
    this.hook?.({ name: 'lock', path })
    if (this.#locked.has(path)) return undefined
    this.#locked.add(path)
    return () => void this.#locked.delete(path)
  }

  /** For files: how many bytes can be written at a position before the disk is full. */
  roomFor(inode: Inode, position: number, bytes: number): number {
    return Math.max(0, Math.min(bytes, inode.size + this.freeBytes - position))
  }

  /** For files: writes into an inode. */
  write(inode: Inode, bytes: Uint8Array, position: number): void {
    const end = position + bytes.length
    this.resize(inode, Math.max(inode.size, end))
    inode.bytes.set(bytes, position)
    if (!this.tracks) return
    const first = Math.floor(position / SECTOR)
    const until = Math.min(Math.ceil(end / SECTOR) * SECTOR, inode.size)
    const sectors = inode.bytes.slice(first * SECTOR, until)
    for (let sector = first; sector * SECTOR < end; sector++) {
      inode.writers.set(sector, this.process)
      const copy = sectors.subarray((sector - first) * SECTOR, (sector - first + 1) * SECTOR)
      const before = inode.durable.subarray(sector * SECTOR, inode.durableSize)
      let same = 0
      while (same < copy.length && copy[same] === (same < before.length ? before[same] : 0)) same++
      const isVoid = same === copy.length
      this.#effects.push({ kind: 'data', inode, sector, bytes: copy, isVoid })
    }
  }

  /** For files: sets a size. */
  resize(inode: Inode, size: number): void {
    if (inode.bytes === inode.durable || inode.bytes.length < size) {
      const room = size > inode.bytes.length ? Math.max(size, inode.size * 2) : inode.bytes.length
      const larger = new Uint8Array(room)
      larger.set(inode.bytes.subarray(0, inode.size))
      inode.bytes = larger
    }
    if (size === inode.size) return
    if (size < inode.size) inode.bytes.fill(0, size, inode.size)
    this.freeBytes -= size - inode.size
    inode.size = size
    if (this.tracks) this.#effects.push({ kind: 'size', inode, size })
  }

  /** For files: a sync, which may fail and then leaves what it should have written as if it were clean. */
  syncFile(inode: Inode, call: FsCall): void {
    try {
      this.hook?.(call)
    } catch (error) {
      this.#forget((effect) => effect.inode === inode && effect.kind === 'data')
      throw error
    }
    this.#settle(inode)
  }

  /** For files: one was closed. */
  closed(): void {
    this.openFiles--
  }

  #find(path: string): Inode | undefined {
    let at: Inode | undefined = this.#root
    for (const part of path.split('/')) {
      if (part !== '') at = at?.entries.get(part)
    }
    return at
  }

  #newPlace(path: string): Place {
    const place = this.#parent(path)
    if (this.windowsRules && this.#open.refusesName(place)) throw failure('EPERM', path)
    return place
  }

  #parent(path: string): Place {
    const cut = path.lastIndexOf('/')
    const directory = this.#find(path.slice(0, cut))
    if (directory?.isDirectory !== true) throw failure('ENOENT', path)
    return { directory, name: path.slice(cut + 1) }
  }

  #names(directory: Inode, changes: readonly NameChange[]): void {
    applyNames(directory.entries, changes)
    if (this.tracks) this.#effects.push({ kind: 'names', inode: directory, changes })
  }

  /** Makes an inode's effects durable. */
  #settle(inode: Inode): void {
    const mine = this.#effects.filter((effect) => effect.inode === inode)
    if (mine.length === 0) return
    if (inode.isDirectory) inode.durableEntries = new Map(inode.entries)
    else settleFile(inode, mine)
    this.#forget((effect) => effect.inode === inode)
  }

  #forget(which: (effect: InodeEffect) => boolean): void {
    this.#effects = this.#effects.filter((effect) => !which(effect))
  }
}

class MemoryFile implements CrashFile {
  readonly fd = -1
  readonly #fs: MemoryFs
  readonly #inode: Inode
  readonly #path: string
  /** The open files of the process that opened this one. */
  readonly #ofProcess: OpenFiles
  #open = true

  constructor(fs: MemoryFs, inode: Inode, path: string, ofProcess: OpenFiles) {
    this.#ofProcess = ofProcess
    this.#fs = fs
    this.#inode = inode
    this.#path = path
  }

  writev(buffers: readonly Uint8Array[], position: number): number {
    const short = this.#fs.hook?.({ name: 'writev', path: this.#path })
    const wanted = buffers.reduce((sum, { length }) => sum + length, 0)
    const room = this.#fs.roomFor(this.#inode, position, wanted)
    // The system reports this only if not a single byte fits.
    if (room === 0 && wanted > 0) throw failure('ENOSPC', this.#path)
    const most = typeof short === 'number' ? Math.min(short, room) : room
    let written = 0
    for (const buffer of buffers) {
      const part = buffer.subarray(0, most - written)
      if (part.length > 0) this.#fs.write(this.#inode, part, position + written)
      written += part.length
      if (part.length < buffer.length) break
    }
    return written
  }

  read(buffer: Uint8Array, position: number): number {
    this.#fs.hook?.({ name: 'read', path: this.#path })
    const { bytes, size } = this.#inode
    const part = bytes.subarray(Math.min(position, size), Math.min(position + buffer.length, size))
    buffer.set(part)
    return part.length
  }

  datasync(): void {
    this.#fs.syncFile(this.#inode, { name: 'datasync', path: this.#path })
  }

  sync(): void {
    this.#fs.syncFile(this.#inode, { name: 'sync', path: this.#path })
  }

  truncate(bytes: number): void {
    this.#fs.hook?.({ name: 'truncate', path: this.#path })
    this.#fs.resize(this.#inode, bytes)
  }

  size(): number {
    this.#fs.hook?.({ name: 'size', path: this.#path })
    return this.#inode.size
  }

  close(): void {
    if (!this.#open) throw failure('EBADF', this.#path)
    this.#open = false
    this.#fs.closed()
    this.#ofProcess.closed(this.#inode)
    // A file is closed even if the call fails.
    this.#fs.hook?.({ name: 'close', path: this.#path })
  }
}

function failure(code: string, path: string): Error {
  // Most are expected, and a stack costs more than all the rest of a call.
  const engine = Error as { stackTraceLimit?: number }
  const { stackTraceLimit = 10 } = engine
  engine.stackTraceLimit = 0
  const error = Object.assign(new Error(`${code}: ${path}`), { code })
  engine.stackTraceLimit = stackTraceLimit
  return error
}
