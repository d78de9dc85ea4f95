// Closes an HTTP server within a bound: requests in progress get their answers first.
import type { Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Closeable } from '@quorate/core'

const GRACE_MS = 1_000

/** Call it before the server listens. What is still open after `graceMs`, such as a watch, is cut off. */
export function gracefulClose(
  server: Server,
  graceMs: number = GRACE_MS,
): Pick<Closeable, 'close'> {
  // `closeAllConnections` misses those that are in their TLS handshake, which may last two minutes.
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
  return {
    async close() {
      endKeepAlive(server)
      const late = setTimeout(() => {
        for (const socket of sockets) socket.destroy()
      }, graceMs)
      await new Promise((resolve) => server.close(resolve))
      clearTimeout(late)
    },
  }
}

/** Closes each connection after its next response, so that its client reconnects to another host. */
export function endKeepAlive(server: Server): void {
  server.prependListener('request', (_, response: ServerResponse) => {
    response.setHeader('connection', 'close')
  })
}
