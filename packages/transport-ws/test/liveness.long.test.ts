// Tests the periodic liveness checks against peers that never read, peers that read slowly, and
// links so slow that one message takes longer than the liveness timeout.
//
// A connection is closed after three failed checks in a row. A check fails if nothing has arrived,
// or if data waits in the send buffer and the peer shows no sign of reading. A pong is such a sign,
// so a receiver also sends unsolicited pongs (pongs that answer no ping). A pong can be queued
// behind the peer's own data. A check therefore tolerates a missing pong while much data arrives,
// up to a limit on the bytes received.
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { defaultLimits } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { webSocketDialer, webSocketListener } from '../src/index.ts'
import { Liveness } from '../src/liveness.ts'
import { Caller, closeHosts, context, host } from './rig.ts'

function watched(frameBytesMax = defaultLimits.frameBytesMax) {
  const socket = { bytesRead: 0, bytesWritten: 0, writableLength: 0, writableNeedDrain: false }
  /** The write callback of each unsolicited pong. */
  const reports: (() => void)[] = []
  const pong = (_data: undefined, _mask: undefined, written: () => void) => reports.push(written)
  const ws = { readyState: WebSocket.OPEN, ping() {}, pong, on() {} }
  const liveness = new Liveness(
    ws as unknown as WebSocket,
    socket as unknown as Socket,
    frameBytesMax,
  )
  return { socket, reports, check: () => liveness.check() }
}

test('a peer that sends but never reads is disconnected after exactly three failed liveness checks', () => {
  const { socket, check } = watched()
  Object.assign(socket, { bytesWritten: 1_000, writableLength: 600 })
  check()
  for (let count = 0; count < 3; count++) {
    socket.bytesRead += 10
    expect(check()).toBe(count < 2 ? undefined : 'the other side does not read')
  }
})

test('a peer that reads a little between liveness checks stays connected', () => {
  const { socket, check } = watched()
  Object.assign(socket, { bytesWritten: 1_000, writableLength: 900 })
  for (let count = 0; count < 20; count++) {
    socket.bytesRead += 10
    socket.writableLength -= 1
    expect(check()).toBeUndefined()
  }
})

test('a receiver sends one unsolicited pong at a time, even if its send buffer is full', () => {
  const { socket, reports, check } = watched()
  socket.writableNeedDrain = true
  const receive = (): number => {
    socket.bytesRead += 100_000
    check()
    return reports.length
  }
  expect([receive(), receive()]).toEqual([1, 1])
  reports[0]!()
  expect(receive()).toBe(2)
})

test('a peer with a late pong is not disconnected for data that it sent while the local send buffer was empty', () => {
  const { socket, check } = watched()
  socket.bytesRead += 40_000_000
  check()
  Object.assign(socket, { bytesWritten: 1_000, writableLength: 600 })
  for (let count = 0; count < 16; count++) {
    socket.bytesRead += 1_000_000
    expect(check()).toBeUndefined()
  }
})

test.each([
  ['16 MiB', 16_777_216],
  ['64 MiB', 67_108_864],
])(
  'a peer that sends no pong is disconnected after sending about 16 MiB more than the frame size limit of %s',
  (_name, frameBytesMax) => {
    const { socket, check } = watched(frameBytesMax)
    Object.assign(socket, { bytesWritten: 1_000, writableLength: 600 })
    check()
    let received = 0
    for (; check() === undefined && received < 1e9; received += 1_000_000) {
      socket.bytesRead += 1_000_000
    }
    // A pong can be queued behind one frame of the maximum size, and also behind the data in socket
    // and proxy buffers. The check allows 16 MiB for these buffers.
    expect(received).toBeGreaterThan(frameBytesMax + 16_000_000)
    expect(received).toBeLessThan(frameBytesMax + 30_000_000)
  },
)

/**
 * Starts a TCP proxy to `port` that can throttle one direction: `there` is towards the server, and
 * `back` is towards the client. While `slow` is set on the returned object, data in the throttled
 * direction is forwarded only when the test calls `carry`.
 */
