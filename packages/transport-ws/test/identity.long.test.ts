// Tests peer identity over real sockets: wiped disks, stale disk copies, duplicate processes and
// replayed messages.
//
// A host remembers each peer's storage ID (the option `store`) and how often the peer has started
// (the option `epoch`). The host refuses a peer that reconnects with different storage, unless the
// peer sets `rejoin` to declare that it has lost its disk. Calling `setPeer` makes the host forget
// the storage of a peer that has no live connection. A connection is "dead" if the peer no longer
// responds on it, although the host still considers it open. A "dead process" is a peer process
// that has ended without the host noticing yet. To "dial" a peer is to open a connection to it.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import type { TransportContext } from '@quorate/core'
import { WebSocket, WebSocketServer } from 'ws'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { drawInstance, Handshake } from '../src/handshake.ts'
import { sharedKeys, TAG_BYTES } from '../src/secret.ts'
import { kind, SEALED } from '../src/wire.ts'
import { bytes, closeHosts, context, host, type TestHost } from './rig.ts'

afterEach(closeHosts)

const mentions =
  (pattern: RegExp) =>
  (lines: readonly string[]): boolean =>
    lines.some((line) => pattern.test(line))
const count = (lines: readonly string[], line: string): number =>
  lines.filter((each) => each === line).length

const quick = { backoff: { baseMs: 5, maxMs: 20 } }

test('a peer that reconnects with different storage is refused until setPeer is called for that peer', async () => {
  const a = await host('a', { peers: { b: '' } })
  const b = await host('b', { peers: { a: a.url }, ...quick }, { store: 'first', epoch: 3 })
  await b.inbox.until('a reachable')
  await b.transport.close()
  const wiped = await host('b', { peers: { a: a.url }, ...quick }, { store: 'second', epoch: 1 })
  await wiped.log.until(mentions(/another storage than before/))
  expect(wiped.inbox.lines).toEqual([])
  a.transport.setPeer('b', '')
  await wiped.inbox.until('a reachable')
})

test.each([
  [
    'reported to onUnknownPeer if both hosts have shared a replicated store',
    'the secret of this cluster',
    ['kv'],
    /no peer/,
    ['b: kv'],
  ],
  [
    'not reported to onUnknownPeer if the hosts have shared no replicated store',
    'the secret of this cluster',
    [],
    /no peer/,
    [],
  ],
  [
    'not reported to onUnknownPeer if it has the wrong secret',
    'the secret of another cluster',
    ['kv'],
    /no secret/,
    [],
  ],
])('an unknown host is %s', async (_, secret, stores, refusal, expected) => {
  const a = await host('a', { secret: 'the secret of this cluster' })
  const reported = new Set<string>()
  const onUnknownPeer = (peer: string, names: string[]): void =>
    void reported.add(`${peer}: ${names.join()}`)
  Object.assign(a.inbox, { onUnknownPeer })
  const b = await host('b', { peers: { a: a.url }, secret }, { sharedWith: () => stores })
  await b.log.until(mentions(refusal))
  expect([[...reported], a.inbox.lines]).toEqual([expected, []])
})

test('setPeer does not let a peer with a live connection reconnect with different storage', async () => {
  const a = await host('a', { peers: { b: '' } })
  const b = await host('b', { peers: { a: a.url }, ...quick }, { store: 'first', epoch: 3 })
  await b.inbox.until('a reachable')
  a.transport.setPeer('b', '')
  await b.transport.close()
  const wiped = await host('b', { peers: { a: a.url }, ...quick }, { store: 'second', epoch: 1 })
  await Promise.race([
    wiped.log.until(mentions(/another storage than before/)),
    wiped.inbox.until('a reachable'),
  ])
  expect(wiped.inbox.lines).toEqual([])
})

test('a host is refused with an older copy of its disk, and accepted with the current disk', async () => {
  const a = await host('a', { peers: { b: '' } })
  const start = (epoch: number): Promise<TestHost> =>
    host('b', { peers: { a: a.url }, ...quick }, { store: 'disk', epoch })
  const b = await start(5)
  await b.inbox.until('a reachable')
  await b.transport.close()
  const old = await start(4)
  await old.log.until(mentions(/copy of an older disk/))
  expect(old.inbox.lines).toEqual([])
  await old.transport.close()
  const next = await start(6)
  await next.inbox.until('a reachable')
})

