// A lock that needs only a file system and sockets, for machines without a program that locks
// files. A socket in the directory can be reached from every container that sees it, and accepts
// connections while its process runs. Sockets are numbered: the active one with the highest number
// has the lock, each number is used once, and the highest is never removed, so that no two
// processes can take over from a dead one. The proof is in docs/adr/0023-lock-in-the-directory.md.
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  existsSync,
  linkSync,
  openSync,
  readdirSync,
  renameSync,
  unlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Unlock } from '../files/fs.ts'
import { giveToOwner } from '../files/ownership.ts'
import type { Listener } from './socket-listener.ts'
import { isAnswered, listenAt } from './socket-listener.ts'

/** The most attempts; in each failed one another process got the lock. */
const ATTEMPTS_MAX = 100

/** Locks a directory; `undefined` if another process has the lock. */
export async function lockWithSocket(directory: string): Promise<Unlock | undefined> {
  const fd = openSync(directory, 'r')
  const short = shortPath(directory, fd)
  const unfinished = `LOCK.new-${randomBytes(8).toString('hex')}`
  let listener: Listener | undefined
  try {
    // It listens before it gets its number, so a numbered socket that does not answer is dead.
    listener = await listenAt(join(short, unfinished))
    const isThere = share(join(directory, unfinished))
    const number = isThere ? await takeNumber(directory, short, unfinished) : undefined
    if (number !== undefined) return () => release(directory, number, listener, fd)
  } catch (error) {
    listener?.close()
    closeSync(fd)
    throw error
  } finally {
    remove(join(directory, unfinished))
  }
  listener.close()
  closeSync(fd)
  return undefined
}

/** Whether another process has the lock of a directory: for a process that cannot lock it. */
export async function isSocketLocked(directory: string): Promise<boolean> {
  const fd = openSync(directory, 'r')
  try {
    const short = shortPath(directory, fd)
    for (const number of numbersIn(directory))
      if (await isAnswered(join(short, nameOf(number)))) return true
    return false
  } finally {
    closeSync(fd)
  }
}

/** The name of a socket has at most 107 bytes, and that of a directory may be longer. */
function shortPath(directory: string, fd: number): string {
  const link = `/proc/self/fd/${fd}`
  return existsSync(link) ? link : directory
}

/**
 * Lets every user with access to the directory check whether this process runs. Returns whether the socket is still
 * there: between its creation and `listen` it does not answer, and a process that gets the lock then removes it.
 */
function share(path: string): boolean {
  try {
    chmodSync(path, 0o666)
    return true
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return false
    throw error
  }
}

async function takeNumber(
  directory: string,
  short: string,
  unfinished: string,
): Promise<number | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const numbers = numbersIn(directory)
    for (const number of numbers)
      if (await isAnswered(join(short, nameOf(number)))) return undefined
    const next = Math.max(0, ...numbers) + 1
    try {
      linkSync(join(directory, unfinished), join(directory, nameOf(next)))
    } catch (error) {
      // Another process was faster, and may have removed this socket as a dead one.
      if (!['EEXIST', 'ENOENT'].includes(systemCode(error))) throw error
      continue
    }
    const now = numbersIn(directory)
    if (now.every((number) => number <= next)) {
      for (const number of now) if (number < next) remove(join(directory, nameOf(number)))
      await removeUnfinished(directory, short)
      return next
    }
    // The number was used before, and removed since by a process with a higher one.
    remove(join(directory, nameOf(next)))
  }
  return undefined
}

/** Removes the sockets of processes that were killed before they got a number. */
async function removeUnfinished(directory: string, short: string): Promise<void> {
  for (const name of readdirSync(directory))
    if (name.startsWith('LOCK.new-') && !(await isAnswered(join(short, name))))
      remove(join(directory, name))
}

/** A plain file keeps the number, so that a copy of the directory has no socket in it. */
function release(
  directory: string,
  number: number,
  listener: Listener | undefined,
  fd: number,
): void {
  try {
    const file = join(directory, `${nameOf(number)}.tmp`)
    const made = openSync(file, 'w', 0o600)
    giveToOwner(made, file)
    closeSync(made)
    renameSync(file, join(directory, nameOf(number)))
  } catch {
    // The socket file stays, but no longer accepts connections.
  }
  listener?.close()
  closeSync(fd)
}

function nameOf(number: number): string {
  return `LOCK.${number}`
}

function numbersIn(directory: string): readonly number[] {
  return readdirSync(directory).flatMap((name) => {
    const match = /^LOCK\.(\d{1,15})$/.exec(name)
    return match === null ? [] : [Number(match[1])]
  })
}

function remove(path: string): void {
  try {
    unlinkSync(path)
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error
  }
}
