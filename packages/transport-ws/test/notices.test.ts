// Tests notices: short messages that a host sends to its peers while its main thread is blocked.
// Each notice is a separate HTTP request, and is authenticated with the same secret or certificate
// as a peer connection.
import { runInThisContext } from 'node:vm'
import { afterEach, expect, test } from 'vitest'
import { authority } from './certificates.ts'
import { closeHosts, host, Log, type TestHost } from './rig.ts'

afterEach(closeHosts)

function notify(from: TestHost, text: string, overrides: object = {}, sequence = 1): void {
  const { source, data } = from.transport.beacon!()
  const create = runInThisContext(`(performance) => ${source}`)({ now: () => sequence })
  create({ ...(structuredClone(data) as object), ...overrides })(text)
}

function noticesAt({ inbox }: TestHost): Log {
  const log = new Log()
  Object.assign(inbox, { onNotice: (from: string, text: string) => log.add(`${from}:${text}`) })
  return log
}

const rejection = ({ log }: TestHost): Promise<void> =>
  log.until((lines) => lines.some((line) => line.includes('a notice was rejected')))

test('a watchdog notice is ignored if it is wrongly signed, replayed or from before the sender’s restart', async () => {
  const secret = 'a secret of this cluster'
  const a = await host('a', { secret, peers: { b: '' } })
  const b = await host('b', { secret: ['the next secret of this cluster', secret] })
  const notices = noticesAt(a)
  notify(b, 'without an address')
  b.transport.setPeer('a', a.url)
  await a.inbox.until('b reachable')
  notify(b, 'first')
  await notices.until('b:first')
  notify(b, 'first')
  notify(b, 'earlier start', { sender: { cluster: 'c', from: 'b', run: 'other' } }, 2)
  notify(b, 'wrong secret', { secrets: ['a secret of another cluster'] }, 3)
  await rejection(a)
  notify(b, 'last', {}, 4)
  await notices.until('b:last')
  expect(notices.lines).toEqual(['b:first', 'b:last'])
})

test('with TLS, a watchdog notice is rejected unless the certificate identifies its sender', async () => {
  const ca = await authority('the CA')
  const tlsOf = async (id: string) => ({
    ca: ca.cert,
    ...(await ca.issue({ uri: `quorate://c/${id}` })),
  })
  const a = await host('a', { tls: await tlsOf('a'), peers: { b: '' } })
  const tls = { ...(await tlsOf('b')), ca: Buffer.from(ca.cert), identify: () => 'a' }
  const b = await host('b', { tls, peers: { a: a.url } })
  const notices = noticesAt(a)
  notify(b, 'wrong certificate', { tls: await tlsOf('x') })
  await rejection(a)
  notify(b, 'busy')
  await notices.until('b:busy')
  expect(notices.lines).toEqual(['b:busy'])
})
