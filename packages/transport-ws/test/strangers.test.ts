// Tests misbehaving clients and peers: too many connections, slow or oversized requests, disallowed
// origins, and invalid WebSocket traffic. Each offender must be disconnected without affecting
// other connections.
import { mkdtemp, rm } from 'node:fs/promises'
import type { AddressInfo, Socket } from 'node:net'
import { createServer, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { WebSocket } from 'ws'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import {
  webSocketDialer,
  webSocketListener,
  type WebSocketListener,
  type WebSocketListenerOptions,
} from '../src/index.ts'
import { frame, raw, upgraded, upgradeRequest, type RawSocket } from './raw.ts'
import { bytes, Caller, closeHosts, context, host, Log, loggerTo } from './rig.ts'

/**
 * The number 1,000,000 as a varint. Followed by that many bytes, it forms a message that holds one
 * frame of the client protocol.
 */
const BATCH_OF_ONE = Uint8Array.of(0xc0, 0x84, 0x3d)

const mentions =
  (pattern: RegExp) =>
  (lines: readonly string[]): boolean =>
    lines.some((line) => pattern.test(line))

let listener: WebSocketListener
let clock: ManualClock
let log: Log
let callers: Caller[]
/** HTTP servers that a test passed to a listener or transport. They are closed after each test. */
const servers: Server[] = []

async function listening(): Promise<Server> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  servers.push(server)
  return server
}

async function listen(options: WebSocketListenerOptions = {}): Promise<number> {
  clock = new ManualClock(setImmediate)
  log = new Log()
  callers = []
  listener = webSocketListener({ port: 0, ...options })
  await listener.start(context('a', { clock, logger: loggerTo(log) }), (connection) => {
    const caller = new Caller()
    caller.connection = connection
    callers.push(caller)
    return caller
  })
  return listener.port!
}

/**
 * Closes the listener. The plain TCP sockets of these tests do not respond to a WebSocket close
 * frame, so this function advances the clock until the listener stops waiting for them.
 */
async function closeListener(): Promise<void> {
  const closing = listener?.close()
  clock?.advance(1_000)
  await closing
}

/** Checks that the listener still accepts a client and receives its frame. */
async function stillServes(port: number): Promise<void> {
  const connection = await webSocketDialer().dial(`ws://127.0.0.1:${port}`, new Caller())
  connection.send(bytes('still there?'))
  connection.close()
  await callers.at(-1)!.until('still there?')
}

beforeEach(() => void (callers = []))
afterEach(async () => {
  await closeListener()
  await closeHosts()
  for (const server of servers.splice(0)) await new Promise((resolve) => server.close(resolve))
})

describe('connection limits:', () => {
  test('connections above the total limit are closed, and a freed slot is reused', async () => {
    const port = await listen({ connectionsMax: 3 })
    const all = [await upgraded(port), await upgraded(port), await upgraded(port)]
    const fourth = await raw(port)
    await fourth.closed
    expect(fourth.received()).toBe('')
    await log.until(mentions(/too many connections"/))
    all[0]!.socket.destroy()
    await callers[0]!.until((lines) => lines.some((line) => line.startsWith('closed')))
    await stillServes(port)
  })

  test('connections above the per-address limit are closed', async () => {
    const port = await listen({ connectionsPerAddressMax: 2 })
    await upgraded(port)
    await raw(port)
    await (
      await raw(port)
    ).closed
    await log.until(mentions(/too many connections of one address/))
    expect(callers).toHaveLength(1)
  })

  test('the total limit applies on an HTTP server that is passed as the server option', async () => {
    const server = await listening()
    const { port } = server.address() as AddressInfo
    await listen({ port: undefined, server, connectionsMax: 1 })
    await upgraded(port)
    const second = await raw(port)
    second.socket.write(upgradeRequest())
    await second.closed
    expect(second.received()).toMatch(/^HTTP\/1\.1 503 /)
  })

  test('the total limit applies on a Unix socket, where clients have no address', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorate-'))
    const path = join(directory, 'socket')
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(path, resolve))
    await listen({ port: undefined, server, connectionsMax: 2 })
    const first = await upgraded(path)
    await upgraded(path)
    const refused = async (): Promise<void> => {
      const more = await raw(path)
      more.socket.write(upgradeRequest())
      await more.closed
      expect(more.received()).toMatch(/^HTTP\/1\.1 503 /)
    }
    await refused()
    first.socket.destroy()
    await callers[0]!.until((lines) => lines.some((line) => line.startsWith('closed')))
    await upgraded(path)
    await refused()
    await closeListener()
    await new Promise<void>((resolve) => server.close(() => resolve()))
    await rm(directory, { recursive: true })
  })
})