async function lineTo(port: number, direction: 'there' | 'back') {
  const waiting: Buffer[] = []
  let sender: Socket | undefined
  let receiver: Socket | undefined
  const line = {
    port: 0,
    slow: false,
    /** Forwards at most `bytesMax` bytes. */
    carry(bytesMax: number): void {
      for (let left = bytesMax; left > 0 && waiting.length > 0;) {
        const next = waiting.shift()!
        receiver!.write(next.subarray(0, left))
        if (next.length > left) waiting.unshift(next.subarray(left))
        left -= next.length
      }
      if (waiting.length === 0) sender!.resume()
    },
    cut: (): void => void sender?.destroy(),
    close: () => new Promise((resolve) => server.close(resolve)),
  }
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    const [from, to] = direction === 'there' ? [near, far] : [far, near]
    ;[sender, receiver] = [from, to]
    from.on('data', (chunk) => {
      if (!line.slow) return void to.write(chunk)
      waiting.push(chunk)
      // Apply backpressure to the sender instead of only buffering its data.
      from.pause()
    })
    to.on('data', (chunk) => void from.write(chunk))
    for (const socket of [near, far]) {
      socket.setNoDelay(true)
      socket.on('error', () => {})
      socket.on('close', () => [near, far].forEach((each) => each.destroy()))
    }
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  line.port = (server.address() as AddressInfo).port
  return line
}

describe('over a 1 Mbit/s link, an 8 MB message', () => {
  const message = new Uint8Array(8_000_000)
  afterEach(closeHosts)

  /**
   * Runs up to 60 rounds, and returns whether the message has arrived. Each round forwards three
   * seconds' worth of traffic, and then advances the clock by three seconds.
   */
  const carried = async (
    line: Awaited<ReturnType<typeof lineTo>>,
    clock: ManualClock,
    { frames }: { readonly frames: readonly Uint8Array[] },
  ): Promise<boolean> => {
    for (let round = 0; round < 60 && frames.length === 0; round++) {
      // Yield to the event loop so that the sockets do I/O without the manual clock advancing.
      for (let turn = 0; turn < 300; turn++) {
        line.carry(1_250)
        await new Promise<void>((done) => setImmediate(done))
      }
      clock.advance(3_000)
    }
    return frames.length === 1
  }

  test('reaches a host without a disconnect', async () => {
    const clock = new ManualClock(setImmediate)
    const b = await host('b', { peers: { a: '' } })
    const line = await lineTo(b.transport.port!, 'there')
    const a = await host('a', { peers: { b: `ws://127.0.0.1:${line.port}` } }, { clock })
    clock.advance(0)
    await a.inbox.until('b reachable')
    line.slow = true
    expect(a.transport.send('b', message)).toBe('queued')
    expect(await carried(line, clock, b.inbox)).toBe(true)
    expect(a.inbox.lines).toEqual(['b reachable'])
    await closeHosts()
    await line.close()
  })

  test('reaches a client without a disconnect', async () => {
    const clock = new ManualClock(setImmediate)
    const server = new Caller()
    const listener = webSocketListener({
      port: 0,
      queueBytesMax: 16_000_000,
      checkIntervalMs: 3_000,
    })
    await listener.start(context('a', { clock }), (connection) => {
      server.connection = connection
      return server
    })
    const line = await lineTo(listener.port!, 'back')
    const client = new Caller()
    const connection = await webSocketDialer().dial(`ws://127.0.0.1:${line.port}`, client)
    line.slow = true
    expect(server.connection!.send(message)).toBe('queued')
    expect(await carried(line, clock, client)).toBe(true)
    expect(server.lines).toEqual([])
    connection.close()
    await listener.close()
    await line.close()
  })
})

