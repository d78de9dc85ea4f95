// Refuses WebSockets to unknown paths at once. Listeners that share a server would each wait for another to claim them.
import type { Server } from 'node:http'

/** Responds with status 404 to upgrades for any path but these. */
export function refuseOtherUpgrades(
  server: Pick<Server, 'on'>,
  paths: readonly (string | undefined)[],
): void {
  server.on('upgrade', ({ url = '/' }, socket) => {
    if (paths.includes(url.split('?', 1)[0])) return
    socket
      .on('error', () => {})
      .end('HTTP/1.1 404 Not Found\r\nConnection: close\r\n\r\n', () => socket.destroy())
  })
}
