// Tests values of `frameBytesMax` that do not fit in 32 bits, although the `ws` library stores its
// own size limit in 32 bits. Also tests frames that are larger than the send queue.
import { resolveLimits } from '@quorate/core'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { webSocketDialer, webSocketListener } from '../src/index.ts'
import { Caller, closeHosts, context, host } from './rig.ts'

const frameBytesMax = Number.MAX_SAFE_INTEGER
const limits = resolveLimits({ frameBytesMax })

afterEach(closeHosts)

test('hosts exchange frames when frameBytesMax is Number.MAX_SAFE_INTEGER', async () => {
  const b = await host('b', { peers: { a: '' } }, { limits })
  const a = await host('a', { peers: { b: b.url } }, { limits })
  await a.inbox.until('b reachable')
  a.transport.send('b', new Uint8Array(1_000))
  await b.inbox.until((lines) => lines.length > 1)
  expect(b.inbox.lines).toEqual(['a reachable', 'a:1000 bytes'])
})

test('a client and a listener exchange frames when frameBytesMax is Number.MAX_SAFE_INTEGER', async () => {
  const listener = webSocketListener()
  onTestFinished(() => listener.close())
  await listener.start(context('a', { limits }), (connection) => ({
    onFrame: (frame) => void connection.send(frame),
    onClose() {},
  }))
  const caller = new Caller()
  const url = `ws://127.0.0.1:${listener.port}`
  const connection = await webSocketDialer({ frameBytesMax }).dial(url, caller)
  connection.send(new Uint8Array(1_000))
  await caller.until((lines) => lines.length > 0)
  expect(caller.lines).toEqual(['1000 bytes'])
})

test.each(['fast', 'bulk'] as const)(
  'a frame larger than the send queue is sent on the %s lane even if a small frame is already queued',
  async (lane) => {
    const small = { limits: resolveLimits({ sendQueueBytesMax: 10_000 }) }
    const b = await host('b', { peers: { a: '' } }, small)
    const a = await host('a', { peers: { b: b.url } }, small)
    await a.inbox.until('b reachable')
    a.transport.send('b', new Uint8Array(100))
    const outcomes = [50_000, 50_000].map((size) =>
      a.transport.send('b', new Uint8Array(size), lane),
    )
    expect(outcomes).toEqual(['queued', 'dropped'])
    await b.inbox.until('a:50000 bytes')
  },
)
