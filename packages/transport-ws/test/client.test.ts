// Tests client connections over WebSocket: the listener, the Node dialer and the browser dialer.
import { isQuorateError, type ClientDialer, type Connection } from '@quorate/core'
import { WebSocket } from 'ws'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { webSocketDialer as browserDialer } from '../src/browser.ts'
import { webSocketDialer, webSocketListener, type WebSocketListener } from '../src/index.ts'
import { bytes, Caller, context } from './rig.ts'

const servers: Caller[] = []
let listener: WebSocketListener
let address: string
const platform = globalThis as { WebSocket?: unknown }
const before = platform.WebSocket

beforeAll(async () => {
  // Node 20 has no global WebSocket, so use the compatible class from the `ws` library.
  platform.WebSocket = WebSocket
  listener = webSocketListener({ port: 0 })
  await listener.start(context('a'), (connection) => {
    const caller = new Caller()
    caller.connection = connection
    connection.send(bytes('welcome'))
    servers.push(caller)
    return caller
  })
  address = `ws://127.0.0.1:${listener.port}`
})

afterAll(async () => {
  await listener.close()
  platform.WebSocket = before
})

/**
 * In browsers, these global functions throw when they are called as methods of another object. This
 * helper makes the named functions behave that way, and returns a function that restores the
 * originals.
 */
function asInBrowser(...names: ('queueMicrotask' | 'setTimeout' | 'clearTimeout')[]): () => void {
  const kept = names.map((name) => [name, globalThis[name]] as const)
  for (const [name, real] of kept) {
    const strict = function (this: unknown, ...args: unknown[]): unknown {
      if (this !== undefined && this !== globalThis) throw new TypeError('Illegal invocation')
      return Reflect.apply(real, globalThis, args)
    }
    Object.assign(globalThis, { [name]: strict })
  }
  return () => Object.assign(globalThis, Object.fromEntries(kept))
}

describe('a listener with an authenticate callback', () => {
  const named = webSocketListener({
    port: 0,
    authenticate: async ({ headers: { authorization } }) => {
      if (authorization === 'broken') throw new Error('no quorum')
      return Promise.resolve(authorization === 'ada' ? 'ada' : undefined)
    },
  })
  const identities: (string | undefined)[] = []
  beforeAll(() =>
    named.start(context('a'), (connection) => {
      identities.push(connection.identity)
      connection.send(bytes('welcome'))
      return new Caller()
    }),
  )
  afterAll(() => named.close())
  const dial = async (headers?: Record<string, string>): Promise<void> => {
    const client = new Caller()
    const dialer = webSocketDialer({ headers })
    const connection = await dialer.dial(`ws://127.0.0.1:${named.port}`, client)
    await client.until('welcome')
    connection.close()
  }

  test('sets connection.identity to the result of the callback', async () => {
    await dial({ authorization: 'ada' })
    expect(identities).toEqual(['ada'])
  })

  test.each([
    ['UNAUTHORIZED if the client sends no credentials', undefined, 'UNAUTHORIZED'],
    [
      'UNAUTHORIZED if the client sends unknown credentials',
      { authorization: 'bob' },
      'UNAUTHORIZED',
    ],
    ['UNAVAILABLE if the callback throws', { authorization: 'broken' }, 'UNAVAILABLE'],
  ])('refuses a client with %s', async (_name, headers, code) => {
    const seen = identities.length
    await expect(dial(headers)).rejects.toMatchObject({ code })
    expect(identities).toHaveLength(seen)
  })
})

const dialers: [string, () => ClientDialer][] = [
  ['in Node', () => webSocketDialer()],
  ['in a browser', () => browserDialer()],
]

