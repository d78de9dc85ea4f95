// Tests how DNS lookups interact with the timeout of a dial (an attempt to open a connection). It
// covers hosts that dial their peers, and clients that dial a host.
import dns from 'node:dns'
import { once } from 'node:events'
import net, { createServer, type AddressInfo } from 'node:net'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { dial } from '../src/dial.ts'
import { webSocketDialer, webSocketListener } from '../src/index.ts'
import { Caller, closeHosts, context, host } from './rig.ts'

const TIMEOUT_MS = 5_000

afterEach(closeHosts)

/**
 * Mocks DNS to resolve every name to loopback. Lookups stay pending until the returned function is
 * called.
 */
function holdLookups(): () => void {
  const { lookup } = dns
  const asked: (() => void)[] = []
  const held = vi.spyOn(dns, 'lookup').mockImplementation((_name, ...rest: unknown[]) => {
    asked.push(() => void Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]))
  })
  onTestFinished(() => held.mockRestore())
  return () => asked.splice(0).forEach((answer) => answer())
}

function dialing(url: string) {
  const answer = holdLookups()
  const clock = new ManualClock(setImmediate)
  const outcomes: string[] = []
  const ws = dial({
    url,
    clock,
    timeoutMs: TIMEOUT_MS,
    payloadBytesMax: 1_000,
    onOpen: () => outcomes.push('open'),
    onFail: (reason) => outcomes.push(reason),
  })
  onTestFinished(() => ws.terminate())
  return { ws, clock, outcomes, answer }
}

test('a dial succeeds even if its DNS lookup takes longer than the dial timeout', async () => {
  const { transport } = await host('b')
  const { ws, clock, outcomes, answer } = dialing(`ws://peer.test:${transport.port}`)
  clock.advance(2 * TIMEOUT_MS)
  expect(outcomes).toEqual([])
  answer()
  await once(ws, 'open')
  expect([outcomes, clock.pending]).toEqual([['open'], 0])
})

test.each(['127.0.0.1', 'peer.test'])(
  'a dial to %s times out if the server does not respond',
  async (name) => {
    const server = createServer((socket) => socket.on('error', () => {}).resume())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    const { port } = server.address() as AddressInfo
    const { clock, outcomes, answer } = dialing(`ws://${name}:${port}`)
    answer()
    await once(server, 'connection')
    clock.advance(TIMEOUT_MS)
    expect(outcomes).toEqual([`no answer within ${TIMEOUT_MS} ms`])
  },
)

test('a dial that is aborted during its DNS lookup leaves no pending timer', async () => {
  const { transport } = await host('b')
  const { ws, clock, outcomes, answer } = dialing(`ws://peer.test:${transport.port}`)
  ws.terminate()
  await new Promise((resolve) => ws.once('close', resolve))
  answer()
  await new Promise((resolve) => setImmediate(resolve))
  expect([outcomes.length, clock.pending]).toEqual([1, 0])
})

/** Starts hosts `a` and `b`. Host `a` dials `b` by name, and the DNS lookup stays pending. */
async function lookingUp() {
  const clock = new ManualClock(setImmediate)
  const a = await host('a', {}, { clock })
  const b = await host('b', { peers: { a: '' } }, { clock })
  const answer = holdLookups()
  const named = `ws://peer.test:${b.transport.port}`
  a.transport.setPeer('b', named)
  clock.advance(0)
  return { a, b, clock, named, answer }
}

test('a host dials the new address of a peer without waiting for the DNS lookup of the old address', async () => {
  const { a, b, clock } = await lookingUp()
  a.transport.setPeer('b', b.url)
  clock.advance(TIMEOUT_MS)
  await new Promise((resolve) => setImmediate(resolve))
  expect(a.log.lines).toEqual([expect.stringContaining('a peer cannot be reached')])
  clock.advance(100)
  await a.inbox.until('b reachable')
})

test('a dial continues when setPeer sets the same address again', async () => {
  const { a, named, answer } = await lookingUp()
  a.transport.setPeer('b', named)
  answer()
  await Promise.race([a.inbox.until('b reachable'), a.log.until((lines) => lines.length > 0)])
  expect(a.inbox.lines).toEqual(['b reachable'])
})

/**
 * Records the `autoSelectFamilyAttemptTimeout` of each new socket. This is how long Node tries one
 * IP address of a name before it tries the next. Tests can only inspect the value, because Node's
 * timer does not use the manual clock.
 */
