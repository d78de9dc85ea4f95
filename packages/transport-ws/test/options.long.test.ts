// Tests the options of the transport, the listener and the dialers: validation, defaults and the
// effect of each option.
import { getEventListeners, once } from 'node:events'
import { createServer, type Server } from 'node:http'
import { Server as TcpServer, Socket, type AddressInfo } from 'node:net'
import { createRandom, noMetrics, resolveLimits, type Metrics } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { webSocketDialer as browserDialer } from '../src/browser.ts'
import { webSocketDialer, webSocketListener, webSockets } from '../src/index.ts'
import type { WebSocketListenerOptions, WebSocketsOptions } from '../src/index.ts'
import { authority } from './certificates.ts'
import { raw, upgraded, upgradeRequest } from './raw.ts'
import { bytes, Caller, closeHosts, context, host, Inbox, Log, loggerTo } from './rig.ts'

const invalid = expect.objectContaining({ code: 'INVALID_OPTIONS' }) as Error
const atOnce = { signal: AbortSignal.abort() }
const cleanups: (() => unknown)[] = []

afterEach(async () => {
  vi.restoreAllMocks()
  vi.unstubAllGlobals()
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup()
  await closeHosts()
})

/** Starts an HTTP server on a free loopback port. */
async function serve(server: Server = createServer()): Promise<{ server: Server; url: string }> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => void sockets.push(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanups.push(() => {
    for (const socket of sockets) socket.destroy()
    return once(server.close(), 'close')
  })
  return { server, url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

async function listen(options: WebSocketListenerOptions = {}, limits = resolveLimits()) {
  const clock = new ManualClock(setImmediate)
  const log = new Log()
  const caller = new Caller()
  const listener = webSocketListener(options)
  cleanups.push(() => listener.close(atOnce))
  await listener.start(context('a', { clock, limits, logger: loggerTo(log) }), (connection) =>
    Object.assign(caller, { connection }),
  )
  return { listener, clock, log, caller, url: `ws://127.0.0.1:${listener.port}` }
}

/**
 * Advances the clock by `ms`. Returns the result of `look` after `ms - 1` milliseconds and its
 * result after `ms` milliseconds.
 */
function around<T>(clock: ManualClock, ms: number, look: () => T): [T, T] {
  clock.advance(ms - 1)
  const before = look()
  clock.advance(1)
  return [before, look()]
}

describe('option validation', () => {
  const limits = ['connectionsMax', 'connectionsPerAddressMax']
  const times = ['checkIntervalMs', 'handshakeTimeoutMs']
  const sizes = ['frameBytesMax', 'queueBytesMax']
  const each = (names: readonly string[]): object[] =>
    [...names, 'unknown'].flatMap((name) =>
      [0, -1, Number.NaN, Number.POSITIVE_INFINITY].map((value) => ({ [name]: value })),
    )

  test('rejects an unknown key in the listen option', () => {
    const misspelt = { host: '127.0.0.1', prot: 0 }
    expect(() => webSockets({ listen: misspelt })).toThrow(invalid)
    const address = { address: '127.0.0.1', family: 'IPv4', port: 0 }
    expect(webSockets({ listen: address })).toBeDefined()
  })

  test('rejects unknown options and out-of-range numbers when a transport or dialer is created', () => {
    const backoffs = [{ backoff: { baseMs: 0 } }, { backoff: { maxMs: -1 } }]
    for (const options of [...each([...limits, ...times]), ...backoffs]) {
      expect(() => webSockets(options)).toThrow(invalid)
    }
    for (const options of each([...sizes, 'timeoutMs', 'checkIntervalMs'])) {
      expect(() => webSocketDialer(options)).toThrow(invalid)
      expect(() => browserDialer(options)).toThrow(invalid)
    }
    for (const options of [{ tls: {} }, { headers: {} }, { checkIntervalMs: 1 }]) {
      expect(() => browserDialer(options as object)).toThrow(invalid)
    }
  })

  test.each<[string, string]>([
    ...[...limits, ...times, ...sizes, 'waitingBytesMax'].map((name): [string, string] => [
      `0 for the listener option ${name}`,
      name,
    ]),
    ['an unknown listener option', 'unknown'],
  ])('rejects %s', async (_label, name) => {
    await expect(listen({ [name]: 0 })).rejects.toEqual(invalid)
  })

  test.each([70_000, -1, 1.5])('rejects the port %d', async (port) => {
    await expect(listen({ port })).rejects.toEqual(invalid)
  })

  test('rejects a string that is not a valid port', async () => {
    await expect(host('a', { listen: '70000' as never })).rejects.toEqual(invalid)
    await host('a', { listen: '0' as never })
  })

  test.each([false, null])('treats listen: %s as a request to open no port', async (none) => {
    const { transport } = await host('a', { listen: none as never })
    expect(transport.port).toBeUndefined()
  })

  test.each([false, null])('treats server: %s as if no server were supplied', async (none) => {
    const where = { port: 0, server: none as never }
    const { transport } = await host('a', { listen: where })
    const { listener } = await listen(where)
    expect([transport.port, listener.port]).not.toContain(undefined)
  })

  test.each([
    ['a wss:// peer address without the tls option', 'wss://127.0.0.1', undefined],
    ['a ws:// peer address with the tls option', 'ws://127.0.0.1', {}],
    ['an http:// peer address', 'http://127.0.0.1', undefined],
    ['a peer address that is not a URL', 'nonsense', undefined],
  ])('rejects %s', (_name, url, tls) => {
    expect(() => webSockets({ tls, peers: { b: url } })).toThrow(invalid)
    expect(() => webSockets({ tls }).setPeer('b', url)).toThrow(invalid)
  })

  test('rejects an invalid peer name', () => {
    const refused = expect.objectContaining({ code: 'INVALID_ARGUMENT' }) as Error
    expect(() => webSockets({ peers: { 'a/b': '' } })).toThrow(refused)
    expect(() => webSockets().setPeer('a/b', '')).toThrow(refused)
  })

  test('rejects a secret under 16 bytes and a list of more than four secrets', () => {
    const secrets = ['1', '2', '3', '4', '5'].map((digit) => digit.repeat(16))
    const authenticated = (secret: WebSocketsOptions['secret']): boolean =>
      webSockets({ secret }).supports.authenticated
    expect([undefined, secrets.slice(0, 4), 'ä'.repeat(8)].map(authenticated)).toEqual([
      false,
      true,
      true,
    ])
    for (const secret of [secrets, new Uint8Array(15), [secrets[0]!, 'short']]) {
      expect(() => webSockets({ secret })).toThrow(invalid)
      expect(() => webSockets({ secret: secrets[0] }).reload({ secret })).toThrow(invalid)
    }
    expect(() => webSockets().reload({ secret: secrets[0] })).toThrow(invalid)
  })

  test('rejects a number as a secret', () => {
    expect(() => webSockets({ secret: 123_456 as never })).toThrow(invalid)
  })
})

describe.each(['transport', 'listener'] as const)('a %s', (of) => {
  const open = async (where: WebSocketListenerOptions, more: object = {}) => {
    if (of === 'listener') {
      const { listener, clock, log } = await listen({ ...where, ...more })
      return { part: listener, clock, log }
    }
    const clock = new ManualClock(setImmediate)
    const { transport, log } = await host('a', { listen: where, ...more }, { clock })
    cleanups.push(() => transport.close(atOnce))
    return { part: transport, clock, log }
  }

  test('binds to loopback unless another address is given', async () => {
    const listened = vi.spyOn(TcpServer.prototype, 'listen')
    await open({})
    await open({ host: 'localhost' })
    expect(listened.mock.calls).toMatchObject([
      [{ host: '127.0.0.1' }, {}],
      [{ host: 'localhost' }, {}],
    ])
  })

  test('accepts WebSocket upgrades only on its configured path', async () => {
    const { server } = await serve()
    const { part } = await open({ server, path: '/peers' })
    const statuses = []
    for (const path of ['/peers', '/peers?x=1', '/', '/peers/more']) {
      const { socket, received } = await raw(part.port!)
      socket.write(upgradeRequest({}, path))
      await once(socket, 'data')
      statuses.push(received().split(' ')[1])
    }
    expect(statuses).toEqual(['101', '101', '404', '404'])
    await part.close(atOnce)
    expect([server.listening, server.listenerCount('upgrade')]).toEqual([true, 0])
  })

  test.each([
    [
      `${of === 'transport' ? '64' : '1,000'} connections from one IP address by default`,
      {},
      true,
      of === 'transport' ? 64 : 1_000,
    ],
    [
      `${of === 'transport' ? '256' : '10,000'} connections in total by default`,
      {},
      false,
      of === 'transport' ? 256 : 10_000,
    ],
    [
      'connectionsPerAddressMax connections from one IP address',
      { connectionsPerAddressMax: 2 },
      true,
      2,
    ],
    ['connectionsMax connections in total', { connectionsMax: 3 }, false, 3],
  ])('admits at most %s', async (_name, options, isOneAddress, expected) => {
    const server = createServer()
    const { log } = await open({ server }, options)
    let arrived = 0
    while (log.lines.length === 0 && arrived <= expected) {
      // This fake socket is never connected. It ignores `end`, so it keeps counting as open.
      const socket = Object.assign(new Socket(), { end() {} })
      arrived++
      Object.defineProperty(socket, 'remoteAddress', { value: isOneAddress ? '' : `${arrived}` })
      server.emit('upgrade', { url: '/', headers: {}, socket }, socket, Buffer.alloc(0))
    }
    expect([arrived - 1, log.lines.length]).toEqual([expected, 1])
  })

  test.each([
    ['five seconds by default', undefined, 5_000],
    ['the configured handshakeTimeoutMs', 700, 700],
  ])('closes a silent socket after %s', async (_name, handshakeTimeoutMs, ms) => {
    const { part, clock, log } = await open({}, { handshakeTimeoutMs })
    const { closed } = await raw(part.port!)
    await clock.until(2)
    expect(around(clock, ms, () => log.lines.length)).toEqual([0, 1])
    await closed
  })

  test('releases its port on close even if a silent socket is still connected', async () => {
    const { part, clock } = await open({})
    await expect(part.start(context('a'), new Inbox() as never)).rejects.toThrow(TypeError)
    const { closed } = await raw(part.port!)
    await clock.until(2)
    await Promise.all([part[Symbol.asyncDispose](), closed])
    expect([part.status, part.port, clock.pending]).toEqual(['closed', undefined, 0])
  })
})

describe('a transport', () => {
  test.each([
    ['every three seconds by default', undefined, 3_000],
    ['at the configured checkIntervalMs', 500, 500],
  ])('runs a liveness check %s', async (_name, checkIntervalMs, ms) => {
    const clock = new ManualClock(setImmediate)
    const b = await host('b', { peers: { a: '' } })
    const a = await host('a', { peers: { b: b.url }, checkIntervalMs }, { clock })
    clock.advance(0)
    await a.inbox.until('b reachable')
    // Three failed checks in a row make the peer unreachable. The first check passes, because the
    // handshake counts as traffic. The next three checks fail, because no pong can arrive while the
    // clock advances synchronously.
    expect(around(clock, 4 * ms, () => a.inbox.lines.at(-1))).toEqual([
      'b reachable',
      'b unreachable',
    ])
  })

  test.each([
    ['from 100 ms up to one second by default', undefined, [100, 200, 400, 800, 1_000, 1_000]],
    [
      'from 100 ms up to the configured backoff.maxMs',
      { maxMs: 10_000 },
      [100, 200, 400, 800, 1_600, 3_200, 6_400, 10_000],
    ],
    [
      'from the configured backoff.baseMs up to backoff.maxMs',
      { baseMs: 30, maxMs: 100 },
      [30, 60, 100, 100],
    ],
  ])('doubles its maximum redial delay %s', async (_name, backoff, expected) => {
    const clock = new ManualClock(setImmediate)
    const { url } = await serve(createServer((_, response) => void response.writeHead(500).end()))
    const random = { ...createRandom(1), fraction: () => 1, fork: () => random }
    const options = { peers: { b: url }, backoff, checkIntervalMs: 1e9, handshakeTimeoutMs: 77 }
    const a = await host('a', options, { clock, random })
    const timers = vi.spyOn(clock, 'setTimer')
    for (const [attempt, ms] of [0, ...expected.slice(0, -1)].entries()) {
      clock.advance(ms)
      await a.log.until((lines) => lines.length > attempt)
    }
    expect(timers.mock.calls.map(([ms]) => ms)).toEqual(expected.flatMap((ms) => [77, ms]))
  })

  test('applies setPeer calls both before and after start', async () => {
    const [b, c] = [await host('b', { peers: { a: '' } }), await host('c', { peers: { a: '' } })]
    const clock = new ManualClock(setImmediate)
    const a = webSockets({ peers: { a: b.url, removed: b.url, c: '' } })
    cleanups.push(() => a.close(atOnce))
    a.setPeer('removed', undefined)
    a.setPeer('b', b.url)
    const inbox = new Inbox()
    await a.start(context('a', { clock }), inbox)
    a.setPeer('a', b.url)
    // Two timers are pending: one for the liveness check and one for dialing b.
    expect([clock.pending, a.port]).toEqual([2, undefined])
    clock.advance(0)
    await inbox.until('b reachable')
    a.setPeer('b', c.url)
    a.setPeer('c', c.url)
    clock.advance(0)
    await inbox.until('c reachable')
    expect(inbox.lines).toEqual(['b reachable', 'c reachable'])
  })

  test('records metrics for bytes, connections, dropped frames and refusals', async () => {
    const values: Record<string, number> = {}
    const short = (name: string): string => name.replace('quorate_transport_', '')
    const metrics: Metrics = {
      ...noMetrics,
      counter: (name) => ({
        add: (by = 1) => void (values[short(name)] = (values[short(name)] ?? 0) + by),
      }),
      gauge: (name) => ({ set: (value) => void (values[short(name)] = value) }),
    }
    const b = await host('b', { peers: { a: '' } })
    const a = await host('a', { peers: { b: b.url } }, { metrics })
    await Promise.all([a.inbox.until('b reachable'), b.inbox.until('a reachable')])
    a.transport.send('b', bytes('12345'))
    a.transport.send('unknown', bytes('x'))
    b.transport.send('a', bytes('123'))
    await a.inbox.until('b:123')
    const lost = await raw(a.transport.port!)
    lost.socket.write(upgradeRequest({}, '/elsewhere'))
    await lost.closed
    const { socket } = await upgraded(a.transport.port!)
    socket.destroy()
    await a.log.until((lines) => lines.some((line) => line.includes('gave way')))
    expect(values).toEqual({
      connections: 1,
      sent_bytes_total: 7,
      received_bytes_total: 5,
      dropped_frames_total: 1,
      rejected_sockets_total: 1,
      refused_handshakes_total: 1,
    })
    await b.transport.close()
    await a.inbox.until('b unreachable')
    expect(values['connections']).toBe(0)
  })

  test('that uses TLS refuses a peer without a certificate, even on a caller-supplied HTTP server', async () => {
    const ca = await authority('ours')
    const tls = { ca: ca.cert, ...(await ca.issue({ uri: 'quorate://c/b' })) }
    const { server, url } = await serve()
    const b = await host('b', { tls, listen: { server }, peers: { a: '' } })
    await host('a', { peers: { b: url } })
    await b.log.until((lines) => lines.length + b.inbox.lines.length > 0)
    expect([b.log.lines[0], b.inbox.lines]).toEqual([expect.stringContaining('no certificate'), []])
  })

  test('keeps its old secret if a reload has a new secret but unusable certificates', async () => {
    const ca = await authority('ours')
    const tlsOf = async (id: string) => ({
      ca: ca.cert,
      ...(await ca.issue({ uri: `quorate://c/${id}` })),
    })
    const secret = 'the secret of the first year'
    const b = await host('b', { tls: await tlsOf('b'), secret, peers: { a: '' } })
    const tls = await tlsOf('a')
    const a = await host('a', { tls, secret, listen: undefined })
    const unusable = { tls: { ...tls, key: 'cut off' }, secret: 'the secret of the second year' }
    for (const { transport } of [a, b]) expect(() => transport.reload(unusable)).toThrow(invalid)
    a.transport.setPeer('b', b.url)
    await a.inbox.until('b reachable')
  })
})

describe('a listener', () => {
  test.each([
    ['every ten seconds by default', undefined, 10_000],
    ['at the configured checkIntervalMs', 500, 500],
  ])('runs a liveness check %s', async (_name, checkIntervalMs, ms) => {
    const { listener, clock, caller } = await listen({ checkIntervalMs })
    await upgraded(listener.port!)
    expect(around(clock, 4 * ms, () => caller.lines.length)).toEqual([0, 1])
  })

  test.each([
    ['the host’s frame size limit by default', {}, 8_192],
    ['its own frameBytesMax if that option is set', { frameBytesMax: 100 }, 100],
  ])('accepts frames up to %s', async (_name, options, size) => {
    const limits = resolveLimits({ frameBytesMax: 8_192, commandBytesMax: 1, messageBytesMax: 1 })
    const { url, caller } = await listen(options, limits)
    const connection = await webSocketDialer().dial(url, new Caller())
    connection.send(new Uint8Array(size))
    await caller.until(`${size} bytes`)
    connection.send(new Uint8Array(size + 1))
    await caller.until((lines) => lines.length === 2)
    expect(caller.lines[1]).toMatch(/^closed: .*over the limit/)
  })

  test.each([
    ['refuses a browser request by default', {}, '127.0.0.1', '403'],
    [
      'refuses a browser request from an allowed origin if its Host header is not allowed',
      { origins: ['https://app.test'] },
      'store.test',
      '403',
    ],
    [
      'ignores the case and port of the Host header when it checks the hosts option',
      { origins: ['https://app.test'], hosts: ['store.test'] },
      'Store.Test:80',
      '101',
    ],
    [
      'ignores the case of the names in the hosts option',
      { origins: ['https://app.test'], hosts: ['Store.Test'] },
      'store.test',
      '101',
    ],
    [
      'refuses a browser request whose Host header only starts with a loopback address',
      { origins: ['https://app.test'] },
      '127.0.0.1.store.test',
      '403',
    ],
    [
      'accepts a browser request for a loopback address even if the hosts option contains undefined',
      { origins: ['https://app.test'], hosts: [undefined as never] },
      '127.0.0.1',
      '101',
    ],
    [
      'accepts a browser request from an allowed origin that is configured as a single string',
      { origins: 'https://app.test' as never },
      '127.0.0.1',
      '101',
    ],
    [
      'refuses an origin that is only a prefix of the configured origins string',
      { origins: 'https://app.testing' as never },
      '127.0.0.1',
      '403',
    ],
  ])('%s', async (_name, options, Host, status) => {
    const { listener } = await listen(options)
    const { socket, received } = await raw(listener.port!)
    socket.write(upgradeRequest({ Origin: 'https://app.test', Host }))
    await once(socket, 'data')
    expect(received().split(' ')[1]).toBe(status)
  })

  test('buffers up to 256 MiB for its clients by default', async () => {
    const { listener, caller } = await listen({ queueBytesMax: 1e9 })
    const { socket } = await upgraded(listener.port!)
    socket.pause()
    const mebibyte = new Uint8Array(1_048_576)
    const ends = []
    // The connection must stay open after 255 MiB, and be closed after 300 MiB. The margin above
    // 256 MiB is needed because the operating system's buffers absorb a few frames.
    for (const frames of [255, 45]) {
      for (let sent = 0; sent < frames; sent++) caller.connection!.send(mebibyte)
      await new Promise((resolve) => setImmediate(resolve))
      ends.push(caller.lines.length)
    }
    expect(ends).toEqual([0, 1])
    socket.destroy()
  })

  test('releases its port if it is closed while binding', async () => {
    const listener = webSocketListener()
    const starting = listener.start(context('a'), () => new Caller())
    await Promise.all([
      expect(starting).rejects.toMatchObject({ code: 'CLOSED' }),
      listener.close(),
    ])
    expect([listener.status, listener.port]).toEqual(['closed', undefined])
  })

  test('waits up to one second for a client’s close frame during close()', async () => {
    for (const ends of ['time', 'signal']) {
      const { listener, clock } = await listen()
      await upgraded(listener.port!)
      const terminated = vi.spyOn(WebSocket.prototype, 'terminate').mockClear()
      const stop = new AbortController()
      const closing = listener.close({ signal: stop.signal })
      clock.advance(999)
      expect([listener.status, terminated.mock.calls.length]).toEqual(['closing', 0])
      if (ends === 'time') clock.advance(1)
      else stop.abort()
      await closing
      expect(clock.pending).toBe(0)
    }
  })

  test('presents a reloaded certificate to new clients, and keeps existing connections', async () => {
    const [first, second] = [await authority('first'), await authority('second')]
    const { listener, caller } = await listen({ tls: await first.issue({ dns: 'localhost' }) })
    const url = `wss://127.0.0.1:${listener.port}`
    const dial = (ca: string) => {
      const tls = { ca, servername: 'localhost' }
      return webSocketDialer({ tls }).dial(url, new Caller())
    }
    const kept = await dial(first.cert)
    await expect(dial(second.cert)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    listener.reload(await second.issue({ dns: 'localhost' }))
    await dial(second.cert)
    await expect(dial(first.cert)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    kept.send(bytes('still here'))
    await caller.until('still here')
    const plain = await listen()
    plain.listener.reload(await second.issue({ dns: 'localhost' }))
    expect(plain.log.lines).toEqual([expect.stringContaining('were not replaced')])
  })
})

describe.each([
  ['in Node', webSocketDialer],
  ['in a browser', browserDialer],
])('a dialer %s', (_name, dialerOf) => {
  const dial = (url: string, options: Parameters<typeof browserDialer>[0], to = new Caller()) => {
    vi.stubGlobal('WebSocket', WebSocket)
    return dialerOf(options).dial(url, to)
  }

  test.each([
    ['five seconds by default', undefined, 5_000],
    ['the configured timeoutMs', 300, 300],
  ])('times out and closes its socket after %s', async (_name, timeoutMs, ms) => {
    const { server, url } = await serve()
    const clock = new ManualClock(setImmediate)
    const caller = new Caller()
    const failure = dial(url, { clock, timeoutMs }, caller).catch((error: unknown) => error)
    const [, socket] = (await once(server, 'upgrade')) as [unknown, Socket]
    expect(around(clock, ms, () => clock.pending)).toEqual([1, 0])
    await once(socket.resume(), 'end')
    expect([await failure, caller.lines]).toMatchObject([{ code: 'UNAVAILABLE' }, []])
  })

  test.each([
    ['16 MiB by default', undefined, 16_777_216],
    ['the configured frameBytesMax', 100, 100],
  ])('drops outgoing frames larger than %s', async (_name, frameBytesMax, size) => {
    const { url } = await listen()
    const connection = await dial(url, { frameBytesMax })
    const outcomes = [size + 1, size].map((length) => connection.send(new Uint8Array(length)))
    expect(outcomes).toEqual(['dropped', 'queued'])
  })

  test.each([
    ['8 MiB by default', undefined, 8_388_608],
    ['the configured queueBytesMax', 1_000, 1_000],
  ])('limits its send queue to %s', async (_name, queueBytesMax, size) => {
    const { url, caller } = await listen({ queueBytesMax })
    for (const connection of [await dial(url, { queueBytesMax }), caller.connection!]) {
      // Each queued frame counts toward the limit with its length plus 64 bytes of overhead.
      const outcomes = [0, size - 63, size - 64].map((n) => connection.send(new Uint8Array(n)))
      expect(outcomes).toEqual(['queued', 'dropped', 'queued'])
    }
  })

  test.each([
    ['a text message', 'a text message', 'text'],
    ['a frame over the size limit', 'over the limit', Uint8Array.of(3, 1, 2, 3)],
  ])(
    'closes the connection and reports the reason if it receives %s',
    async (_name, reason, message) => {
      const { server, url } = await serve()
      const closed = new Promise((resolve) => {
        new WebSocketServer({ server }).on('connection', (ws) =>
          ws.on('close', resolve).send(message),
        )
      })
      const caller = new Caller()
      await dial(url, { frameBytesMax: 2 }, caller)
      await closed
      expect(caller.lines).toEqual([expect.stringContaining(reason)])
    },
  )

  test('removes its abort listener and cancels its connect timeout once it is connected', async () => {
    const { url, caller } = await listen()
    const clock = new ManualClock(setImmediate)
    const { signal } = new AbortController()
    vi.stubGlobal('WebSocket', WebSocket)
    const connection = await dialerOf({ clock }).dial(url, new Caller(), { signal })
    clock.advance(5_000)
    connection.send(bytes('still here'))
    await caller.until((lines) => lines.length > 0)
    expect([caller.lines, getEventListeners(signal, 'abort')]).toEqual([['still here'], []])
  })

  test('escapes and truncates a long non-ASCII close reason', async () => {
    const { url, caller } = await listen()
    const clock = new ManualClock(setImmediate)
    const connection = await dial(url, { clock })
    connection.close(`why\n${'ä'.repeat(200)}`)
    await caller.until((lines) => lines.length > 0)
    expect(caller.lines[0]).toMatch(/^closed: why[\x20-\x7e]{120}$/)
    await vi.waitUntil(() => clock.pending === 0, { interval: 1, timeout: 60_000 })
  })
})

describe('a dialer', () => {
  test.each([
    ['every ten seconds by default', undefined, 10_000],
    ['at the configured checkIntervalMs', 500, 500],
  ])('runs a liveness check %s', async (_name, checkIntervalMs, ms) => {
    const { url } = await listen()
    const clock = new ManualClock(setImmediate)
    const caller = new Caller()
    await webSocketDialer({ clock, checkIntervalMs }).dial(url, caller)
    expect(around(clock, 4 * ms, () => caller.lines.length)).toEqual([0, 1])
  })

  test.each([
    [403, 'UNAUTHORIZED'],
    [404, 'UNAVAILABLE'],
    [302, 'UNAVAILABLE'],
  ])(
    'reports HTTP status %i as %s, and does not follow the Location header',
    async (status, code) => {
      const { url: location } = await listen()
      const { url } = await serve(
        createServer((_, response) => void response.writeHead(status, { location }).end()),
      )
      await expect(webSocketDialer().dial(url, new Caller())).rejects.toMatchObject({ code })
    },
  )

  test('fails with NOT_SUPPORTED in a browser that has no WebSocket', async () => {
    vi.stubGlobal('WebSocket', undefined)
    await expect(browserDialer().dial('ws://127.0.0.1', new Caller())).rejects.toMatchObject({
      code: 'NOT_SUPPORTED',
    })
  })
})
