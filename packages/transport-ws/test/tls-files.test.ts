// Certificates, keys and revocation lists that Node takes without an error, although it cannot use all of them.
import { generateKeyPairSync } from 'node:crypto'
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { defaultLimits, noMetrics, silentLogger, systemClock } from '@quorate/core'
import {
  webSocketDialer,
  webSocketListener,
  type WebSocketListener,
  type WebSocketListenerOptions,
} from '../src/index.ts'
import { authority, type Authority, type Claims, type Credentials } from './certificates.ts'
import { Caller, closeHosts, host, type TestHost } from './rig.ts'

const refused = expect.objectContaining({ code: 'INVALID_OPTIONS' })
let ca: Authority

beforeAll(async () => {
  ca = await authority('the authority')
})
afterEach(closeHosts)

async function tlsOf(id: string, claims?: Claims): Promise<Credentials & { ca: string }> {
  return { ca: ca.cert, ...(await ca.issue({ dns: id, ...claims })) }
}

/** Lets a host dial; resolves with `reachable`, or with its log if the attempt fails. */
function dial(from: TestHost, to: TestHost): Promise<string> {
  to.transport.setPeer(from.id, '')
  from.transport.setPeer(to.id, to.url)
  return Promise.race([
    from.inbox.until(`${to.id} reachable`).then(() => 'reachable'),
    from.log
      .until((lines) => /cannot be reached|handshake failed/.test(lines.join()))
      .then(() => from.log.lines.join()),
  ])
}

async function listen(options: WebSocketListenerOptions): Promise<WebSocketListener> {
  const listener = webSocketListener(options)
  onTestFinished(() => listener.close())
  await listener.start(
    { clock: systemClock(), limits: defaultLimits, logger: silentLogger, metrics: noMetrics },
    () => new Caller(),
  )
  return listener
}

describe('every revocation list of a text counts', () => {
  /** The list of the authority comes second. Without it, every certificate is refused. */
  async function lists(...revoked: Credentials[]): Promise<string> {
    const other = await authority('another authority')
    return `${await other.revoke()}\n${await ca.revoke(...revoked)}\n`
  }

  test.each(['the start', 'a reload'])('between hosts, after %s', async (when) => {
    const revoked = await tlsOf('r')
    const own = await tlsOf('a')
    const tls = { ...own, crl: [Buffer.from(await lists(revoked))] }
    const a = await host('a', { tls: when === 'the start' ? tls : own })
    if (when === 'a reload') a.transport.reload({ tls })
    expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
    expect(await dial(await host('d', { tls: await tlsOf('d') }), a)).toBe('reachable')
    expect(await dial(a, await host('r', { tls: revoked }))).toMatch(/revoked/i)
  })

  test('between a client and a listener', async () => {
    const tls = { ...(await tlsOf('a')), crl: await lists() }
    const listener = await listen({ tls: { ...tls, requestCert: true } })
    const dialer = webSocketDialer({
      tls: { ...tls, checkServerIdentity: () => undefined } as never,
    })
    const connect = async (): Promise<void> =>
      (await dialer.dial(`wss://127.0.0.1:${listener.port}`, new Caller())).close()
    await expect(connect()).resolves.toBeUndefined()
    listener.reload(tls)
    await expect(connect()).resolves.toBeUndefined()
  })
})

describe('a key of another type than the certificate', () => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })

  test.each([0, undefined])('is refused at the start of a host with listen: %s', async (port) => {
    const tls = { ...(await tlsOf('a')), key }
    await expect(host('a', { tls, listen: port })).rejects.toThrow(refused)
  })

  test('is refused at the start of a listener, unless a callback chooses the certificates', async () => {
    const tls = { ...(await tlsOf('a')), key }
    await expect(listen({ tls })).rejects.toThrow(refused)
    await listen({ tls: { ...tls, SNICallback: (_name, done) => done(null) } })
  })
})