describe.each(dialers)('%s:', (_name, dialer) => {
  test('frames arrive in order in both directions, followed by the close reason', async () => {
    const client = new Caller()
    const connection = await dialer().dial(address, client)
    const server = servers.at(-1)!
    await client.until('welcome')
    for (let count = 0; count < 100; count++) connection.send(bytes(`${count}`))
    connection.send(new Uint8Array(300_000))
    connection.send(new Uint8Array(0))
    connection.close('done')
    expect(connection.send(bytes('late'))).toBe('dropped')
    await server.until('closed: done')
    await client.until('closed: done')
    // Connect another client, so that the first client has time to complete its closing handshake.
    const next = new Caller()
    const visit = await dialer().dial(address, next)
    await next.until('welcome')
    visit.close()
    expect(client.lines).toEqual(['welcome', 'closed: done'])
    expect(server.lines).toEqual([
      ...Array.from({ length: 100 }, (_, count) => `${count}`),
      '300000 bytes',
      '',
      'closed: done',
    ])
  })

  test('the dialer avoids "Illegal invocation" errors by not calling timer functions as methods', async () => {
    const client = new Caller()
    const restore = asInBrowser('queueMicrotask', 'setTimeout', 'clearTimeout')
    try {
      const connection = await dialer().dial(address, client)
      await client.until('welcome')
      expect(connection.send(bytes('hello'))).toBe('queued')
      await servers.at(-1)!.until('hello')
      connection.close('done')
      await client.until('closed: done')
    } finally {
      restore()
    }
  })

  test('the client receives the close reason when the server closes the connection', async () => {
    const client = new Caller()
    await dialer().dial(address, client)
    await client.until('welcome')
    servers.at(-1)!.connection!.close('enough')
    await client.until('closed: enough')
    await servers.at(-1)!.until('closed: enough')
    expect(client.lines).toEqual(['welcome', 'closed: enough'])
  })

  test('dial rejects with a typed error if the port is closed, the address is invalid or the dial is aborted', async () => {
    const code = async (promise: Promise<unknown>): Promise<unknown> => {
      const error = await promise.catch((cause: unknown) => cause)
      return isQuorateError(error) ? error.code : error
    }
    expect(await code(dialer().dial('ws://127.0.0.1:1', new Caller()))).toBe('UNAVAILABLE')
    expect(await code(dialer().dial('nonsense', new Caller()))).toBe('INVALID_ARGUMENT')
    expect(await code(dialer().dial(address, new Caller(), { signal: AbortSignal.abort() }))).toBe(
      'ABORTED',
    )
    const controller = new AbortController()
    const dialing = dialer().dial(address, new Caller(), { signal: controller.signal })
    controller.abort()
    expect(await code(dialing)).toBe('ABORTED')
  })
})

/** A browser WebSocket on a slow link. Its buffer drains only when the test calls `take`. */
class SlowSocket {
  static last: SlowSocket
  binaryType = ''
  bufferedAmount = 0
  sentBytes = 0
  onopen: (() => void) | null = null
  onmessage = null
  onerror = null
  onclose: ((event: { code: number; reason: string }) => void) | null = null
  constructor() {
    SlowSocket.last = this
    queueMicrotask(() => this.onopen?.())
  }
  send(message: Uint8Array): void {
    this.sentBytes += message.length
    this.bufferedAmount += message.length
  }
  take(bytesTaken: number): void {
    this.bufferedAmount = Math.max(0, this.bufferedAmount - bytesTaken)
  }
  close(): void {}
}

describe('a browser client that sends faster than its link allows', () => {
  const sending = async (
    frames = 30,
    bytes = 100_000,
  ): Promise<{ clock: ManualClock; connection: Connection }> => {
    const kept = platform.WebSocket
    platform.WebSocket = SlowSocket
    const clock = new ManualClock(setImmediate)
    const connection = await browserDialer({ clock }).dial('ws://127.0.0.1', new Caller())
    platform.WebSocket = kept
    for (let count = 0; count < frames; count++) {
      expect(connection.send(new Uint8Array(bytes))).toBe('queued')
    }
    await Promise.resolve()
    return { clock, connection }
  }

  test('drains its queue without another call to send', async () => {
    const { clock } = await sending()
    const socket = SlowSocket.last
    expect(socket.sentBytes).toBeLessThan(1_300_000)
    // Simulate an 8 Mbit/s link for 30 seconds. The 3 MB of frames need only 3 seconds.
    for (let passedMs = 0; passedMs < 30_000; passedMs += 10) {
      socket.take(10_000)
      clock.advance(10)
      await Promise.resolve()
    }
    expect(socket.sentBytes).toBeGreaterThan(3_000_000)
    expect(clock.pending).toBe(0)
  })

  test('sends a frame that was queued while an earlier frame still filled the socket buffer', async () => {
    const { clock, connection } = await sending(1, 2_000_000)
    const socket = SlowSocket.last
    clock.advance(50)
    const { sentBytes } = socket
    expect(connection.send(new Uint8Array(10))).toBe('queued')
    await Promise.resolve()
    socket.take(sentBytes)
    clock.advance(50)
    await Promise.resolve()
    expect(socket.sentBytes).toBeGreaterThan(sentBytes)
  })

  test('leaves no pending timer if the connection closes while frames are queued', async () => {
    const { clock } = await sending()
    // As in a browser, `bufferedAmount` stays above zero after the socket has closed.
    SlowSocket.last.onclose?.({ code: 1006, reason: '' })
    clock.advance(10)
    expect(clock.pending).toBe(0)
  })
})

test('closing a listener closes its client connections', async () => {
  const other = webSocketListener({ port: 0 })
  await other.start(context('a'), () => new Caller())
  const client = new Caller()
  await webSocketDialer().dial(`ws://127.0.0.1:${other.port}`, client)
  await other.close()
  await client.until('closed: the listener closes')
  expect(other.port).toBeUndefined()
})
