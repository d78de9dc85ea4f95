// Forwards the WebSocket of the quorate command to a running host, so that the app's port is its only address.
import type { IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { pipeline, type Duplex } from 'node:stream'
import { callAny } from './processes.ts'

/** The host's listener checks the path and the origin. */
export async function forwardToHost(request: IncomingMessage, socket: Duplex): Promise<void> {
  socket.on('error', () => {})
  const port = await callAny('commandPort').catch(() => undefined)
  if (port === undefined) return void socket.end('HTTP/1.1 503 Service Unavailable\r\n\r\n')
  if (socket.destroyed) return
  const headers = Object.entries(request.headers).map(
    ([name, value]) => `${name}: ${String(value)}`,
  )
  const host = connect(port, '127.0.0.1')
  host.write([`GET ${request.url} HTTP/1.1`, ...headers, '', ''].join('\r\n'))
  pipeline(socket, host, socket, () => {})
}