test('a rejoining host is accepted with new storage, but not with an older copy of that storage', async () => {
  const a = await host('a', { peers: { b: '' } })
  const b = await host('b', { peers: { a: a.url }, ...quick }, { store: 'first', epoch: 3 })
  await b.inbox.until('a reachable')
  await b.transport.close()
  const lost = { store: 'second', epoch: 2, rejoin: true }
  const rejoined = await host('b', { peers: { a: a.url }, ...quick }, lost)
  await rejoined.inbox.until('a reachable')
  await rejoined.transport.close()
  const older = await host('b', { peers: { a: a.url }, ...quick }, { ...lost, epoch: 1 })
  await older.log.until(mentions(/copy of an older disk/))
  expect(older.inbox.lines).toEqual([])
})

test('a restarted peer whose start counter has not increased is refused as an old copy of its disk', async () => {
  const a = await host('a', { peers: { b: '' } })
  const start = (): Promise<TestHost> =>
    host('b', { peers: { a: a.url }, ...quick }, { store: 'disk', epoch: 5 })
  const first = await start()
  await first.inbox.until('a reachable')
  await first.transport.close()
  const copy = await start()
  await copy.log.until(mentions(/copy of an older disk/))
  expect(copy.inbox.lines).toEqual([])
})

test('only one of two processes with the same host ID is connected at a time', async () => {
  const a = await host('a', { peers: { b: '' } })
  const first = await host('b', { peers: { a: a.url }, ...quick })
  await first.inbox.until('a reachable')
  const second = await host('b', { peers: { a: a.url }, ...quick })
  await second.log.until(mentions(/already connected/))
  expect([first.inbox.lines, second.inbox.lines]).toEqual([['a reachable'], []])
  await first.transport.close()
  await second.inbox.until('a reachable')
  await a.inbox.until((lines) => count(lines, 'b reachable') >= 2)
  const news = a.inbox.lines.filter((line) => line.includes('reachable'))
  // The events `reachable` and `unreachable` alternate, so there were never two connections at
  // once.
  expect(news.every((line, at) => line === (at % 2 === 0 ? 'b reachable' : 'b unreachable'))).toBe(
    true,
  )
})

/**
 * Acts as peer `b` and starts a handshake with host `a`, but holds back b's last message. The
 * returned `end` sends that message and waits for the response.
 */
async function begin(
  a: TestHost,
  run: Partial<TransportContext>,
): Promise<{ ws: WebSocket; end: () => Promise<unknown> }> {
  const identity = { context: context('b', run), instance: drawInstance(), keys: () => [] }
  const handshake = new Handshake(identity, 'a', { checkPeer() {}, admit() {} })
  const ws = new WebSocket(a.url)
  const closed = once(ws, 'close')
  await once(ws, 'open')
  ws.send(handshake.start())
  const [hello] = await once(ws, 'message')
  const end = (): Promise<unknown> => {
    for (const proof of handshake.receive(hello as Buffer).send) ws.send(proof)
    return Promise.race([once(ws, 'message'), closed])
  }
  return { ws, end }
}

/** Starts host `a` on a manual clock, so that its handshakes and connections never time out. */
const patient = (): Promise<TestHost> =>
  host('a', { peers: { b: '' } }, { clock: new ManualClock(setImmediate) })

/** Starts peer `b` with the storage ID `second`, and returns whether host `a` accepts it. */
async function acceptsSecond(a: TestHost): Promise<boolean> {
  const b = await host('b', { peers: { a: a.url }, ...quick }, { store: 'second', epoch: 2 })
  await Promise.race([
    b.log.until(mentions(/another storage than before/)),
    b.inbox.until('a reachable'),
  ])
  return b.inbox.lines.includes('a reachable')
}

test.each([
  ['the same storage', { store: 'second', epoch: 1 }],
  ['different storage', { store: 'first', epoch: 7 }],
  ['different storage and the rejoin flag', { store: 'first', epoch: 7, rejoin: true }],
])(
  'a late handshake from a peer’s old process with %s does not disconnect the new process',
  async (_, earlier) => {
    const a = await patient()
    const late = await begin(a, earlier)
    expect(await acceptsSecond(a)).toBe(true)
    await late.end()
    expect(a.inbox.lines).toEqual(['b reachable'])
  },
)