describe('over a 230 kbit/s link, the connection to a host stays open', () => {
  afterEach(closeHosts)

  /** Sends the frames, forwards 30 seconds' worth of traffic, and returns the sender's events. */
  const eventsOf = async (frames: Uint8Array[], receiverChecks: boolean): Promise<string[]> => {
    const clock = new ManualClock(setImmediate)
    const limits = { ...defaultLimits, frameBytesMax: 33_554_432 }
    const ofReceiver = { limits, clock: receiverChecks ? clock : new ManualClock(setImmediate) }
    const b = await host('b', { peers: { a: '' } }, ofReceiver)
    const line = await lineTo(b.transport.port!, 'there')
    const a = await host('a', { peers: { b: `ws://127.0.0.1:${line.port}` } }, { limits, clock })
    clock.advance(0)
    await a.inbox.until('b reachable')
    line.slow = true
    for (const frame of frames) expect(a.transport.send('b', frame)).toBe('queued')
    for (let round = 0; round < 10; round++) {
      for (let turn = 0; turn < 300; turn++) {
        line.carry(288)
        await new Promise<void>((done) => setImmediate(done))
      }
      clock.advance(3_000)
    }
    const events = [...a.inbox.lines]
    line.cut()
    await Promise.all([a, b].map((each) => each.transport.close({ signal: AbortSignal.abort() })))
    await line.close()
    return events
  }

  test('when messages are just under 256 KiB and the receiver sends no unsolicited pongs', async () => {
    const frames = Array.from({ length: 8 }, () => new Uint8Array(250_000))
    expect(await eventsOf(frames, false)).toEqual(['b reachable'])
  })

  test('when each fragment of a message takes longer than three liveness checks to arrive', async () => {
    expect(await eventsOf([new Uint8Array(30_000_000)], true)).toEqual(['b reachable'])
  })
})

describe.each([
  ['to the server', 'there'],
  ['to the client', 'back'],
] as const)('while a large frame on its way %s is stuck in a proxy:', (_name, slow) => {
  const large = new Uint8Array(16_000_000)
  // A ping follows each of these frames. The resulting 70 pongs wait behind the large frame. With
  // its automatic pongs, the `ws` library would close the connection once 60 pongs are pending.
  const others = Array.from({ length: 70 }, () => new Uint8Array(262_144))
  const signal = AbortSignal.abort()
  afterEach(closeHosts)

  test('the sender keeps receiving frames on a peer connection', async () => {
    const clock = new ManualClock(setImmediate)
    const b = await host('b', { peers: { a: '' } }, { clock })
    const line = await lineTo(b.transport.port!, slow)
    const a = await host('a', { peers: { b: `ws://127.0.0.1:${line.port}` } }, { clock })
    clock.advance(0)
    await a.inbox.until('b reachable')
    const [from, to] = slow === 'there' ? [a, b] : [b, a]
    const lost = `${to.id} unreachable`
    line.slow = true
    from.transport.send(to.id, large)
    for (const frame of others) to.transport.send(from.id, frame)
    await from.inbox.until((lines) => lines.includes(lost) || lines.length > others.length)
    expect(from.inbox.lines).not.toContain(lost)
    line.slow = false
    line.carry(Infinity)
    await to.inbox.until(`${from.id}:${large.length} bytes`)
    await Promise.all([a, b].map((each) => each.transport.close({ signal })))
    await line.close()
  })

  test('the sender keeps receiving frames on a client connection', async () => {
    const clock = new ManualClock(setImmediate)
    const [server, client] = [new Caller(), new Caller()]
    const queueBytesMax = 32_000_000
    const listener = webSocketListener({ port: 0, queueBytesMax })
    await listener.start(context('a', { clock }), (connection) => {
      server.connection = connection
      return server
    })
    const line = await lineTo(listener.port!, slow)
    const dialer = webSocketDialer({ clock, queueBytesMax })
    client.connection = await dialer.dial(`ws://127.0.0.1:${line.port}`, client)
    const [from, to] = slow === 'there' ? [client, server] : [server, client]
    const ends = (): string[] => from.lines.filter((each) => each.startsWith('closed'))
    line.slow = true
    from.connection!.send(large)
    for (const frame of others) to.connection!.send(frame)
    await from.until((lines) => ends().length > 0 || lines.length === others.length)
    expect(ends()).toEqual([])
    line.slow = false
    line.carry(Infinity)
    await to.until(`${large.length} bytes`)
    await listener.close({ signal })
    await line.close()
  })
})
