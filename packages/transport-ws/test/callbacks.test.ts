// Tests application callbacks that throw, return a value of the wrong type, or close the transport
// or listener that called them.
import type { PeerCertificate } from 'node:tls'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { webSocketDialer, webSocketListener, webSockets } from '../src/index.ts'
import { authority } from './certificates.ts'
import { upgraded } from './raw.ts'
import { Caller, closeHosts, context, host, Log } from './rig.ts'

afterEach(closeHosts)

test.each(['acceptor', 'dialer'])(
  'a certificate is refused if the identify callback of the %s throws',
  async (role) => {
    const ca = await authority('the authority')
    // This callback throws unless the certificate has a name under `hosts.test`. No certificate in
    // this test has such a name.
    const identify = ({ subjectaltname }: PeerCertificate): string | undefined =>
      /DNS:(\w+)\.hosts\.test/.exec(subjectaltname ?? '')![1]
    const tlsOf = async (id: string) => ({
      ca: ca.cert,
      ...(await ca.issue({ uri: `quorate://c/${id}` })),
    })
    const a = await host('a', { tls: { ...(await tlsOf('a')), identify }, peers: { b: '' } })
    const b = await host('b', { tls: await tlsOf('b'), peers: { a: '' } })
    if (role === 'dialer') a.transport.setPeer('b', b.url)
    else b.transport.setPeer('a', a.url)
    await a.log.until((lines) => lines.length > 0)
    expect(a.log.lines[0]).toContain("the certificate is not b's")
  },
)

test.each<[string, () => unknown, string]>([
  ['returns null', () => null, 'UNAUTHORIZED'],
  ['returns false', () => false, 'UNAUTHORIZED'],
  ['rejects with a string', () => Promise.reject('expired'), 'UNAVAILABLE'],
  ['rejects without a reason', () => Promise.reject(), 'UNAVAILABLE'],
])('a client is refused immediately if authenticate %s', async (_name, authenticate, code) => {
  const listener = webSocketListener({ authenticate: authenticate as () => undefined })
  onTestFinished(() => listener.close())
  await listener.start(context('a'), () => new Caller())
  const dialed = webSocketDialer().dial(`ws://127.0.0.1:${listener.port}`, new Caller())
  await expect(dialed).rejects.toMatchObject({
    code,
    message: expect.stringContaining('answered with status') as string,
  })
})

test('a listener that is closed by a callback during a liveness check leaves no pending timer', async () => {
  const clock = new ManualClock(setImmediate)
  const listener = webSocketListener()
  await listener.start(context('a', { clock }), () => ({
    onFrame() {},
    onClose: () => void listener.close(),
  }))
  const { socket } = await upgraded(listener.port!)
  while (listener.status === 'open') clock.advance(10_000)
  await listener.close()
  socket.destroy()
  expect(clock.pending).toBe(0)
})

test('a transport that is closed by a callback during a liveness check leaves no pending timer', async () => {
  const clock = new ManualClock(setImmediate)
  const a = webSockets({ listen: 0, peers: { b: '' } })
  const states = new Log()
  await a.start(context('a', { clock }), {
    onFrame() {},
    onPeer(_peer, state) {
      states.add(state)
      if (state === 'unreachable') void a.close()
    },
  })
  await host('b', { peers: { a: `ws://127.0.0.1:${a.port}` } })
  await states.until('reachable')
  while (a.status === 'open') clock.advance(3_000)
  await a.close()
  expect(clock.pending).toBe(0)
})
