// Tests the transport between hosts over real loopback sockets: connecting, refusing peers, sending
// frames and reconnecting. A frame is sent on one of two queues called lanes: the fast lane, which
// is the default, or the bulk lane.
import { createServer, Server, type AddressInfo, type Socket } from 'node:net'
import { isQuorateError } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, expect, test, vi } from 'vitest'
import { WebSocketServer } from 'ws'
import { webSockets } from '../src/index.ts'
import { sparseWarnings } from '../src/sparse-log.ts'
import { bytes, closeHosts, cluster, context, host, Inbox, Log, loggerTo } from './rig.ts'
import type { TestHost } from './rig.ts'

afterEach(closeHosts)

test('three hosts form one connection per pair, and each frame is delivered with its sender’s name', async () => {
  const hosts = await cluster(['a', 'b', 'c'])
  await Promise.all(
    hosts.map(({ id, inbox }) =>
      inbox.until((lines) =>
        ['a', 'b', 'c'].every((other) => other === id || lines.includes(`${other} reachable`)),
      ),
    ),
  )
  for (const { id, transport } of hosts) {
    const others = hosts.filter((other) => other.id !== id)
    const outcomes = others.map((other) => transport.send(other.id, bytes(`to ${other.id}`)))
    expect(outcomes).toEqual(['queued', 'queued'])
  }
  for (const { id, inbox } of hosts) {
    const others = ['a', 'b', 'c'].filter((other) => other !== id)
    for (const other of others) await inbox.until(`${other}:to ${id}`)
    expect(inbox.lines.toSorted()).toEqual(
      others.flatMap((other) => [`${other} reachable`, `${other}:to ${id}`]).toSorted(),
    )
  }
})

test('if the operating system cannot accept a connection, the error is logged and the port stays open', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen')
  const a = await host('a', { peers: { b: '' } })
  const server = listen.mock.contexts[0] as Server
  listen.mockRestore()
  server.emit('error', new Error('accept ENOBUFS'))
  expect(a.log.lines.join()).toContain('a connection was rejected')
  await host('b', { peers: { a: a.url } })
  await a.inbox.until('b reachable')
})

test('frames from 0 bytes to 1 MB arrive intact and in order', async () => {
  const [a, b] = await cluster(['a', 'b'])
  await a!.inbox.until('b reachable')
  const sizes = [
    0, 1, 2, 125, 126, 127, 128, 16_383, 16_384, 65_535, 65_536, 131_072, 1_000_000, 0, 3,
  ]
  for (const size of sizes)
    expect(a!.transport.send('b', new Uint8Array(size).fill(size))).toBe('queued')
  a!.transport.send('b', bytes('end'))
  await b!.inbox.until('a:end')
  expect(b!.inbox.frames.map((frame) => frame.length)).toEqual([...sizes, 3])
  expect(
    b!.inbox.frames.every(
      (frame, at) => at === sizes.length || frame.every((byte) => byte === sizes[at]! % 256),
    ),
  ).toBe(true)
  expect(b!.inbox.frames[1]!.constructor).toBe(Uint8Array)
})

test('a restarted host reconnects', async () => {
  const [a, b] = await cluster(['a', 'b'])
  await a!.inbox.until('b reachable')
  const port = b!.transport.port!
  await b!.transport.close()
  await a!.inbox.until('b unreachable')
  expect(a!.transport.send('b', bytes('x'))).toBe('dropped')
  const again = await host('b', { listen: port, peers: { a: a!.url } })
  await again.inbox.until('a reachable')
  await a!.inbox.until((lines) => lines.filter((line) => line === 'b reachable').length === 2)
  a!.transport.send('b', bytes('hello again'))
  await again.inbox.until('a:hello again')
})

test('start fails with PORT_IN_USE and names the port if the port is taken', async () => {
  const a = await host('a')
  const second = webSockets({ listen: a.transport.port! })
  const failure = await second.start(context('b'), new Inbox()).catch((error: unknown) => error)
  expect(isQuorateError(failure, 'PORT_IN_USE')).toBe(true)
  expect((failure as Error).message).toContain(String(a.transport.port))
  await second.close()
})

test.each([
  ['a different cluster ID', { cluster: 'other' }, 'CLUSTER_MISMATCH'],
  ['a different wire version', { wireVersion: 2 }, 'WIRE_VERSION_MISMATCH'],
])('a peer with %s is refused, and both sides log the reason', async (_name, over, code) => {
  const a = await host('a')
  const b = await host('b', { peers: { a: a.url } }, over)
  a.transport.setPeer('b', '')
  const logged = (lines: readonly string[]): boolean => lines.some((line) => line.includes(code))
  await Promise.all([a.log.until(logged), b.log.until(logged)])
  expect(a.inbox.lines).toEqual([])
  expect(b.inbox.lines).toEqual([])
})

test('an unknown host is refused until setPeer adds it', async () => {
  const a = await host('a')
  const b = await host('b', { peers: { a: a.url }, backoff: { baseMs: 5, maxMs: 20 } })
  await b.log.until((lines) => lines.some((line) => line.includes('UNAUTHORIZED')))
  expect(a.inbox.lines).toEqual([])
  a.transport.setPeer('b', '')
  await b.inbox.until('a reachable')
  a.transport.setPeer('b', undefined)
  await b.inbox.until('a unreachable')
  expect(a.transport.send('b', bytes('x'))).toBe('dropped')
})

