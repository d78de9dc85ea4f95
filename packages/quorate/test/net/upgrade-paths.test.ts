import { once } from 'node:events'
import { createServer } from 'node:http'
import type { Server } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { refuseOtherUpgrades } from '../../src/net/upgrade-paths.ts'

/** Starts a server whose only known path is `/known`. */
async function started(): Promise<Server> {
  const server = createServer()
  refuseOtherUpgrades(server, ['/known'])
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return server
}

function upgrade(server: Server, path: string): Socket {
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  socket.write(
    `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`,
  )
  return socket
}

test('an upgrade for an unknown path gets status 404', async () => {
  expect(await text(upgrade(await started(), '/other'))).toMatch(/^HTTP\/1.1 404 /)
})

test('a known path is left to its listener, and gets status 503 once that has closed', async () => {
  const server = await started()
  server.once('upgrade', (_, socket: Duplex) => socket.end('served'))
  expect(await text(upgrade(server, '/known?a=b'))).toBe('served')
  expect(await text(upgrade(server, '/known'))).toMatch(/^HTTP\/1.1 503 /)
})

test('a client that resets its upgrade causes no uncaught error', async () => {
  const server = await started()
  const upgraded = once(server, 'upgrade')
  const client = upgrade(server, '/known')
  const [, socket] = (await upgraded) as [unknown, Duplex]
  client.resetAndDestroy()
  await expect.poll(() => socket.destroyed).toBe(true)
})
