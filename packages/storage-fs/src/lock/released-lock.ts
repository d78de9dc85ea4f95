// Hosts of the first release use neither the sockets in the directory nor, on macOS, a lock of the
// kernel. The sockets that they check themselves exclude them, and they are detected by their own
// files.
import { existsSync, readFileSync, readdirSync, readlinkSync, statSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Unlock } from '../files/fs.ts'
import { LOG_DIRECTORY } from '../format/layout.ts'
import { isAnswered, listenAt } from './socket-listener.ts'

/** The text in a lock file whose owner also has a socket in the directory. */
const MARK = 'sockets LOCK.*'
/** The namespace of processes in which the kernel shows all locks. */
const OUTERMOST = 'pid:[4026531836]'
/** The error codes of a system that does not allow sockets. */
const FORBIDDEN: readonly string[] = ['EAFNOSUPPORT', 'EPERM', 'EACCES']
/** The longest socket name that every system accepts. */
const SOCKET_PATH_MAX = 103

/**
 * Listens on the socket that a host of the first release checks if it has no `flock`; on Windows
 * this is the lock itself. `undefined` if another process has it.
 */
export async function lockForReleased(
  path: string,
  platform: NodeJS.Platform,
): Promise<Unlock | undefined> {
  const { dev, ino } = statSync(path, { bigint: true })
  const name = `quorate-${dev}-${ino}`
  const file = `${path}.socket`
  if (platform === 'linux') return takeIfAllowed(`\0${name}`)
  if (platform === 'win32') return take(join('\\\\.\\pipe', name))
  if (Buffer.byteLength(file) > SOCKET_PATH_MAX) return () => {}
  if (await isAnswered(file)) return undefined
  try {
    // The file of a killed process would block all later ones.
    unlinkSync(file)
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error
  }
  return take(file)
}

async function take(address: string): Promise<Unlock | undefined> {
  try {
    const listener = await listenAt(address)
    return () => listener.close()
  } catch (error) {
    if (systemCode(error) === 'EADDRINUSE') return undefined
    throw error
  }
}

/** Where this process may make no sockets, the other locks decide whether it starts. */
async function takeIfAllowed(address: string): Promise<Unlock | undefined> {
  try {
    return await take(address)
  } catch (error) {
    if (FORBIDDEN.includes(systemCode(error))) return () => {}
    throw error
  }
}

/**
 * Whether a host may be using the directory that has locked it with `flock` alone, as the first release does:
 * nothing shows that to a process without `flock` in another container.
 */
export function mayBeReleased(path: string, directory: string): boolean {
  const text = read(path)
  if (text.includes(MARK) || !text.includes(`boot ${bootId()}`)) return false
  const { ino } = statSync(path)
  const isLocked = read('/proc/locks')
    .split('\n')
    .some((line) => line.includes('FLOCK') && line.includes(`:${ino} `))
  if (isLocked) return true
  if (readlinkSync('/proc/self/ns/pid') === OUTERMOST) return false
  // It has a segment in reserve as long as it runs, and removes that when it is closed.
  const log = join(directory, LOG_DIRECTORY)
  return existsSync(log) && readdirSync(log).some((name) => name.startsWith('spare-'))
}

/** The text of a lock file, for users and for later starts. */
export function lockText(hasSocket: boolean): string {
  return `pid ${process.pid}\nboot ${bootId()}\n${hasSocket ? `${MARK}\n` : ''}`
}

function bootId(): string {
  return read('/proc/sys/kernel/random/boot_id').trim() || 'unknown'
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