function addressLimits(): () => (number | undefined)[] {
  const connect = vi.spyOn(net, 'connect')
  onTestFinished(() => connect.mockRestore())
  return () =>
    connect.mock.calls.map(
      ([options]: unknown[]) => (options as net.TcpNetConnectOpts).autoSelectFamilyAttemptTimeout,
    )
}

test('a host whose dials keep failing alternates between the default timeout and 1,250 ms per IP address', async () => {
  const clock = new ManualClock(setImmediate)
  const a = await host('a', { backoff: { maxMs: 100 } }, { clock })
  // Host `b` does not list `a` as a peer, so it refuses every dial.
  const b = await host('b', {}, { clock })
  const answer = holdLookups()
  const limits = addressLimits()
  a.transport.setPeer('b', `ws://peer.test:${b.transport.port}`)
  for (let dials = 1; dials <= 4; dials++) {
    clock.advance(100)
    answer()
    await a.log.until((lines) => lines.length === dials)
  }
  expect(limits()).toEqual([undefined, 1_250, undefined, 1_250])
})

test('a client whose dials keep failing alternates between the default timeout and 1,250 ms per IP address', async () => {
  const { transport } = await host('b')
  const answer = holdLookups()
  const limits = addressLimits()
  const dialer = webSocketDialer({ clock: new ManualClock(setImmediate) })
  for (let dials = 0; dials < 4; dials++) {
    const dialed = dialer.dial(`ws://peer.test:${transport.port}/nothing`, new Caller())
    answer()
    await expect(dialed).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  }
  expect(limits()).toEqual([undefined, 1_250, undefined, 1_250])
})

/** Starts a client dial. `outcome` resolves with `'open'`, or with the error if the dial fails. */
function calling(url: string, timeoutMs?: number) {
  const answer = holdLookups()
  const clock = new ManualClock(setImmediate)
  const stop = new AbortController()
  const outcome = webSocketDialer({ clock, timeoutMs })
    .dial(url, new Caller(), { signal: stop.signal })
    .then(
      (connection) => {
        connection.close()
        return 'open'
      },
      (error: unknown) => error,
    )
  return { clock, stop, outcome, answer }
}

async function namedListener(): Promise<string> {
  const listener = webSocketListener({ port: 0 })
  await listener.start(context('a'), () => new Caller())
  onTestFinished(() => listener.close())
  return `ws://host.test:${listener.port}`
}

test('a client connects even if the DNS lookup takes longer than the default timeout', async () => {
  const { clock, outcome, answer } = calling(await namedListener())
  clock.advance(2 * TIMEOUT_MS)
  answer()
  expect(await outcome).toBe('open')
})

test('a client with an explicit timeoutMs times out during a slow DNS lookup', async () => {
  const { clock, outcome } = calling(await namedListener(), 300)
  clock.advance(300)
  expect(await outcome).toMatchObject({ code: 'UNAVAILABLE' })
})

test('a client that dials a DNS name times out if the server does not respond', async () => {
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const { port } = server.address() as AddressInfo
  const { clock, outcome, answer } = calling(`ws://host.test:${port}`)
  answer()
  await once(server, 'connection')
  clock.advance(TIMEOUT_MS)
  expect(await outcome).toMatchObject({ code: 'UNAVAILABLE' })
})

test('a client dial that is aborted during its DNS lookup leaves no pending timer', async () => {
  const { clock, stop, outcome, answer } = calling(await namedListener())
  stop.abort()
  expect(await outcome).toMatchObject({ code: 'ABORTED' })
  answer()
  await new Promise((resolve) => setImmediate(resolve))
  expect(clock.pending).toBe(0)
})

test.each([
  ['the default timeout', undefined],
  ['an explicit timeout', 300],
])('a client with %s reuses a pending DNS lookup when it dials again', async (_name, timeoutMs) => {
  const url = await namedListener()
  const answer = holdLookups()
  const dialer = webSocketDialer({ clock: new ManualClock(setImmediate), timeoutMs })
  const stop = new AbortController()
  const abandoned = dialer.dial(url, new Caller(), { signal: stop.signal })
  stop.abort()
  await expect(abandoned).rejects.toMatchObject({ code: 'ABORTED' })
  // The first round reuses the lookup of the aborted dial. The second round needs a new lookup,
  // because results are not cached.
  for (const lookups of [1, 2]) {
    const dials = [dialer.dial(url, new Caller()), dialer.dial(url, new Caller())]
    expect(dns.lookup).toHaveBeenCalledTimes(lookups)
    answer()
    for (const connection of await Promise.all(dials)) connection.close()
  }
})
