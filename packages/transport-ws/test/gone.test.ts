// Tests the `onGone` callback over real sockets. A host reports a peer as gone when the connection
// to the peer has closed and the peer's port refuses a new connection.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { probeGone } from '../src/gone-probe.ts'
import { authority } from './certificates.ts'
import { closeHosts, cluster, host } from './rig.ts'

afterEach(closeHosts)

async function listen(onSocket: (socket: Socket, server: Server) => void): Promise<string> {
  const server: Server = createServer((socket) => onSocket(socket, server)).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test.each([
  ['dialed', 0],
  ['accepted', 1],
])(
  'the host that %s the connection reports its peer as gone when the peer’s port closes',
  async (_side, at) => {
    const hosts = await cluster(['a', 'b'])
    const [stays, ends] = [hosts[at]!, hosts[1 - at]!]
    await stays.inbox.until(`${ends.id} reachable`)
    await ends.transport.close()
    await stays.inbox.gone.until(ends.id)
    expect(stays.inbox.lines.at(-1)).toBe(`${ends.id} unreachable`)
    expect(ends.inbox.gone.lines).toEqual([])
  },
)

test('a host reports a TLS peer as gone when the peer’s port closes', async () => {
  const ca = await authority('CA')
  const tlsOf = async (id: string) => ({
    ca: ca.cert,
    ...(await ca.issue({ uri: `quorate://c/${id}` })),
  })
  const b = await host('b', { tls: await tlsOf('b'), peers: { a: '' } })
  const a = await host('a', { tls: await tlsOf('a'), peers: { b: b.url } })
  await a.inbox.until('b reachable')
  await b.transport.close()
  await a.inbox.gone.until('b')
  expect(a.inbox.gone.lines).toEqual(['b'])
})

test('a reset connection does not make a host report a running peer as gone', async () => {
  const b = await host('b', { peers: { a: '' } })
  const sockets: Socket[] = []
  const url = await listen((socket) => {
    const target = connect(b.transport.port as number, '127.0.0.1')
    for (const each of [socket, target]) sockets.push(each.on('error', () => {}))
    socket.pipe(target).pipe(socket)
  })
  const a = await host('a', { peers: { b: url } })
  await a.inbox.until('b reachable')
  for (const socket of sockets.splice(0)) socket.resetAndDestroy()
  await a.inbox.until((lines) => lines.filter((line) => line === 'b reachable').length === 2)
  expect([a.inbox.gone.lines, b.inbox.gone.lines]).toEqual([[], []])
})

test('probeGone retries if an exiting peer accepts the connection and then resets it', async () => {
  const url = await listen((socket, server) => {
    server.close()
    socket.resetAndDestroy()
  })
  const gone = new Promise((resolve) => {
    probeGone({ url, clock: new ManualClock(), timeoutMs: 1, onGone: () => resolve(true) })
  })
  expect(await gone).toBe(true)
})
