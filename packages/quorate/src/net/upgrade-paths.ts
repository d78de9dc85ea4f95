// Refuses WebSockets that no listener will accept. Listeners that share a server would each wait for another to claim them.
import type { Server } from 'node:http'

/**
 * Responds with status 404 to upgrades for any path but these. Call it before the listeners of these paths are attached.
 * While there are none, as on a host that has failed, these paths get status 503.
 */
export function refuseOtherUpgrades(
  server: Pick<Server, 'on' | 'listenerCount'>,
  paths: readonly (string | undefined)[],
): void {
  const idleCount = server.listenerCount('upgrade') + 1
  server.on('upgrade', ({ url = '/' }, socket) => {
    // Node removes its own listener, so a reset by the client would end the process.
    socket.on('error', () => {})
    const isKnown = paths.includes(url.split('?', 1)[0])
    if (isKnown && server.listenerCount('upgrade') > idleCount) return
    const status = isKnown ? '503 Service Unavailable' : '404 Not Found'
    socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy())
  })
}