describe('timeouts:', () => {
  test.each([
    ['sends nothing', ''],
    ['sends half a header', 'GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Slow: '],
    [
      'sends a request whose body never completes',
      'POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 10\r\n\r\n1',
    ],
  ])('a socket that %s is closed after the handshake timeout', async (_name, text) => {
    const port = await listen()
    const timers = clock.pending
    const slow = await raw(port)
    slow.socket.write(text)
    await clock.until(timers + 1)
    clock.advance(5_000)
    await slow.closed
    expect(callers).toHaveLength(0)
    await stillServes(port)
  })

  describe('if a client reconnects from the same port before the server notices that the old socket has closed:', () => {
    const back = async (): Promise<RawSocket> => {
      const port = await listen()
      const timers = clock.pending
      const first = await raw(port, 0)
      await clock.until(timers + 1)
      const { localPort } = first.socket
      // Reset the first socket and reconnect before the event loop polls again. The server then
      // sees the new connection before it sees the first socket close.
      first.socket.resetAndDestroy()
      const second = await raw(port, localPort)
      await first.closed
      await stillServes(port)
      expect(clock.pending).toBe(timers + 1)
      expect(second.socket.localPort).toBe(localPort)
      expect(second.socket.closed).toBe(false)
      return second
    }

    test('the new socket gets its own handshake timeout', async () => {
      const second = await back()
      clock.advance(5_000)
      await second.closed
      expect(callers).toHaveLength(1)
    })

    test('the new socket is upgraded to a WebSocket', async () => {
      const second = await back()
      second.socket.write(upgradeRequest())
      await new Promise<void>((resolve) => second.socket.once('data', () => resolve()))
      expect(second.received()).toMatch(/^HTTP\/1\.1 101 /)
      second.socket.destroy()
    })
  })

  test('sending a request one byte at a time does not extend the handshake timeout', async () => {
    const port = await listen()
    const timers = clock.pending
    const slow = await raw(port)
    await clock.until(timers + 1)
    for (const character of 'GET / HTTP/1.1\r\n') {
      slow.socket.write(character)
      clock.advance(300)
    }
    clock.advance(300)
    await slow.closed
    expect(callers).toHaveLength(0)
  })

  test('a peer that upgrades but sends no hello message is disconnected, and the reason is logged', async () => {
    const manual = new ManualClock(setImmediate)
    const a = await host('a', {}, { clock: manual })
    const timers = manual.pending
    const silent = await upgraded(a.transport.port!)
    await manual.until(timers + 2)
    manual.advance(5_000)
    await silent.closed
    await a.log.until(mentions(/TIMEOUT|no handshake in time/))
    expect(a.inbox.lines).toEqual([])
  })

  test('a client that does not read fills only its own send queue, and is then disconnected', async () => {
    const port = await listen({ queueBytesMax: 1_000_000 })
    const reader = await upgraded(port)
    reader.socket.pause()
    const caller = callers[0]!
    let queuedBytes = 0
    // Send until the operating system's buffers and then the queue are full.
    for (let full = 0; full < 20;) {
      const outcome = caller.connection!.send(new Uint8Array(50_000))
      if (outcome === 'queued') queuedBytes += 50_000
      full = outcome === 'dropped' ? full + 1 : 0
      await new Promise<void>((resolve) => setImmediate(resolve))
    }
    expect(queuedBytes).toBeLessThan(64_000_000)
    const other = new Caller()
    await webSocketDialer().dial(`ws://127.0.0.1:${port}`, other)
    callers[1]!.connection!.send(bytes('others go on'))
    await other.until('others go on')
    // The client keeps sending, so the only reason to disconnect it is that it does not read.
    for (let check = 0; check < 4; check++) {
      reader.socket.write(frame(Uint8Array.of(1, 48 + check)))
      await caller.until(`${check}`)
      clock.advance(10_000)
    }
    await caller.until('closed: the other side does not read')
    expect(caller.connection!.send(bytes('x'))).toBe('dropped')
    reader.socket.destroy()
  })

  test('a client that stops responding is disconnected', async () => {
    const port = await listen()
    // This client does not respond to pings, like a machine that has lost power.
    await upgraded(port)
    for (let check = 0; check < 4; check++) clock.advance(10_000)
    await callers[0]!.until('closed: the other side does not respond')
    expect(callers[0]!.lines).toHaveLength(1)
  })

  test('when the server closes a connection, its onClose handler is called even if the client never responds', async () => {
    const port = await listen()
    await upgraded(port)
    callers[0]!.connection!.close('enough')
    await callers[0]!.until('closed: enough')
    expect(callers[0]!.lines).toEqual(['closed: enough'])
  })

  test('a client that responds to pings stays connected', async () => {
    const port = await listen()
    const ws = new WebSocket(`ws://127.0.0.1:${port}`)
    await new Promise<void>((resolve) => ws.once('open', () => resolve()))
    let pings = 0
    ws.on('ping', () => pings++)
    // The client sends nothing but pongs. The first liveness check counts the upgrade request as
    // traffic. After that, checks alternate between sending a ping and seeing its pong.
    for (let check = 0; check < 9; check++) {
      clock.advance(10_000)
      while (pings < Math.ceil(check / 2)) {
        await new Promise<void>((resolve) => ws.once('ping', () => resolve()))
      }
      // Serve another client, so that the pong has time to arrive.
      await stillServes(port)
    }
    expect(callers[0]!.lines).toEqual([])
    ws.terminate()
  })
})

