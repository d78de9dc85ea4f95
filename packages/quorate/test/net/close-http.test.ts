// An HTTP server that closes: requests in progress are answered, and no connection holds it up.
import { once } from 'node:events'
import type { Server, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, it } from 'vitest'
import { gracefulClose } from '../../src/net/close-http.ts'

async function connected(server: Server): Promise<Socket> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  await once(server, 'connection')
  return socket
}

it('answers a request in progress', async () => {
  const server = createServer()
  const { close } = gracefulClose(server, 3_600_000)
  const socket = await connected(server)
  socket.write('GET / HTTP/1.0\r\n\r\n')
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  const closed = close()
  response.end('stored')
  expect(await text(socket)).toMatch(/stored$/)
  await closed
})

it('ends a connection that never begins its TLS handshake', async () => {
  const server = createSecureServer({ handshakeTimeout: 3_600_000 })
  const { close } = gracefulClose(server, 0)
  const socket = await connected(server)
  await close()
  expect(await text(socket)).toBe('')
})
