// Tests how a host treats a connected peer that sends malformed messages, goes silent or floods the
// host. The host must disconnect or slow down that peer without affecting other peers.
//
// A "frame" is one payload passed to the transport's `send`, and a WebSocket message carries one or
// more frames. (The helper `frame`, however, builds a raw WebSocket frame.) "Fast" frames are sent
// in batches. "Bulk" frames are sent one at a time, and the receiver must confirm each of them.
import { resolveLimits } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { Channel } from '../src/channel.ts'
import { drawInstance, Handshake } from '../src/handshake.ts'
import { webSockets } from '../src/index.ts'
import { sharedKeys } from '../src/secret.ts'
import {
  decodeHandshake,
  encodeAccept,
  encodeProof,
  kind,
  SEALED,
  type Hello,
} from '../src/wire.ts'
import { frame, type RawSocket, upgraded } from './raw.ts'
import { bytes, closeHosts, cluster, context, host, text, type TestHost } from './rig.ts'

afterEach(closeHosts)

/**
 * Connects to host `a` as the peer `id`, without a secret. The connection is a raw socket, so that
 * a test can write arbitrary bytes or stop reading.
 */
async function peer(a: TestHost, id: string): Promise<RawSocket> {
  const identity = { context: context(id), instance: drawInstance(), keys: () => [] }
  const handshake = new Handshake(identity, 'a', { checkPeer() {}, admit() {} })
  const each = await upgraded(a.transport.port!)
  let messages = Buffer.alloc(0)
  const done = new Promise<void>((resolve) => {
    each.socket.on('data', function onData(chunk: Buffer) {
      messages = Buffer.concat([messages, chunk])
      for (;;) {
        const length = messages.length >= 2 ? payloadLength(messages) : undefined
        if (length === undefined || messages.length < length.end) return
        const step = handshake.receive(messages.subarray(length.start, length.end))
        messages = messages.subarray(length.end)
        for (const message of step.send) each.socket.write(frame(message))
        if (step.peer === undefined) continue
        each.socket.off('data', onData)
        resolve()
        return
      }
    })
  })
  each.socket.write(frame(handshake.start()))
  await done
  await a.inbox.until(`${id} reachable`)
  return each
}

function payloadLength(data: Buffer): { start: number; end: number } | undefined {
  const short = data[1]! & 0x7f
  if (short < 126) return { start: 2, end: 2 + short }
  return data.length < 4 ? undefined : { start: 4, end: 4 + data.readUInt16BE(2) }
}

describe('a host closes the connection of a peer that sends', () => {
  const cases: [string, Buffer][] = [
    ['an empty message', frame('')],
    ['a text message', frame('\u0010\u0001a', { opcode: 1 })],
    ['a message of an unknown kind', frame(Uint8Array.of(99, 1, 65))],
    ['a batch with no frames', frame(Uint8Array.of(kind.fast))],
    ['a truncated frame', frame(Uint8Array.of(kind.fast, 5, 65))],
    [
      'a valid frame followed by a truncated frame in one message',
      frame(Uint8Array.of(kind.fast, 1, 65, 9, 66)),
    ],
    ['two frames in a bulk message', frame(Uint8Array.of(kind.bulk, 1, 65, 1, 66))],
    [
      'bulk frames without waiting for confirmations',
      Buffer.concat(Array.from({ length: 100 }, () => frame(Uint8Array.of(kind.bulk, 1, 65)))),
    ],
    ['a confirmation when no bulk frame is in flight', frame(Uint8Array.of(kind.bulkArrived))],
    [
      'a message marked as authenticated when no secret is configured',
      frame(Uint8Array.of(kind.fast | SEALED, 1, 65)),
    ],
    ['a hello message after the handshake', frame(Uint8Array.of(kind.hello, 0))],
    ['a frame over the size limit', frame(Uint8Array.of(kind.fast, 0xff, 0xff, 0xff, 0x7f))],
    ['a message over the size limit', frame('', { length: 20_000_000 })],
  ]
  test.each(cases)('%s', async (_name, message) => {
    const a = await host('a', { peers: { b: '' } })
    const b = await peer(a, 'b')
    b.socket.write(message)
    await a.inbox.until('b unreachable')
    // The valid frame in a partly malformed message must not be delivered. Only the case with 100
    // bulk frames delivers some frames (`b:A`) before the connection closes.
    const told = a.inbox.lines.filter((line) => line !== 'b:A')
    expect(told).toEqual(['b reachable', 'b unreachable'])
    expect(a.inbox.lines.length - told.length).toBeLessThanOrEqual(8)
    b.socket.destroy()
  })
})