describe('size limits:', () => {
  test('a peer that sends an oversized handshake message is disconnected', async () => {
    const a = await host('a')
    const greedy = await upgraded(a.transport.port!)
    greedy.socket.write(frame(new Uint8Array(60_000)))
    await greedy.closed
    await a.log.until(mentions(/LIMIT_EXCEEDED|MALFORMED/))
    expect(a.inbox.lines).toEqual([])
  })

  describe('with a shared memory limit for all clients (waitingBytesMax):', () => {
    const closed = (): string[] =>
      callers.flatMap(({ lines }) => lines.filter((line) => line.startsWith('closed')))

    test('the client with the largest incomplete message is disconnected when the limit is exceeded', async () => {
      const port = await listen({ waitingBytesMax: 1_500_000 })
      const sizes = [400_000, 900_000, 400_000]
      for (const size of sizes) {
        const each = await upgraded(port)
        each.socket.write(frame(new Uint8Array(size), { length: 1_000_000 }))
      }
      await callers[1]!.until('closed: client buffers are full, and this client is the slowest')
      await stillServes(port)
      expect([callers[0]!.lines, callers[2]!.lines]).toEqual([[], []])
    })

    test('a client that sends a message in tiny chunks is disconnected because of the memory overhead per chunk', async () => {
      const port = await listen({ waitingBytesMax: 1_500_000 })
      const each = await upgraded(port)
      each.socket.setNoDelay(true)
      each.socket.write(frame('', { length: 1_000_000 }))
      for (let sent = 0; sent < 10_000 && closed().length === 0; sent++) {
        each.socket.write(Uint8Array.of(0))
        await new Promise<void>((resolve) => setImmediate(resolve))
      }
      expect(closed()).toEqual(['closed: client buffers are full, and this client is the slowest'])
    })

    test('unread responses count towards the limit, but complete incoming messages do not', async () => {
      const port = await listen({ waitingBytesMax: 20_000_000 })
      const busy = await upgraded(port)
      for (let count = 0; count < 25; count++) {
        busy.socket.write(frame(Buffer.concat([BATCH_OF_ONE, new Uint8Array(1_000_000)])))
        await callers[0]!.until((lines) => lines.length > count)
      }
      // Bytes in the operating system's buffers do not count, so send more than those buffers can
      // hold.
      for (let count = 0; count < 8; count++) (await upgraded(port)).socket.pause()
      const stuck = callers.slice(1)
      for (let round = 0; round < 120 && closed().length === 0; round++) {
        for (const { connection } of stuck) connection!.send(new Uint8Array(100_000))
        await new Promise<void>((resolve) => setImmediate(resolve))
      }
      expect(closed()[0]).toContain('client buffers are full')
      expect(callers[0]!.lines.filter((line) => line.startsWith('closed'))).toEqual([])
    })
  })

  describe('a peer that stays connected after its handshake was refused', () => {
    const refused = async (manual: ManualClock): Promise<RawSocket & { ofHost: () => Socket }> => {
      const server = createServer()
      let ofHost: Socket | undefined
      server.on('connection', (socket) => (ofHost = socket))
      await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
      servers.push(server)
      const a = await host('a', { listen: { server } }, { clock: manual })
      const peer = await upgraded((server.address() as AddressInfo).port)
      peer.socket.write(frame('no hello'))
      await a.log.until(mentions(/a handshake failed/))
      return { ...peer, ofHost: () => ofHost! }
    }

    test('is disconnected when it exceeds the handshake byte limit', async () => {
      const peer = await refused(new ManualClock(setImmediate))
      // Start a message that never completes. Without the byte limit, the host would keep buffering
      // this message.
      peer.socket.write(frame('', { length: 8_000_000 }))
      for (let sent = 0; sent < 70 && !peer.socket.destroyed; sent++) {
        const written = new Promise<void>((resolve) =>
          peer.socket.write(new Uint8Array(100_000), () => resolve()),
        )
        await Promise.race([written, peer.closed])
      }
      await peer.closed
      expect(peer.ofHost().bytesRead).toBeLessThan(200_000)
    })

    test('is disconnected at the handshake timeout', async () => {
      const manual = new ManualClock(setImmediate)
      const peer = await refused(manual)
      expect(peer.socket.destroyed).toBe(false)
      manual.advance(5_000)
      expect(peer.ofHost().destroyed).toBe(true)
    })
  })

  test('headers over 8 KiB are refused', async () => {
    const port = await listen()
    const wordy = await raw(port)
    wordy.socket.write(upgradeRequest({ 'X-Much': 'x'.repeat(9_000) }))
    await wordy.closed
    expect(callers).toHaveLength(0)
    await stillServes(port)
  })
})

