// Locks a file by listening on a name that is derived from it: a named pipe on Windows, where this is the only lock, and an
// abstract socket on Linux, which keeps out a process of the same network namespace that has no `flock`.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { systemCode } from '@quorate/core'
import type { Unlock } from '../files/fs.ts'
import { listenAt } from './socket-listener.ts'

/** The error codes of a system that does not allow sockets. */
const FORBIDDEN: readonly string[] = ['EAFNOSUPPORT', 'EPERM', 'EACCES']

/** Returns `undefined` if another process holds the name. Other systems rely on the kernel's lock alone. */
export async function lockWithName(
  path: string,
  platform: NodeJS.Platform,
): Promise<Unlock | undefined> {
  const { dev, ino } = statSync(path, { bigint: true })
  const name = `quorate-${dev}-${ino}`
  if (platform === 'linux') return acquireIfAllowed(`\0${name}`)
  if (platform === 'win32') return acquire(join('\\\\.\\pipe', name))
  return () => {}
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
