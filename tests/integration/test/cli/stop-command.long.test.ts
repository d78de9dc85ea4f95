// A host that is asked to stop ends in order, with exit code 0, however long that takes.
import { connect } from 'node:net'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ProcessCluster } from '../support/processes.ts'
import { processCluster } from '../support/processes.ts'

let cluster: ProcessCluster
beforeAll(async () => {
  cluster = await processCluster({ ids: ['a'], consensus: 'raft', shards: 1 })
  await cluster.start('a')
})
afterAll(() => cluster.remove())

it('says 0 where a client lets it wait for its goodbye', async () => {
  const { hostname, port, pathname } = new URL(cluster.addresses[0] as string)
  const socket = connect(Number(port), hostname)
  socket.on('error', () => {})
  socket.write(
    [
      `GET ${pathname} HTTP/1.1`,
      `Host: ${hostname}`,
      'Connection: Upgrade',
      'Upgrade: websocket',
      'Sec-WebSocket-Version: 13',
      'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
      '\r\n',
    ].join('\r\n'),
  )
  const [answer] = (await once(socket, 'data')) as [Buffer]
  expect(answer.toString()).toMatch(/^HTTP\/1.1 101 /)
  // It never says goodbye: the host gives it a second.
  expect(await cluster.stop('a')).toBe(0)
  socket.destroy()
})
