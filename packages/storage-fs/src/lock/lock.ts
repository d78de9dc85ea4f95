// Ensures that only one process uses a directory, from any container. The kernel has the lock, so
// that it ends with the process in any case; the text in the file is for information.
// docs/adr/0023-lock-in-the-directory.md
import { closeSync, ftruncateSync, statfsSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { QuorateError, systemCode } from '@quorate/core'
import type { Unlock } from '../files/fs.ts'
import type { KernelLock } from './kernel-lock.ts'
import { lockWithKernel } from './kernel-lock.ts'
import { lockText, mayHaveHiddenOwner } from './lock-text.ts'
import { lockWithName } from './named-lock.ts'
import { isSocketLocked, lockWithSocket } from './socket-lock.ts'

/**
 * File systems that only one kernel at a time can mount, by their numbers in Linux: a visible
 * socket there is also reachable.
 */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef53, // ext2, ext3, ext4
  0x58465342, // XFS
  0x9123683e, // btrfs
  0x01021994, // tmpfs
  0x858458f6, // ramfs
  0x794c7630, // overlayfs
  0x2fc12fc1, // ZFS
  0xf2f52010, // F2FS
  0xca451a4e, // bcachefs
  0x3153464a, // JFS
])

/** The platform of a lock; tests replace it. */
export interface LockSystem {
  readonly platform: NodeJS.Platform
  readonly lockWithKernel: (path: string, platform: NodeJS.Platform) => KernelLock
  /** Whether all processes that see a directory share this kernel. */
  readonly isLocal: (directory: string) => boolean
}

const thisSystem: LockSystem = {
  platform: process.platform,
  lockWithKernel,
  isLocal: (directory) => LOCAL_FILE_SYSTEMS.has(statfsSync(directory).type),
}

/**
 * Locks a directory for this process, by a file in it; returns `undefined` where another process
 * has it.
 *
 * @throws QuorateError `STORAGE_LOCKED` if this cannot be determined
 */
export async function lockFile(
  path: string,
  system: LockSystem = thisSystem,
): Promise<Unlock | undefined> {
  const { platform } = system
  const kernel = system.lockWithKernel(path, platform)
  if (kernel === 'taken') return undefined
  const { fd, isLocked } = kernel
  const held: Unlock[] = [() => closeSync(fd)]
  const release = (): void => {
    for (const unlock of held.splice(0).toReversed()) unlock()
  }
  try {
    if (!isLocked) refuseUnsafe(path, system)
    const locks = [() => lockWithName(path, platform)]
    if (platform === 'linux') locks.push(() => lockWithoutKernel(dirname(path), isLocked))
    for (const lock of locks) {
      const unlock = await lock()
      if (unlock === undefined) {
        release()
        return undefined
      }
      held.push(unlock)
    }
  } catch (error) {
    release()
    throw error
  }
  sign(fd, !held.includes(withoutSocket))
  return release
}

/** Stands in for the socket lock if no socket can be created, but the kernel's lock is held. */
const withoutSocket: Unlock = () => {}

/** Keeps out processes that have no way to lock with the kernel. */
async function lockWithoutKernel(
  directory: string,
  isLocked: boolean,
): Promise<Unlock | undefined> {
  try {
    return await lockWithSocket(directory)
  } catch (cause) {
    if (isLocked) {
      // A process without permission for sockets cannot check them either.
      const mayAsk = systemCode(cause) !== 'EAFNOSUPPORT'
      return mayAsk && (await isSocketLocked(directory)) ? undefined : withoutSocket
    }
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw refusal(directory, `no socket can be made in it (${reason})`, cause)
  }
}

function refuseUnsafe(path: string, { platform, isLocal }: LockSystem): void {
  const directory = dirname(path)
  if (platform === 'win32') return
  if (platform !== 'linux') throw refusal(directory, 'its file system locks no files')
  if (!isLocal(directory)) throw refusal(directory, 'other machines may see it')
  if (!mayHaveHiddenOwner(path, directory)) return
  throw new QuorateError(
    'STORAGE_LOCKED',
    `an earlier version, or a process that could make no socket, has used ${directory} since this machine started and was not closed, and without the program "flock" nothing tells whether it still runs: make sure that it does not, and remove ${path}`,
  )
}

function refusal(directory: string, why: string, cause?: unknown): QuorateError {
  return new QuorateError(
    'STORAGE_LOCKED',
    `${directory} cannot be locked, and two processes would destroy each other's data: ${why}, and there is no program "flock" that can lock files there. Install it (util-linux or busybox), use a directory on a local disk, or set "lock: false" ("--no-lock" of the command) where something else keeps a second process out`,
    { cause },
  )
}

function sign(fd: number, hasSocket: boolean): void {
  const text = lockText(hasSocket)
  try {
    // In this order the text can be written on a full disk if the file had one before.
    writeSync(fd, text, 0)
    ftruncateSync(fd, Buffer.byteLength(text))
  } catch {
    // On a full disk there may be no text, and the lock is held all the same.
  }
}
