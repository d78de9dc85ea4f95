// Takes an `flock` on a file. Node has no call for that, so it needs an open flag or another program.
import { spawnSync } from 'node:child_process'
import { closeSync, constants, openSync } from 'node:fs'
import { systemCode } from '@quorate/core'
import { giveToOwner } from '../files/ownership.ts'

/**
 * An open file, which is locked while it is open if `isLocked` is true; `taken` if another process
 * has locked it.
 */
export type KernelLock = { readonly fd: number; readonly isLocked: boolean } | 'taken'

const { O_RDWR, O_CREAT, O_NOFOLLOW, O_NONBLOCK } = constants
const FLAGS = O_RDWR | O_CREAT | (O_NOFOLLOW ?? 0) | (O_NONBLOCK ?? 0)
/** The flag that opens and locks a file in one call. It has the same value on macOS and the BSDs. */
const O_EXLOCK = 0x20
const WITH_O_EXLOCK: readonly NodeJS.Platform[] = ['darwin', 'freebsd', 'openbsd', 'netbsd']

/** Programs that lock an inherited descriptor. This process keeps the lock after they have exited. */
const HELPERS = [
  ['flock'],
  ['/usr/bin/flock'],
  ['/bin/flock'],
  ['busybox', 'flock'],
  ['/bin/busybox', 'flock'],
] as const

/** Opens or creates a file, and locks it if the system can. */
export function lockWithKernel(path: string, platform: NodeJS.Platform): KernelLock {
  if (WITH_O_EXLOCK.includes(platform)) return openLocked(path)
  const fd = openSync(path, FLAGS, 0o600)
  giveToOwner(fd, path)
  const status = platform === 'win32' ? undefined : flock(fd)
  if (status !== 1) return { fd, isLocked: status === 0 }
  closeSync(fd)
  return 'taken'
}

function openLocked(path: string): KernelLock {
  const open = (flags: number): number => {
    const fd = openSync(path, flags, 0o600)
    giveToOwner(fd, path)
    return fd
  }
  try {
    return { fd: open(FLAGS | O_EXLOCK), isLocked: true }
  } catch (error) {
    if (['EAGAIN', 'EWOULDBLOCK'].includes(systemCode(error))) return 'taken'
    if (!['ENOTSUP', 'EOPNOTSUPP', 'EINVAL'].includes(systemCode(error))) throw error
    return { fd: open(FLAGS), isLocked: false }
  }
}

/** The exit codes of a shell, a loader or busybox that could not run the program. */
const NOT_RUN: readonly number[] = [126, 127]

/** 0: locked. 1: another process has it. Anything else: the file cannot be locked. */
function flock(fd: number): number | undefined {
  for (const [program, ...args] of HELPERS) {
    const { status, stderr } = spawnSync(program, [...args, '-n', '3'], {
      stdio: ['ignore', 'ignore', 'pipe', fd],
      encoding: 'utf8',
    })
    // Busybox also returns 1 for every error, but then with a message.
    if (status === 1 && /^flock: /m.test(stderr)) return undefined
    if (status !== null && !NOT_RUN.includes(status)) return status
  }
  return undefined
}
