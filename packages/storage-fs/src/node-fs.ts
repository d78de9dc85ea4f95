// The file system interface with Node's synchronous calls. Directories are opened to sync them,
// which Windows does not allow: there the journal of NTFS ensures the order.
import {
  closeSync,
  constants,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
  readdirSync,
  renameSync,
  statfsSync,
  unlinkSync,
  writevSync,
} from 'node:fs'
import { volumeSpace } from '@quorate/core/internal'
import type { Fs, FsFile } from './files/fs.ts'
import { giveToOwner } from './files/ownership.ts'
import { lockFile } from './lock/lock.ts'

class NodeFile implements FsFile {
  readonly fd: number

  constructor(fd: number) {
    this.fd = fd
  }

  writev(buffers: readonly Uint8Array[], position: number): number {
    return writevSync(this.fd, buffers, position)
  }

  read(buffer: Uint8Array, position: number): number {
    return readSync(this.fd, buffer, 0, buffer.length, position)
  }

  datasync(): void {
    fdatasyncSync(this.fd)
  }

  sync(): void {
    fsyncSync(this.fd)
  }

  truncate(bytes: number): void {
    ftruncateSync(this.fd, bytes)
  }

  size(): number {
    return fstatSync(this.fd).size
  }

  close(): void {
    closeSync(this.fd)
  }
}

const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants
const FLAGS = { r: O_RDONLY, 'r+': O_RDWR, 'wx+': O_RDWR | O_CREAT | O_EXCL }
// Some systems lack these flags. An open then follows a symbolic link, and blocks on a FIFO.
const OWN_FILE = (O_NOFOLLOW ?? 0) | (O_NONBLOCK ?? 0)

/** Opens a file of the store, and refuses other objects with its name. */
function openFile(path: string, flags: number): FsFile {
  const fd = openSync(path, flags | OWN_FILE, 0o600)
  if ((flags & O_CREAT) !== 0) giveToOwner(fd, path)
  if (fstatSync(fd).isFile()) return new NodeFile(fd)
  closeSync(fd)
  throw Object.assign(new Error(`EINVAL: ${path} is no file`), { code: 'EINVAL' })
}

/** The system's file system. */
export const nodeFs: Fs = {
  open: (path, flags) => openFile(path, FLAGS[flags]),
  rename: (from, to) => renameSync(from, to),
  unlink: (path) => unlinkSync(path),
  mkdir(path) {
    mkdirSync(path, { mode: 0o700 })
    if (process.getuid?.() !== 0) return
    const fd = openSync(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
    try {
      giveToOwner(fd, path)
    } finally {
      closeSync(fd)
    }
  },
  readdir: (path) => readdirSync(path),
  syncDir(path) {
    if (process.platform === 'win32') return
    const fd = openSync(path, O_RDONLY)
    try {
      fsyncSync(fd)
    } finally {
      closeSync(fd)
    }
  },
  statfs: (path) => volumeSpace(path, statfsSync(path)),
  lock: lockFile,
}