test('a silent peer is disconnected after exactly three failed liveness checks', async () => {
  const clock = new ManualClock(setImmediate)
  const a = await host('a', { peers: { b: '' } }, { clock })
  const b = await peer(a, 'b')
  clock.advance(3_000)
  b.socket.write(frame(Uint8Array.of(kind.fast, 1, 49)))
  await a.inbox.until('b:1')
  for (let check = 0; check < 3; check++) clock.advance(3_000)
  expect(a.inbox.lines).toEqual(['b reachable', 'b:1'])
  clock.advance(3_000)
  expect(a.inbox.lines).toEqual(['b reachable', 'b:1', 'b unreachable'])
  expect(a.transport.send('b', bytes('x'))).toBe('dropped')
  b.socket.destroy()
})

const limits = resolveLimits({
  frameBytesMax: 300_000,
  commandBytesMax: 4_096,
  messageBytesMax: 4_096,
  sendQueueBytesMax: 2_000_000,
})

test('a peer that stops reading is disconnected and does not delay frames to other peers', async () => {
  const clock = new ManualClock(setImmediate)
  const a = await host('a', { peers: { b: '', c: '' } }, { clock, limits })
  const b = await peer(a, 'b')
  b.socket.pause()
  const c = await host('c', { peers: { a: a.url } })
  await c.inbox.until('a reachable')
  let queuedBytes = 0
  let round = 0
  for (let full = 0; full < 20; round++) {
    const outcome = a.transport.send('b', new Uint8Array(50_000))
    if (outcome === 'queued') queuedBytes += 50_000
    full = outcome === 'dropped' ? full + 1 : 0
    // Frames to `c` must be delivered even when the send queue for `b` is full.
    expect(a.transport.send('c', bytes(`${round}`))).toBe('queued')
    await c.inbox.until(`a:${round}`)
  }
  expect(queuedBytes).toBeLessThan(64_000_000)
  for (let check = 0; check < 4; check++) {
    clock.advance(3_000)
    // The host pings its peers to check that they are alive. Wait for a frame from `c`, so that c's
    // pong has time to arrive before the next check.
    c.transport.send('a', bytes(`alive ${check}`))
    await a.inbox.until(`c:alive ${check}`)
  }
  await a.inbox.until('b unreachable')
  expect(c.inbox.lines.filter((line) => line.includes('reachable'))).toEqual(['a reachable'])
  b.socket.destroy()
})

test('a peer that floods a host does not block frames between that host and other peers', async () => {
  const [a, b, c] = await cluster(['a', 'b', 'c'], {}, { limits })
  for (const other of ['b', 'c']) await a!.inbox.until(`${other} reachable`)
  await b!.inbox.until('a reachable')
  await c!.inbox.until('a reachable')
  let flooding = true
  let refused = 0
  const flood = (): void => {
    for (let count = 0; count < 2_000; count++) {
      if (b!.transport.send('a', new Uint8Array(1_000)) === 'dropped') refused++
    }
    if (flooding) setImmediate(flood)
  }
  flood()
  for (let round = 0; round < 30; round++) {
    c!.transport.send('a', bytes(`ping ${round}`))
    await a!.inbox.until(`c:ping ${round}`)
    a!.transport.send('c', bytes(`pong ${round}`))
    await c!.inbox.until(`a:pong ${round}`)
  }
  flooding = false
  // Peer `b` produced frames faster than it could send them, so its own send queue dropped frames.
  expect(refused).toBeGreaterThan(0)
})

test('a bulk-lane frame waits until the previous bulk frame is confirmed, but fast-lane frames do not wait', async () => {
  const a = await host('a', { peers: { b: '' } })
  const b = await peer(a, 'b')
  let received = ''
  const arrival = async (what: string): Promise<void> => {
    while (!received.includes(what)) {
      await new Promise<void>((resolve) => b.socket.once('data', () => resolve()))
    }
  }
  b.socket.on('data', (chunk: Buffer) => (received += chunk.toString('latin1')))
  for (const chunk of ['bulk-1', 'bulk-2', 'bulk-3']) a.transport.send('b', bytes(chunk), 'bulk')
  await arrival('bulk-1')
  for (const each of ['fast-1', 'fast-2', 'fast-3']) {
    a.transport.send('b', bytes(each))
    await arrival(each)
  }
  expect(received).not.toContain('bulk-2')
  b.socket.write(frame(Uint8Array.of(kind.bulkArrived)))
  await arrival('bulk-2')
  expect(received).not.toContain('bulk-3')
  b.socket.destroy()
})

