// Tests two kinds of TLS options: arrays of certificate revocation lists (CRLs), and certificates
// or keys that Node loads without an error but cannot use.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:https'
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { defaultLimits, noMetrics, silentLogger, systemClock } from '@quorate/core'
import {
  webSocketDialer,
  webSocketListener,
  type PeerTlsOptions,
  type WebSocketListener,
  type WebSocketListenerOptions,
} from '../src/index.ts'
import { authority, type Authority, type Claims, type Credentials } from './certificates.ts'
import { pfx } from './pfx.ts'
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

/**
 * Makes `from` dial `to`. Resolves with `'reachable'` if that succeeds, and otherwise with the log
 * of `from`.
 */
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

describe('an array of certificate revocation lists', () => {
  /**
   * Returns two CRLs: the first from an unrelated CA, the second from the test's CA. If the second
   * CRL were ignored, every certificate would be refused because its issuer has no CRL.
   */
  async function lists(...revoked: Credentials[]): Promise<string[]> {
    const other = await authority('another authority')
    return [await other.revoke(), await ca.revoke(...revoked)]
  }

  test.each([
    ['at startup', 'the start'],
    ['in a reload', 'a reload'],
  ])('is applied in full to peer connections if it is passed %s', async (_name, when) => {
    const revoked = await tlsOf('r')
    const own = await tlsOf('a')
    const tls = { ...own, crl: await lists(revoked) }
    const a = await host('a', { tls: when === 'the start' ? tls : own })
    if (when === 'a reload') a.transport.reload({ tls })
    expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
    expect(await dial(await host('d', { tls: await tlsOf('d') }), a)).toBe('reachable')
    expect(await dial(a, await host('r', { tls: revoked }))).toMatch(/revoked/i)
  })

  test('is applied in full to connections between a client and a listener', async () => {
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

describe('a private key whose type does not match the certificate', () => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })

  test('is refused at startup by a host that opens its own port', async () => {
    const tls = { ...(await tlsOf('a')), key }
    await expect(host('a', { tls })).rejects.toThrow(refused)
  })

  test('only causes a warning if the host uses a caller-supplied HTTPS server', async () => {
    const tls = await tlsOf('a')
    const server = createServer({ ...tls, requestCert: true }).listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const a = await host('a', { tls: { ...tls, key }, listen: { server } })
    expect(a.log.lines.join()).toMatch(/peers that verify.*do not belong together/)
    expect(await dial(await host('b', { tls: await tlsOf('b') }), a)).toBe('reachable')
  })

  test('is refused at startup by a listener, unless SNICallback chooses the certificates', async () => {
    const tls = { ...(await tlsOf('a')), key }
    await expect(listen({ tls })).rejects.toThrow(refused)
    await listen({ tls: { ...tls, SNICallback: (_name, done) => done(null) } })
  })
})

describe('reloading the TLS options', () => {
  const expired = { fromDays: -3, toDays: -1 }

  /** Returns a certificate and key that use an elliptic curve that TLS 1.3 does not support. */
  async function unsupported(): Promise<PeerTlsOptions> {
    const pair = generateKeyPairSync('ec', { namedCurve: 'secp256k1' })
    const publicKey = new Uint8Array(pair.publicKey.export({ type: 'spki', format: 'der' }))
    const key = pair.privateKey.export({ type: 'pkcs8', format: 'pem' })
    return { ...(await tlsOf('a', { publicKey })), key }
  }

  test.each<[string, () => Promise<PeerTlsOptions>, RegExp]>([
    ['an expired certificate', () => tlsOf('a', expired), /expired on .*: renew/],
    ['a key that TLS cannot use', unsupported, /no TLS handshake/],
    ['a missing key', async () => ({ ...(await tlsOf('a')), key: undefined }), /no TLS handshake/],
    ['options that contain only a CA', async () => ({ ca: ca.cert }), /no TLS handshake/],
  ])('refuses %s, and keeps the previous options', async (_name, next, reason) => {
    const a = await host('a', { tls: await tlsOf('a') })
    const tls = await next()
    expect(() => a.transport.reload({ tls })).toThrow(refused)
    expect(() => a.transport.reload({ tls })).toThrow(reason)
    expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
    expect(await dial(await host('d', { tls: await tlsOf('d') }), a)).toBe('reachable')
  })

  test.each(['ca', 'cert', 'key'])(
    'refuses an empty %s option if the host started with a PKCS #12 (pfx) file',
    async (name) => {
      const a = await host('a', { tls: { pfx } })
      const tls = await tlsOf('a')
      expect(() => a.transport.reload({ tls: { ...tls, [name]: '' } })).toThrow(refused)
      a.transport.reload({ tls: { pfx, ca: '' } })
      a.transport.reload({ tls })
      expect(() => a.transport.reload({ tls: { ...tls, [name]: '' } })).toThrow(refused)
      expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
    },
  )

  test('accepts an unchanged CA list that contains an empty file', async () => {
    const authorities = [ca.cert, '']
    const a = await host('a', {
      tls: { ...(await tlsOf('a')), ca: authorities },
      listen: undefined,
    })
    // A reload tests the new options by making the host do a TLS handshake with itself. In that
    // handshake, the new certificate is not trusted, because it is valid only for clients. The
    // reload must not conclude that the empty CA file is the cause.
    a.transport.reload({ tls: { ...(await tlsOf('a', { usage: 'client' })), ca: authorities } })
    expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
  })

  test('accepts a client-only certificate if the host does not listen', async () => {
    const a = await host('a', { tls: await tlsOf('a'), listen: undefined })
    const tls = await tlsOf('a', { usage: 'client' })
    expect(() => a.transport.reload({ tls: { ...tls, key: undefined } })).toThrow(refused)
    a.transport.reload({ tls })
    expect(await dial(a, await host('b', { tls: await tlsOf('b') }))).toBe('reachable')
  })

  test.each<[string, () => Promise<PeerTlsOptions>]>([
    ['an expired certificate', () => tlsOf('a', expired)],
    ['a missing certificate', async () => ({ ca: ca.cert })],
  ])('only warns about %s if the host does not listen', async (_name, next) => {
    const a = await host('a', { tls: await tlsOf('a'), listen: undefined })
    a.transport.reload({ tls: await next() })
    expect(a.log.lines.join()).toMatch(/peers that verify/)
  })

  test('accepts a certificate from a CA that the peers trust but the host itself does not', async () => {
    const other = await authority('another authority')
    const a = await host('a', { tls: await tlsOf('a') })
    a.transport.reload({ tls: { ca: ca.cert, ...(await other.issue({ dns: 'a' })) } })
    const b = await host('b', { tls: { ...(await tlsOf('b')), ca: other.cert } })
    expect(await dial(a, b)).toBe('reachable')
  })

  test.each([
    ['has expired', () => tlsOf('a', expired)],
    ['cannot be used', unsupported],
  ])('accepts an unchanged certificate that %s', async (_name, first) => {
    const tls = await first()
    const a = await host('a', { tls })
    expect(() => a.transport.reload({ tls })).not.toThrow()
  })
})