describe('invalid or unusual WebSocket traffic:', () => {
  const cases: [string, Buffer | (() => Buffer)][] = [
    ['a text message', frame('hello', { opcode: 1 })],
    ['invalid UTF-8 in a text message', frame(Uint8Array.of(0xff, 0xfe), { opcode: 1 })],
    ['an empty message', frame('')],
    ['a message with a truncated client protocol frame', frame(Uint8Array.of(5, 1, 2))],
    ['an unmasked message', frame(Uint8Array.of(1, 65), { masked: false })],
    ['a compressed message when compression was not negotiated', frame('x', { rsv1: true })],
    ['an unknown opcode', frame('x', { opcode: 3 })],
    ['a continuation frame without an initial frame', frame('x', { opcode: 0 })],
    [
      'a new message inside a fragmented message',
      Buffer.concat([frame('a', { fin: false }), frame('b')]),
    ],
    ['a fragmented control frame', frame('x', { opcode: 9, fin: false })],
    ['a control frame of 126 bytes', frame('x'.repeat(126), { opcode: 9 })],
    ['a close frame with a one-byte payload', frame('x', { opcode: 8 })],
    ['a close frame with a reserved status code', frame(Uint8Array.of(0x03, 0xed), { opcode: 8 })],
    ['a declared payload length of 2^53', frame('', { length: 2 ** 53 })],
    ['a declared payload length of 2^32 - 1', frame('', { length: 2 ** 32 - 1 })],
    ['a declared payload length over the size limit', frame('', { length: 1_000_000 })],
    [
      'a message with too many fragments',
      () =>
        Buffer.concat([
          frame('', { fin: false }),
          ...Array.from({ length: 16_385 }, () => frame('', { opcode: 0, fin: false })),
        ]),
    ],
    ['an HTTP request after the upgrade', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
  ]
  test.each(cases)('%s closes the connection', async (_name, input) => {
    const port = await listen({ frameBytesMax: 10_000 })
    const bad = await upgraded(port)
    bad.socket.write(typeof input === 'function' ? input() : input)
    const caller = callers[0]!
    await caller.until((lines) => lines.some((line) => line.startsWith('closed')))
    // The listener has passed no part of the invalid input to its handler.
    expect(caller.frames).toEqual([])
    bad.socket.destroy()
    await stillServes(port)
  })

  test('compression is not negotiated, even if the client requests it', async () => {
    const port = await listen()
    const bomb = await raw(port)
    bomb.socket.write(upgradeRequest({ 'Sec-WebSocket-Extensions': 'permessage-deflate' }))
    await new Promise<void>((resolve) => bomb.socket.once('data', () => resolve()))
    expect(bomb.received()).toMatch(/^HTTP\/1\.1 101 /)
    expect(bomb.received().toLowerCase()).not.toContain('permessage-deflate')
    bomb.socket.destroy()
  })

  test('a flood of pings from one client does not block other clients', async () => {
    const port = await listen()
    const flood = await upgraded(port)
    flood.socket.pause()
    const pings = Buffer.concat(
      Array.from({ length: 5_000 }, () => frame('x'.repeat(125), { opcode: 9 })),
    )
    for (let round = 0; round < 10; round++) flood.socket.write(pings)
    await stillServes(port)
    expect(callers[0]!.frames).toEqual([])
    flood.socket.destroy()
  })

  test('messages are decoded both when several arrive in one chunk and when they arrive byte by byte', async () => {
    const port = await listen()
    const each = await upgraded(port)
    each.socket.write(
      Buffer.concat([frame(Uint8Array.of(1, 49)), frame(Uint8Array.of(1, 50, 1, 51))]),
    )
    await callers[0]!.until('3')
    for (const byte of frame(Uint8Array.of(4, 52, 52, 52, 52))) {
      each.socket.write(Uint8Array.of(byte))
      await new Promise<void>((resolve) => setImmediate(resolve))
    }
    await callers[0]!.until('4444')
    expect(callers[0]!.lines).toEqual(['1', '2', '3', '4444'])
    each.socket.destroy()
  })

  test('a frame that is incomplete when the connection closes is not delivered', async () => {
    const port = await listen()
    const each = await upgraded(port)
    each.socket.end(
      Buffer.concat([
        frame(Uint8Array.of(1, 49)),
        frame(Uint8Array.of(3, 50, 50, 50)).subarray(0, 9),
      ]),
    )
    await callers[0]!.until((lines) => lines.some((line) => line.startsWith('closed')))
    expect(callers[0]!.frames).toHaveLength(1)
  })
})

describe('origins and paths:', () => {
  const allowed = { origins: ['https://good.test'], hosts: ['good.test'] }
  const status = async (headers: Record<string, string>, path?: string): Promise<string> => {
    const port = await listen(allowed)
    const each = await raw(port)
    each.socket.write(upgradeRequest(headers, path))
    await new Promise<void>((resolve) => each.socket.once('data', () => resolve()))
    const answer = each.received().slice(9, 12)
    each.socket.destroy()
    return answer
  }
  test.each([
    ['a request without an origin is accepted', {}, '101'],
    ['the allowed origin is accepted', { Origin: 'https://good.test' }, '101'],
    [
      'the allowed origin with an allowed Host is accepted',
      { Origin: 'https://good.test', Host: 'good.test:8080' },
      '101',
    ],
    [
      'the allowed origin with localhost as Host is accepted',
      { Origin: 'https://good.test', Host: 'localhost:1' },
      '101',
    ],
    [
      'the allowed origin with an IPv6 address as Host is accepted',
      { Origin: 'https://good.test', Host: '[::1]:1' },
      '101',
    ],
    ['another origin is refused', { Origin: 'https://evil.test' }, '403'],
    ['the null origin is refused', { Origin: 'null' }, '403'],
    ['an empty origin is refused', { Origin: '' }, '403'],
    ['the allowed origin with the http scheme is refused', { Origin: 'http://good.test' }, '403'],
    ['the allowed origin with another port is refused', { Origin: 'https://good.test:444' }, '403'],
    ['a subdomain of the allowed origin is refused', { Origin: 'https://sub.good.test' }, '403'],
    [
      'an origin that only starts with the allowed origin is refused',
      { Origin: 'https://good.test.evil.test' },
      '403',
    ],
    [
      'the allowed origin with an unknown Host is refused (DNS rebinding)',
      { Origin: 'https://good.test', Host: 'attacker.test' },
      '403',
    ],
  ])('%s', async (_name, headers, expected) => {
    expect(await status(headers)).toBe(expected)
  })

  test('an upgrade for an unknown path gets status 404', async () => {
    expect(await status({}, '/other')).toBe('404')
    expect(await status({}, '/?query=is+ignored')).toBe('101')
  })

  test('on a shared HTTP server, an upgrade that no handler claims gets status 404 after the handshake timeout', async () => {
    const server = await listening()
    const { port } = server.address() as AddressInfo
    await listen({ port: undefined, server, path: '/client' })
    // A second handler of the server's 'upgrade' event serves the path `/its`, and responds
    // asynchronously.
    const claimed = new Promise<Socket>((resolve) => {
      server.on('upgrade', ({ url }, socket) => void (url === '/its' && resolve(socket as Socket)))
    })
    const timers = clock.pending
    const other = await raw(port)
    other.socket.write(upgradeRequest({}, '/other'))
    const its = await raw(port)
    its.socket.write(upgradeRequest({}, '/its'))
    const own = await claimed
    own.write('HTTP/1.1 101 Switching Protocols\r\n\r\n')
    await clock.until(timers + 2)
    clock.advance(5_000)
    await other.closed
    expect(other.received()).toMatch(/^HTTP\/1\.1 404 /)
    expect(its.received()).not.toContain('404')
    expect(its.socket.closed).toBe(false)
    expect(clock.pending).toBe(timers)
    own.destroy()
  })

  test('a connection reset during an upgrade for an unknown path throws no error', async () => {
    const server = await listening()
    await listen({ port: undefined, server, path: '/client' })
    const asked = new Promise<Duplex>((resolve) => server.on('upgrade', (_, each) => resolve(each)))
    const stranger = await raw((server.address() as AddressInfo).port)
    stranger.socket.write(upgradeRequest({}, '/its'))
    const socket = await asked
    // An unhandled 'error' event on a socket would throw and crash the process.
    expect(() => socket.emit('error', new Error('read ECONNRESET'))).not.toThrow()
    stranger.socket.destroy()
    await stranger.closed
  })

  test.each([
    ['', '/client', '400'],
    [' for an unknown path', '/other', '404'],
  ])('an upgrade request with a body%s is refused', async (_name, path, expected) => {
    // Since version 24, Node passes a stream instead of the socket to the 'upgrade' event if the
    // request body has not arrived yet. This test simulates that behaviour.
    const front = await listening()
    const server = createServer()
    front.on('upgrade', (request, socket, head) => {
      socket.on('error', () => {})
      const stream = new Duplex({
        read: () => {},
        write: (chunk: Buffer, _encoding, done) => void socket.write(chunk, done),
      })
      try {
        server.emit('upgrade', request, stream, head)
      } catch {
        socket.destroy()
      }
    })
    await listen({ port: undefined, server, path: '/client' })
    const each = await raw((front.address() as AddressInfo).port)
    each.socket.write(upgradeRequest({ 'Content-Length': '5' }, path))
    await each.closed
    expect(each.received()).toMatch(new RegExp(`^HTTP/1\\.1 ${expected} `))
  })

  test('the peer port refuses browser requests with status 403', async () => {
    const a = await host('a')
    const page = await raw(a.transport.port!)
    page.socket.write(upgradeRequest({ Origin: 'http://127.0.0.1' }))
    await page.closed
    expect(page.received()).toMatch(/^HTTP\/1\.1 403 /)
  })

  test('a plain HTTP request gets status 426', async () => {
    const port = await listen()
    const each = await raw(port)
    each.socket.write('GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
    await each.closed
    expect(each.received()).toMatch(/^HTTP\/1\.1 426 /)
  })
})
