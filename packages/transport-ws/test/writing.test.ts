// Uses a fake socket to test what peer and client connections write: message sizes, backpressure,
// pings, and the data flushed on close.
//
// A frame is the data of one call of a connection's `send`. A connection batches frames into
// WebSocket messages. A liveness check is the periodic test of whether the remote end is alive.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { defaultLimits, type FairPool } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'
import { describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { readFrames } from '../src/batch.ts'
import { Channel } from '../src/channel.ts'
import { nodeConnection } from '../src/client-socket.ts'
import type { Peer } from '../src/handshake.ts'
import { PacedSender } from '../src/paced-sender.ts'
import { answerPings } from '../src/pongs.ts'
import { kind } from '../src/wire.ts'
import { Caller } from './rig.ts'

/** A fake WebSocket whose writes stay buffered until the test calls {@link SlowSocket.drain}. */
class SlowSocket extends EventEmitter {
  readonly readyState = WebSocket.OPEN
  /** The length of each write and the name of each other call, such as `'ping'`, in order. */
  readonly seen: (number | string)[] = []
  readonly tcp = Object.assign(new EventEmitter(), {
    bytesRead: 0,
    bytesWritten: 0,
    writableLength: 0,
    setNoDelay() {},
  })
  bufferedAmount = 0
  #written: (() => void)[] = []

  get sizes(): number[] {
    return this.seen.filter((each) => typeof each === 'number')
  }
  get parts(): [WebSocket, Socket] {
    return [this as unknown as WebSocket, this.tcp as unknown as Socket]
  }
  send(data: Uint8Array, _options: object, written?: () => void): void {
    this.seen.push(data.length)
    this.bufferedAmount += data.length
    if (written !== undefined) this.#written.push(written)
  }
  drain(): void {
    this.bufferedAmount = 0
    for (const written of this.#written.splice(0)) written()
  }
  ping = (): void => void this.seen.push('ping')
  pong = (): void => void this.seen.push('pong')
  close = (): void => void this.seen.push('close')
  terminate = (): void => void this.seen.push('terminate')
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

function ofPeer(ws: SlowSocket) {
  const caller = new Caller()
  const meters = { sentBytes: { add() {} }, receivedBytes: { add() {} } }
  const channel = new Channel(...ws.parts, { seals: undefined } as Peer, 'us', {
    limits: defaultLimits,
    meters,
    schedule: (each) => queueMicrotask(() => each.flush()),
    onFrame: (_channel, frame) => caller.onFrame(frame),
    onEnd: (_channel, reason) => caller.onClose(reason),
  })
  return {
    caller,
    channel,
    header: [kind.fast],
    send: (length: number) => channel.send(new Uint8Array(length), 'fast'),
    close: () => channel.close(1000, 'done'),
    check: () => channel.check(),
  }
}

function ofClient(ws: SlowSocket, pool?: FairPool) {
  const caller = new Caller()
  const limits = { frameBytesMax: 1_000_000, queueBytesMax: 8_000_000 }
  const budget = pool && { user: undefined, incoming: pool, outgoing: pool }
  const { connection, check } = nodeConnection(...ws.parts, limits, budget)
  connection.attach(caller)
  return {
    caller,
    header: [],
    send: (length: number) => connection.send(new Uint8Array(length)),
    close: () => connection.close('done'),
    check,
  }
}

describe.each([
  ['peer', ofPeer],
  ['client', ofClient],
])('a %s connection', (_name, connect) => {
  test('batches up to 128 KiB of frames from one event loop turn into one message', async () => {
    const ws = new SlowSocket()
    const { send, header } = connect(ws)
    // With their three-byte length prefixes, the first two frames fill exactly 128 KiB.
    for (const length of [65_533, 65_533, 0, 1]) send(length)
    expect(ws.seen).toEqual([])
    await turn()
    expect(ws.sizes).toEqual([131_072 + header.length, 3 + header.length])
  })

  test('stops writing when the socket buffers 1 MiB, and resumes each time the socket drains', async () => {
    const ws = new SlowSocket()
    const { send } = connect(ws)
    const counts = []
    for (let frames = 0; frames < 20; frames++) send(131_069)
    await turn()
    send(131_069)
    for (let round = 0; round < 3; round++) {
      await turn()
      counts.push(ws.sizes.length)
      ws.drain()
    }
    expect(counts).toEqual([8, 16, 21])
  })

  test('flushes its queue on close, and then neither sends nor delivers frames', async () => {
    const ws = new SlowSocket()
    const { send, close, header, caller } = connect(ws)
    send(5)
    close()
    close()
    expect(send(5)).toBe('dropped')
    ws.emit('message', Buffer.of(...header, 1, 65), true)
    await turn()
    ws.emit('close', 1000, Buffer.from('again'))
    expect([ws.seen, caller.lines]).toEqual([[6 + header.length, 'close'], ['closed: done']])
  })

  test('drops the remaining frames of a message when the frame handler closes the connection', () => {
    const ws = new SlowSocket()
    const { close, header, caller } = connect(ws)
    const heard: number[] = []
    caller.onFrame = (frame) => {
      heard.push(...frame)
      close()
    }
    ws.emit('message', Buffer.of(...header, 1, 65, 1, 66), true)
    expect(heard).toEqual([65])
  })

  test('splits a batch of empty frames so that no message has more frames than the receiver accepts', async () => {
    const ws = new SlowSocket()
    const { send, header } = connect(ws)
    for (let frames = 0; frames < 65_537; frames++) send(0)
    await turn()
    expect(ws.sizes).toEqual([65_536 + header.length, 1 + header.length])
    expect(readFrames(new Uint8Array(65_536), 0, 65_536, 1)).toHaveLength(65_536)
    expect(() => readFrames(new Uint8Array(65_537), 0, 65_537, 1)).toThrow('too many frames')
  })

  test('closes on a socket error', () => {
    const ws = new SlowSocket()
    const { send, caller } = connect(ws)
    ws.emit('error', new Error('reset'))
    expect([caller.lines, send(1)]).toEqual([['closed: reset'], 'dropped'])
  })

  test('closes after three consecutive liveness checks find no incoming bytes', () => {
    const ws = new SlowSocket()
    const { check } = connect(ws)
    const seen = [1, 0, 0, 1, 0, 0, 0].map((received) => {
      ws.tcp.bytesRead += received
      check()
      return ws.seen.splice(0).join()
    })
    expect(seen).toEqual(['', 'ping', 'ping', '', 'ping', 'ping', 'terminate'])
  })

  test('closes if its writes stall and three consecutive liveness checks see no pong', () => {
    const ws = new SlowSocket()
    const { check } = connect(ws)
    Object.assign(ws.tcp, { bytesWritten: 100, writableLength: 100 })
    const seen = [false, false, true, false, false, false].map((answers) => {
      ws.tcp.bytesRead++
      if (answers) ws.emit('pong')
      check()
      return ws.seen.splice(0).join()
    })
    expect(seen).toEqual(['', '', '', '', '', 'terminate'])
  })
})

test('closing a client connection flushes the whole queue, even beyond the socket buffer limit', () => {
  const ws = new SlowSocket()
  const { send, close } = ofClient(ws)
  for (let frames = 0; frames < 20; frames++) send(131_069)
  close()
  expect(ws.sizes).toHaveLength(20)
})

test('a low-priority (bulk) frame is not written while high-priority (fast) frames fill the socket buffer', async () => {
  const ws = new SlowSocket()
  const { send, channel } = ofPeer(ws)
  channel.send(new Uint8Array(5), 'bulk')
  for (let frames = 0; frames < 9; frames++) send(131_069)
  await turn()
  expect(ws.sizes).toHaveLength(8)
  ws.drain()
  await turn()
  expect(ws.sizes.slice(8)).toEqual([131_073, 7])
})

test.each([
  ['closes at the next liveness check if no data has arrived', 0, ['ping', 'terminate']],
  ['stays open at the next liveness check if one byte has arrived', 1, ['ping']],
])('a connection that is suspected to be dead %s', (_name, received, expected) => {
  const ws = new SlowSocket()
  const { channel } = ofPeer(ws)
  ws.tcp.bytesRead = 100
  channel.doubt()
  ws.tcp.bytesRead += received
  channel.check()
  expect(ws.seen).toEqual(expected)
})

test('PacedSender sends a ping after every 256 KiB and splits a message into at most 64 fragments', () => {
  const ws = new SlowSocket()
  const sender = new PacedSender(ws.parts[0])
  for (const length of [262_143, 1, 262_145]) sender.send(new Uint8Array(length), () => {})
  expect(ws.seen.splice(0)).toEqual([262_143, 1, 'ping', 262_144, 'ping', 1])
  // A very large message has larger fragments.
  sender.send(new Uint8Array(20_000_000), () => {})
  expect(ws.sizes.length).toBeLessThanOrEqual(64)
  expect(ws.sizes.reduce((sum, size) => sum + size)).toBe(20_000_000)
})

test('while 60 pongs are waiting to be written, only the most recent ping is answered', () => {
  const answered: string[] = []
  const waiting: (() => void)[] = []
  const ws = Object.assign(new EventEmitter(), {
    readyState: WebSocket.OPEN,
    pong(data: Buffer, _mask: undefined, written: () => void): void {
      answered.push(data.toString())
      waiting.push(written)
    },
  })
  answerPings(ws as unknown as WebSocket)
  const pings = Array.from({ length: 100 }, (_, at) => `${at}`)
  for (const ping of pings) ws.emit('ping', Buffer.from(ping))
  expect(answered.splice(0)).toEqual(pings.slice(0, 60))
  for (const written of waiting) written()
  ws.emit('ping', Buffer.from('later'))
  expect(answered).toEqual(['99', 'later'])
})

describe('the memory budget that all clients share', () => {
  test('does not count the bytes of a disconnected client while its socket closes', async () => {
    const budget = fairPool(4_000_000, { now: () => 0 })
    const sockets = [new SlowSocket(), new SlowSocket()]
    const [first, second] = sockets.map((ws) => ofClient(ws, budget))
    for (let frame = 0; frame < 5; frame++) first!.send(600_000)
    for (let frame = 0; frame < 4; frame++) second!.send(600_000)
    await turn()
    // The budget was exceeded, so the first client has been disconnected. Imitate its destroyed
    // socket, which calls its pending write callbacks before it emits 'close'.
    sockets[0]!.drain()
    expect([first!.caller.lines.length, second!.caller.lines]).toEqual([1, []])
  })

  test.each(['has read its responses', 'has left'])(
    'releases the bytes of a client that %s',
    async (how) => {
      const budget = fairPool(1_000, { now: () => 0 })
      const sockets = [new SlowSocket(), new SlowSocket()]
      const [first, second] = sockets.map((ws) => ofClient(ws, budget))
      first!.send(600)
      await turn()
      if (how === 'has left') sockets[0]!.emit('close', 1000, Buffer.alloc(0))
      else sockets[0]!.drain()
      second!.send(700)
      await turn()
      expect(second!.caller.lines).toEqual([])
      second!.send(700)
      await turn()
      expect(second!.caller.lines).toEqual([expect.stringContaining('buffers are full')])
    },
  )
})
