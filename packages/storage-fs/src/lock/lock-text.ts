// The text of a lock file records how its owner has locked the directory, so that a process without `flock` can tell
// whether it would notice that owner.
import { existsSync, readFileSync, readdirSync, readlinkSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { LOG_DIRECTORY } from '../format/layout.ts'

/** The text in a lock file whose owner also has a socket in the directory. */
const SOCKET_MARKER = 'sockets LOCK.*'
/** The PID namespace in which the kernel shows all locks. */
const ROOT_PID_NAMESPACE = 'pid:[4026531836]'

/**
 * Whether a process that could make no socket may be using the directory. Such a process locks with `flock` only, which a
 * process in another container cannot detect unless it has `flock` too.
 */
export function mayHaveHiddenOwner(path: string, directory: string): boolean {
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
