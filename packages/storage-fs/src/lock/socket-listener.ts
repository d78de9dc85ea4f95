// Sockets without messages: only whether one accepts connections matters.
import { statSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { systemCode } from '@quorate/core'

/** A socket that accepts connections while this process runs. */
export interface Listener {
  close(): void
}

/** Listens at an address; fails with `EADDRINUSE` if it is taken. */
export function listenAt(path: string): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy())
    server.unref()
    server.once('error', reject)
    // In a worker of `node:cluster` the parent would listen instead, and continue after the end of
    // this process.
    server.listen({ path, exclusive: true }, () => {
      server.off('error', reject)
      server.on('error', () => {})
      resolve({ close: () => void server.close() })
    })
  })
}

/** Whether a process answers at a path. A socket that cannot be checked counts as in use. */
export function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error) =>
      resolve(!['ECONNREFUSED', 'ENOENT'].includes(systemCode(error)) && mayBeSocket(path)),
    )
  })
}

/** For a plain file of another user, Linux reports the missing permission and not that it is no socket. */
function mayBeSocket(path: string): boolean {
  try {
    return statSync(path).isSocket()
  } catch (error) {
    return systemCode(error) !== 'ENOENT'
  }
}
