// Mutual exclusion with legacy hosts: those of releases before 0.1.0, which use neither the lock sockets in the data directory
// nor, on macOS, a kernel lock. Holding the socket that they check keeps them out, and their files show whether one is running.
import { existsSync, readFileSync, readdirSync, readlinkSync, statSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Unlock } from '../files/fs.ts'
import { LOG_DIRECTORY } from '../format/layout.ts'
import { isAnswered, listenAt } from '../lock/socket-listener.ts'

/** The text in a lock file whose owner also has a socket in the directory. */
const SOCKET_MARKER = 'sockets LOCK.*'
/** The PID namespace in which the kernel shows all locks. */
const ROOT_PID_NAMESPACE = 'pid:[4026531836]'
/** The error codes of a system that does not allow sockets. */
const FORBIDDEN: readonly string[] = ['EAFNOSUPPORT', 'EPERM', 'EACCES']
/** The longest socket name that every system accepts. */
const SOCKET_PATH_MAX = 103

/**
 * Listens on the socket that a legacy host checks if it has no `flock`; on Windows
 * this is the lock itself. `undefined` if another process holds it.
 */
export async function acquireLegacyLock(
  path: string,
  platform: NodeJS.Platform,
): Promise<Unlock | undefined> {
  const { dev, ino } = statSync(path, { bigint: true })
  const name = `quorate-${dev}-${ino}`
  const file = `${path}.socket`
  if (platform === 'linux') return acquireIfAllowed(`\0${name}`)
  if (platform === 'win32') return acquire(join('\\\\.\\pipe', name))
  if (Buffer.byteLength(file) > SOCKET_PATH_MAX) return () => {}
  if (await isAnswered(file)) return undefined
  try {
    // A stale socket file from a killed process would block every later start.
    unlinkSync(file)
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error
  }
  return acquire(file)
}

async function acquire(address: string): Promise<Unlock | undefined> {
  try {
    const listener = await listenAt(address)
    return () => listener.close()
  } catch (error) {
    if (systemCode(error) === 'EADDRINUSE') return undefined
    throw error
  }
}

/** If sockets are forbidden, the process relies on the other locks. */
async function acquireIfAllowed(address: string): Promise<Unlock | undefined> {
  try {
    return await acquire(address)
  } catch (error) {
    if (FORBIDDEN.includes(systemCode(error))) return () => {}
    throw error
  }
}

/**
 * Whether a legacy host may be using the directory. Such a host locks with `flock` only, which a process in another
 * container cannot detect unless it has `flock` too.
 */
export function mayHaveLegacyOwner(path: string, directory: string): boolean {
  const text = readOrEmpty(path)
  if (text.includes(SOCKET_MARKER) || !text.includes(`boot ${bootId()}`)) return false
  const { ino } = statSync(path)
  const isLocked = readOrEmpty('/proc/locks')
    .split('\n')
    .some((line) => line.includes('FLOCK') && line.includes(`:${ino} `))
  if (isLocked) return true
  if (readlinkSync('/proc/self/ns/pid') === ROOT_PID_NAMESPACE) return false
  // A running host keeps a spare segment, and deletes it on a clean shutdown.
  const log = join(directory, LOG_DIRECTORY)
  return existsSync(log) && readdirSync(log).some((name) => name.startsWith('spare-'))
}

/** The content of a lock file, for users and for later starts. */
export function lockText(hasSocket: boolean): string {
  return `pid ${process.pid}\nboot ${bootId()}\n${hasSocket ? `${SOCKET_MARKER}\n` : ''}`
}

function bootId(): string {
  return readOrEmpty('/proc/sys/kernel/random/boot_id').trim() || 'unknown'
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