test('a peer may reconnect with different storage if setPeer was called during a handshake with its dead process', async () => {
  const a = await patient()
  const late = await begin(a, { store: 'first', epoch: 7 })
  a.transport.setPeer('b', '')
  await late.end()
  late.ws.terminate()
  await a.inbox.until('b unreachable')
  expect(await acceptsSecond(a)).toBe(true)
})

test('calling setPeer during a live peer’s handshake does not let the peer change its storage', async () => {
  const a = await patient()
  const slow = await begin(a, { store: 'first', epoch: 7 })
  a.transport.setPeer('b', '')
  await slow.end()
  expect(a.inbox.lines).toEqual(['b reachable'])
  slow.ws.close()
  await a.inbox.until('b unreachable')
  expect(await acceptsSecond(a)).toBe(false)
})

test('a pending handshake is unaffected when another peer is added and connects', async () => {
  const a = await patient()
  const slow = await begin(a, { store: 'first', epoch: 7 })
  a.transport.setPeer('c', '')
  await host('c', { peers: { a: a.url }, ...quick })
  await a.inbox.until('c reachable')
  await slow.end()
  expect(a.inbox.lines).toEqual(['c reachable', 'b reachable'])
  slow.ws.terminate()
  await a.inbox.until('b unreachable')
  expect(await acceptsSecond(a)).toBe(false)
})

/**
 * Starts a host on a manual clock, and lets it open one connection to a fake peer `b`. The fake
 * peer holds back its last handshake message. The returned `end` sends that message.
 */
async function dialing(
  id: string,
  run: Partial<TransportContext>,
): Promise<{ dialer: TestHost; ws: WebSocket; end: () => void }> {
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1' })
  onTestFinished(() => server.close())
  await once(server, 'listening')
  const clock = new ManualClock(setImmediate)
  const url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
  const dialer = await host(id, { peers: { b: url } }, { clock })
  clock.advance(300)
  const [ws] = (await once(server, 'connection')) as [WebSocket]
  const identity = { context: context('b', run), instance: drawInstance(), keys: () => [] }
  const handshake = new Handshake(identity, undefined, { checkPeer() {}, admit() {} })
  const answer = (message: Buffer): void => {
    for (const each of handshake.receive(message).send) ws.send(each)
  }
  const [hello] = await once(ws, 'message')
  answer(hello as Buffer)
  const [proof] = await once(ws, 'message')
  return { dialer, ws, end: () => answer(proof as Buffer) }
}

test('a late handshake response from a peer’s old process does not disconnect the new process', async () => {
  // The ID of the dialing host must sort after `b`. Otherwise that host would refuse incoming
  // connections from `b` while its own handshake is in flight.
  const { dialer, ws, end } = await dialing('c', { store: 'first', epoch: 7, rejoin: true })
  await host('b', { peers: { c: dialer.url }, ...quick }, { store: 'second', epoch: 2 })
  await dialer.inbox.until('b reachable')
  end()
  await Promise.race([once(ws, 'close'), dialer.inbox.until('b unreachable')])
  expect(dialer.inbox.lines).toEqual(['b reachable'])
})

test('calling setPeer while dialing a dead process lets the peer reconnect with different storage', async () => {
  const { dialer, ws, end } = await dialing('a', { store: 'first', epoch: 7 })
  dialer.transport.setPeer('b', '')
  end()
  await dialer.inbox.until('b reachable')
  ws.terminate()
  await dialer.inbox.until('b unreachable')
  expect(await acceptsSecond(dialer)).toBe(true)
})

const secret = 'a secret of thirty-two characters'

/**
 * Connects to host `a` as a peer that knows the secret. The returned `seal` builds a message with a
 * valid authentication tag, but does not send the message.
 */