test('a frame on the fast lane overtakes frames that are queued on the bulk lane', async () => {
  const [a, b] = await cluster(['a', 'b'])
  await a!.inbox.until('b reachable')
  for (let chunk = 0; chunk < 50; chunk++) a!.transport.send('b', new Uint8Array(262_144), 'bulk')
  a!.transport.send('b', bytes('heartbeat'))
  await b!.inbox.until('a:heartbeat')
  const before = b!.inbox.lines.indexOf('a:heartbeat')
  expect(
    b!.inbox.lines.slice(0, before).filter((line) => line.includes('bytes')).length,
  ).toBeLessThanOrEqual(1)
  await b!.inbox.until((lines) => lines.filter((line) => line.includes('262144')).length === 50)
})

test('a host with a shared secret accepts only peers that know the secret', async () => {
  const secret = 'a secret of thirty-two characters'
  const [a, b] = await cluster(['a', 'b'], { secret })
  await a!.inbox.until('b reachable')
  a!.transport.send('b', bytes('sealed'))
  a!.transport.send('b', new Uint8Array(100), 'bulk')
  b!.transport.send('a', bytes('too'))
  await b!.inbox.until('a:100 bytes')
  await a!.inbox.until('b:too')
  const stranger = await host('s', {
    secret: 'some other secret of some length',
    peers: { a: a!.url },
  })
  const naive = await host('n', { peers: { a: a!.url } })
  a!.transport.setPeer('s', '')
  a!.transport.setPeer('n', '')
  await stranger.log.until((lines) => lines.some((line) => line.includes('no secret in common')))
  await naive.log.until((lines) => lines.some((line) => line.includes('asks for one')))
  const logs = [a!, b!, stranger, naive].flatMap(({ log }) => log.lines).join('\n')
  expect(logs).not.toContain(secret.slice(0, 12))
})

test('rotating the secret keeps hosts connected, and the old secret is refused afterwards', async () => {
  const [old, next] = ['the secret of the first year', 'the secret of the second year']
  const [a, b] = (await cluster(['a', 'b'], { secret: old })) as [TestHost, TestHost]
  const connections = (): number => b.inbox.lines.filter((line) => line === 'a reachable').length
  await b.inbox.until('a reachable')
  for (const [step, secret] of [[old, next], [next, old], [next]].entries()) {
    for (const each of [a, b]) {
      // Reload one host at a time. Even while the two hosts have different lists of secrets, the
      // open connection must survive and a new connection must succeed.
      each.transport.reload({ secret })
      const before = connections()
      await a.inbox.until(
        (lines) => lines.filter((line) => line === 'b reachable').length === before,
      )
      a.transport.send('b', bytes(`${step} ${each.id}`))
      await b.inbox.until(`a:${step} ${each.id}`)
      expect(connections()).toBe(before)
      a.transport.setPeer('b', undefined)
      a.transport.setPeer('b', b.url)
      await b.inbox.until(() => connections() > before)
    }
  }
  const late = await host('o', { secret: old, peers: { a: a.url } })
  a.transport.setPeer('o', '')
  await late.log.until((lines) => lines.some((line) => line.includes('no secret in common')))
})

test('close releases a port that is still being bound', async () => {
  const transport = webSockets({ listen: 0 })
  const starting = transport.start(context('a'), new Inbox()).catch((error: unknown) => error)
  await transport.close()
  expect(isQuorateError(await starting, 'CLOSED')).toBe(true)
  expect([transport.status, transport.port]).toEqual(['closed', undefined])
})

test('a dial times out and is retried if the peer accepts the connection but never responds', async () => {
  const silent = createServer()
  const sockets: Socket[] = []
  silent.on('connection', (socket) => void sockets.push(socket.on('error', () => {})))
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
  const clock = new ManualClock(setImmediate)
  const url = `ws://127.0.0.1:${(silent.address() as AddressInfo).port}`
  const a = await host('a', { peers: { b: url } }, { clock })
  clock.advance(0)
  await new Promise<void>((resolve) => silent.once('connection', () => resolve()))
  clock.advance(5_000)
  await a.log.until((lines) => lines.some((line) => line.includes('no answer within 5000 ms')))
  const again = new Promise<void>((resolve) => silent.once('connection', () => resolve()))
  clock.advance(100)
  await again
  expect(a.inbox.lines).toEqual([])
  for (const socket of sockets) socket.destroy()
  silent.close()
})

test('at most ten warnings are logged in ten seconds', async () => {
  const clock = new ManualClock(setImmediate)
  const log = new Log()
  const warn = sparseWarnings(clock, loggerTo(log))
  for (let line = 0; line < 1_000; line++) warn({ line }, 'a stranger')
  expect(log.lines).toHaveLength(10)
  clock.advance(9_999)
  warn({ line: 1_000 }, 'a stranger')
  clock.advance(1)
  for (const line of [1_001, 1_002]) warn({ line }, 'a stranger')
  expect(log.lines.slice(10)).toEqual([
    'a stranger {"line":1001,"leftOut":991}',
    'a stranger {"line":1002}',
  ])
})

test('a handshake fails with TIMEOUT if the peer accepts the WebSocket upgrade but sends no hello message', async () => {
  const silent = new WebSocketServer({ port: 0, host: '127.0.0.1' })
  await new Promise<void>((resolve) => silent.once('listening', () => resolve()))
  const clock = new ManualClock(setImmediate)
  const url = `ws://127.0.0.1:${(silent.address() as AddressInfo).port}`
  const a = await host('a', { peers: { b: url } }, { clock })
  const greeted = new Promise<void>((resolve) => {
    silent.once('connection', (ws) => void ws.once('message', () => resolve()))
  })
  clock.advance(0)
  await greeted
  clock.advance(5_000)
  await a.log.until((lines) => lines.some((line) => /handshake failed.*TIMEOUT/.test(line)))
  expect(a.inbox.lines).toEqual([])
  silent.close()
})