test('an unreachable peer does not block frames to other peers', async () => {
  const a = await host('a', { peers: { b: '', c: '', dead: 'ws://127.0.0.1:1' } })
  const b = await host('b', { peers: { a: a.url } })
  await b.inbox.until('a reachable')
  for (let count = 0; count < 1_000; count++) {
    expect(a.transport.send('dead', bytes('x'))).toBe('dropped')
    expect(a.transport.send('b', bytes(`${count}`))).toBe('queued')
  }
  await b.inbox.until('a:999')
})

test('a single connection between two hosts carries frames in both directions', async () => {
  const [a, b] = await cluster(['a', 'b'])
  await a!.inbox.until('b reachable')
  await b!.inbox.until('a reachable')
  for (let round = 0; round < 50; round++) {
    a!.transport.send('b', bytes(`${round}`))
    await b!.inbox.until(`a:${round}`)
    b!.transport.send('a', bytes(`${round}`))
    await a!.inbox.until(`b:${round}`)
  }
  const news = [...a!.inbox.lines, ...b!.inbox.lines].filter((line) => line.includes('reachable'))
  expect(news).toEqual(['b reachable', 'a reachable'])
})

test('no further frames of a message are delivered after the frame handler closes the transport', async () => {
  const a = webSockets({ listen: 0, peers: { b: '' } })
  const heard: string[] = []
  let closing: Promise<void> | undefined
  await a.start(context('a'), {
    onFrame(_from, each) {
      heard.push(text(each))
      closing ??= a.close()
    },
    onPeer() {},
  })
  const b = await host('b', { peers: { a: `ws://127.0.0.1:${a.port}` } })
  await b.inbox.until('a reachable')
  for (let count = 0; count < 10; count++) b.transport.send('a', bytes(`${count}`))
  await b.inbox.until('a unreachable')
  await closing
  expect(heard).toEqual(['0'])
})

test('a second connection from an already connected peer is refused', async () => {
  const clock = new ManualClock(setImmediate)
  const b = await host('b', { peers: { a: '' } })
  const hellos = vi.spyOn(Handshake.prototype, 'receive')
  const a = await host('a', { peers: { b: b.url } }, { clock })
  clock.advance(0)
  await a.inbox.until('b reachable')
  // Each process has a random instance ID, and sends it in its hello message. The hello of `b` is
  // the second message of the handshake. Reuse the ID from that hello, so that the second
  // connection appears to come from the same process.
  const { hello } = decodeHandshake(hellos.mock.calls[1]![0]) as { hello: Hello }
  hellos.mockRestore()
  const doubts = vi.spyOn(Channel.prototype, 'doubt')
  const identity = { context: context('b'), instance: hello.instance, keys: () => [] }
  const again = new Handshake(identity, 'a', { checkPeer() {}, admit() {} })
  const { socket } = await upgraded(a.transport.port!)
  socket.write(Buffer.concat([frame(again.start()), frame(encodeProof(new Uint8Array(0)))]))
  await a.log.until((lines) => lines.length > 0)
  socket.destroy()
  const doubted = doubts.mock.calls.length
  doubts.mockRestore()
  expect([a.log.lines[0], a.inbox.lines, doubted]).toEqual([
    expect.stringMatching(/^a dial gave way.*another connection stands/),
    ['b reachable'],
    1,
  ])
})

test('an out-of-order handshake message is refused with MALFORMED', () => {
  const keys = sharedKeys('a secret of thirty-two characters')
  const side = (id: string, expected?: string): Handshake => {
    const identity = { context: context(id), instance: drawInstance(), keys: () => keys }
    return new Handshake(identity, expected, { checkPeer() {}, admit() {} })
  }
  const hello = side('a', 'b').start()
  const emptyProof = encodeProof(new Uint8Array(0))
  const steps = [[encodeAccept()], [emptyProof], [hello, encodeAccept()], [hello, hello]].map(
    (messages) => {
      const acceptor = side('b')
      return messages.map((message) => acceptor.receive(message)).at(-1)
    },
  )
  const dialer = side('a', 'b')
  dialer.start()
  for (const step of [...steps, dialer.receive(encodeAccept())]) {
    expect([step?.peer, step?.refusal?.code]).toEqual([undefined, 'MALFORMED'])
  }
})