async function byHand(
  a: TestHost,
  id: string,
): Promise<{ ws: WebSocket; seal: (frame: string) => Uint8Array; ended: Promise<string> }> {
  const ws = new WebSocket(a.url)
  const keys = sharedKeys(secret)
  const identity = { context: context(id), instance: drawInstance(), keys: () => keys }
  const handshake = new Handshake(identity, 'a', { checkPeer() {}, admit() {} })
  const ended = new Promise<string>((resolve) => {
    ws.on('close', (code, reason) => resolve(`${code} ${reason.toString()}`))
    ws.on('error', () => {})
  })
  await new Promise<void>((resolve) => ws.once('open', () => resolve()))
  ws.send(handshake.start())
  const peer = await new Promise<NonNullable<ReturnType<Handshake['receive']>['peer']>>(
    (resolve) => {
      ws.on('message', (data: Buffer) => {
        const step = handshake.receive(data)
        for (const message of step.send) ws.send(message)
        if (step.peer !== undefined) {
          ws.removeAllListeners('message')
          resolve(step.peer)
        }
      })
    },
  )
  const seal = (frame: string): Uint8Array => {
    const message = new Uint8Array(2 + frame.length + TAG_BYTES)
    message[0] = kind.fast | SEALED
    message[1] = frame.length
    message.set(bytes(frame), 2)
    peer.seals!.send.write(message)
    return message
  }
  return { ws, seal, ended }
}

test('calling setPeer while a dead connection is still open lets the peer reconnect with different storage', async () => {
  const a = await host('a', { secret, peers: { b: '' } })
  const dead = await byHand(a, 'b')
  await a.inbox.until('b reachable')
  a.transport.setPeer('b', '')
  dead.ws.terminate()
  await a.inbox.until('b unreachable')
  const next = await host('b', { secret, peers: { a: a.url }, ...quick }, { store: 'second' })
  await Promise.race([
    next.log.until(mentions(/another storage than before/)),
    next.inbox.until('a reachable'),
  ])
  expect(next.inbox.lines).toEqual(['a reachable'])
})

test('a host remembers the new storage of a peer that reconnects after setPeer', async () => {
  const a = await host('a', { secret, peers: { b: '' }, checkIntervalMs: 200 })
  const { ws } = await byHand(a, 'b')
  onTestFinished(() => ws.terminate())
  await a.inbox.until('b reachable')
  ws.pause()
  a.transport.setPeer('b', '')
  const options = { secret, peers: { a: a.url }, ...quick }
  const next = await host('b', options, { store: 'second', rejoin: true })
  await next.inbox.until('a reachable')
  await next.transport.close()
  const wiped = await host('b', options, { store: 'third' })
  await Promise.race([
    wiped.log.until(mentions(/another storage than before/)),
    wiped.inbox.until('a reachable'),
  ])
  expect(wiped.inbox.lines).toEqual([])
})

test('a message replayed from an earlier connection closes the connection', async () => {
  const a = await host('a', { secret, peers: { b: '' } })
  const one = await byHand(a, 'b')
  const recorded = one.seal('pay once')
  one.ws.send(recorded)
  await a.inbox.until('b:pay once')
  one.ws.close()
  await a.inbox.until('b unreachable')
  const two = await byHand(a, 'b')
  two.ws.send(recorded)
  await two.ended
  await a.inbox.until((lines) => count(lines, 'b unreachable') === 2)
  expect(count(a.inbox.lines, 'b:pay once')).toBe(1)
})

test('a message with the authentication tag of another peer’s connection closes the connection', async () => {
  const a = await host('a', { secret, peers: { b: '', c: '' } })
  const b = await byHand(a, 'b')
  const c = await byHand(a, 'c')
  c.ws.send(b.seal('from b'))
  await c.ended
  await a.inbox.until('c unreachable')
  expect(a.inbox.lines.filter((line) => line.includes('from b'))).toEqual([])
  b.ws.close()
})

test('an authenticated message that is sent twice is delivered once and closes the connection', async () => {
  const a = await host('a', { secret, peers: { b: '' } })
  const b = await byHand(a, 'b')
  const message = b.seal('once')
  b.ws.send(message)
  b.ws.send(message)
  await b.ended
  await a.inbox.until('b unreachable')
  expect(count(a.inbox.lines, 'b:once')).toBe(1)
})

test('a peer that is removed with setPeer is disconnected and cannot reconnect', async () => {
  const a = await host('a', { secret, peers: { b: '' } })
  const b = await byHand(a, 'b')
  b.ws.send(b.seal('while a member'))
  await a.inbox.until('b:while a member')
  a.transport.setPeer('b', undefined)
  b.ws.send(b.seal('when no more'))
  await b.ended
  await a.inbox.until('b unreachable')
  const again = await host('b', { secret, peers: { a: a.url }, ...quick })
  await again.log.until(mentions(/is no peer of a/))
  expect(a.inbox.lines).toEqual(['b reachable', 'b:while a member', 'b unreachable'])
})
