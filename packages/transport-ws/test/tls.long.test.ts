// Tests mutual TLS between hosts: which certificates are accepted or refused, and how reloading
// certificates affects connections.
import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectPlain } from 'node:net'
import { connect, type PeerCertificate } from 'node:tls'
import { afterEach, beforeAll, describe, expect, test } from 'vitest'
import { defaultLimits, noMetrics, silentLogger, systemClock } from '@quorate/core'
import { webSocketDialer, webSocketListener, type PeerTlsOptions } from '../src/index.ts'
import { speaksFor } from '../src/tls.ts'
import { authority, selfSigned, type Authority, type Credentials } from './certificates.ts'
import { bytes, Caller, closeHosts, host, type TestHost } from './rig.ts'

let ca: Authority
let otherCa: Authority
const of: Record<string, PeerTlsOptions> = {}

beforeAll(async () => {
  ca = await authority('the cluster’s authority')
  otherCa = await authority('another authority')
  for (const id of ['a', 'b']) {
    of[id] = { ca: ca.cert, ...(await ca.issue({ uri: `quorate://c/${id}` })) }
  }
})
afterEach(closeHosts)

const mentions =
  (pattern: RegExp) =>
  (lines: readonly string[]): boolean =>
    lines.some((line) => pattern.test(line))

/**
 * Starts host `a` with the TLS options `acceptor`, and host `b` with the TLS options `tls`. Host
 * `b` then dials `a`.
 */
async function attempt(
  tls: PeerTlsOptions,
  acceptor: PeerTlsOptions = of['a']!,
): Promise<[TestHost, TestHost]> {
  const a = await host('a', { tls: acceptor, peers: { b: '' } })
  const b = await host('b', { tls, peers: { a: a.url }, backoff: { baseMs: 5, maxMs: 20 } })
  return [a, b]
}

/**
 * Makes `from` dial `to`. Resolves with `'reachable'`, or with the log of `from` if the dial fails.
 */
function firstDial(from: TestHost, to: TestHost): Promise<string> {
  from.transport.setPeer(to.id, to.url)
  return Promise.race([
    from.inbox.until(`${to.id} reachable`).then(() => 'reachable'),
    from.log.until(mentions(/cannot be reached/)).then(() => from.log.lines.join()),
  ])
}

test('hosts connect if each certificate names its host and comes from the cluster’s CA', async () => {
  const [a, b] = await attempt(of['b']!)
  expect(a.transport.supports.authenticated).toBe(true)
  await b.inbox.until('a reachable')
  b.transport.send('a', bytes('hello'))
  await a.inbox.until('b:hello')
})

test('a dialer that does not trust the peer’s certificate reports the TLS failure to onRefused', async () => {
  const [, b] = await attempt({ ...of['b'], ca: otherCa.cert })
  await b.log.until(mentions(/cannot be reached/))
  expect(b.inbox.refusals.lines[0]).toMatch(/^TLS between b and a failed: .*certificate/)
})

test('a dialer with an expired certificate reports the TLS failure to onRefused', async () => {
  const expired = await ca.issue({ uri: 'quorate://c/b', fromDays: -9, toDays: -1 })
  const [, b] = await attempt({ ca: ca.cert, ...expired })
  await b.log.until(mentions(/cannot be reached/))
  expect(b.inbox.refusals.lines[0]).toMatch(/^TLS between b and a failed/)
})

test('with TLS, probePeer succeeds only if the expected host responds and both hosts trust each other’s CA', async () => {
  const b = await host('b', { tls: of['b'] })
  for (const peers of [{}, { b: '' }] as Record<string, string>[]) {
    const { url } = await host('a', { tls: of['a'], peers })
    await b.transport.probePeer!('a', url)
    await expect(b.transport.probePeer!('c', url)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  }
  const foreign = { ca: ca.cert, ...(await otherCa.issue({ uri: 'quorate://c/a' })) }
  for (const tls of [foreign, { ...of['a'], ca: otherCa.cert }]) {
    const { url } = await host('a', { tls, peers: { b: '' } })
    await expect(b.transport.probePeer!('a', url)).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  }
})

test('probePeer fails if the peer does not have the same secret', async () => {
  const shared = 'the secret of both hosts'
  const b = await host('b', { secret: shared })
  const probe = async (options: Parameters<typeof host>[1]): Promise<void> =>
    b.transport.probePeer!('a', (await host('a', options)).url)
  await probe({ secret: shared, peers: { b: '' } })
  // The probe also succeeds if `a` does not list `b` as a peer yet. Host `a` then refuses `b`
  // before it compares secrets, and the probe accepts this refusal as evidence that the expected
  // host has responded.
  await probe({ secret: shared })
  for (const secret of [undefined, 'the secret of other hosts'])
    await expect(probe({ secret, peers: { b: '' } })).rejects.toMatchObject({ code: 'UNAVAILABLE' })
})

test('a certificate whose DNS name equals the host ID is accepted', async () => {
  const [, b] = await attempt({ ca: ca.cert, ...(await ca.issue({ dns: 'b' })) })
  await b.inbox.until('a reachable')
  expect(b.inbox.lines).toEqual(['a reachable'])
})

describe('an acceptor refuses', () => {
  const cases: [string, () => Promise<Partial<Credentials>>, RegExp][] = [
    [
      'a peer without a certificate',
      async () => ({ cert: undefined, key: undefined }) as never,
      /TLS|ECONNRESET|alert/,
    ],
    [
      'an expired certificate',
      () => ca.issue({ uri: 'quorate://c/b', fromDays: -3, toDays: -1 }),
      /CERT_HAS_EXPIRED/,
    ],
    [
      'a certificate that is not valid yet',
      () => ca.issue({ uri: 'quorate://c/b', fromDays: 1 }),
      /CERT_NOT_YET_VALID/,
    ],
    ['a certificate from another CA', () => otherCa.issue({ uri: 'quorate://c/b' }), /UNABLE_TO/],
    ['a self-signed certificate', () => selfSigned({ uri: 'quorate://c/b' }), /SELF_SIGNED/],
    [
      'a server-only certificate',
      () => ca.issue({ uri: 'quorate://c/b', usage: 'server' }),
      /INVALID_PURPOSE/,
    ],
    [
      'a certificate of another host',
      () => ca.issue({ uri: 'quorate://c/z' }),
      /certificate is not b's/,
    ],
    [
      'a certificate of another cluster',
      () => ca.issue({ uri: 'quorate://d/b' }),
      /certificate is not b's/,
    ],
    [
      'a client certificate that names no host',
      () => ca.issue({ usage: 'client' }),
      /certificate is not b's/,
    ],
    [
      'a certificate whose DNS name is correct but whose URI names another host',
      () => ca.issue({ uri: 'quorate://c/z', dns: 'b' }),
      /certificate is not b's/,
    ],
  ]
  test.each(cases)('%s', async (_name, credentials, reason) => {
    const [a, b] = await attempt({ ca: ca.cert, ...(await credentials()) })
    await Promise.all([
      b.log.until(mentions(/cannot be reached|handshake failed/)),
      a.log.until(mentions(/rejected|handshake failed/)),
    ])
    expect([...a.log.lines, ...b.log.lines].join('\n')).toMatch(reason)
    expect([a.inbox.lines, b.inbox.lines]).toEqual([[], []])
  })

  test('a revoked certificate', async () => {
    const revoked = await ca.issue({ uri: 'quorate://c/b' })
    const crl = await ca.revoke(revoked)
    const [a, b] = await attempt({ ca: ca.cert, ...revoked }, { ...of['a']!, crl })
    await a.log.until(mentions(/rejected/))
    await b.log.until(mentions(/cannot be reached/))
    expect([a.inbox.lines, b.inbox.lines]).toEqual([[], []])
  })
})

describe('a dialer refuses', () => {
  const cases: [string, () => Promise<Credentials>][] = [
    ['a certificate of another host', () => ca.issue({ uri: 'quorate://c/z' })],
    ['a server certificate from another CA', () => otherCa.issue({ uri: 'quorate://c/a' })],
    ['a client-only certificate', () => ca.issue({ uri: 'quorate://c/a', usage: 'client' })],
    [
      'an expired server certificate',
      () => ca.issue({ uri: 'quorate://c/a', fromDays: -3, toDays: -1 }),
    ],
  ]
  test.each(cases)('%s', async (_name, credentials) => {
    const [a, b] = await attempt(of['b']!, { ca: ca.cert, ...(await credentials()) })
    await b.log.until(mentions(/cannot be reached/))
    expect([a.inbox.lines, b.inbox.lines]).toEqual([[], []])
  })
})

test('`identify` maps a custom certificate name to a host ID', async () => {
  const identify = (certificate: PeerCertificate): string | undefined =>
    /DNS:([a-z])\.hosts\.test/.exec(certificate.subjectaltname ?? '')?.[1]
  const issued = async (id: string): Promise<PeerTlsOptions> => ({
    ca: ca.cert,
    identify,
    ...(await ca.issue({ dns: `${id}.hosts.test` })),
  })
  const [a, b] = await attempt(await issued('b'), await issued('a'))
  await b.inbox.until('a reachable')
  a.transport.setPeer('b', undefined)
  await b.inbox.until('a unreachable')
  expect(a.inbox.lines).toEqual(['b reachable', 'b unreachable'])
})

test('a quoted subject alternative name that contains commas is not split into several names', () => {
  const forged = { subjectaltname: 'DNS:"x, URI:quorate://c/b, y", DNS:"z"' } as PeerCertificate
  expect(speaksFor(forged, 'c', 'b', undefined)).toBe(false)
  expect(speaksFor({ subjectaltname: 'DNS:b' } as PeerCertificate, 'c', 'b', undefined)).toBe(true)
  expect(speaksFor({} as PeerCertificate, 'c', 'b', undefined)).toBe(false)
})

describe('protocol mismatches:', () => {
  test('a plaintext connection to a TLS port is closed', async () => {
    const a = await host('a', { tls: of['a']! })
    const socket = connectPlain(a.transport.port!, '127.0.0.1')
    socket.write('GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n')
    socket.on('error', () => {})
    await new Promise<void>((resolve) => socket.once('close', () => resolve()))
    await a.log.until(mentions(/TLS/))
    expect(a.inbox.lines).toEqual([])
  })

  test('a TLS connection to a plaintext port fails', async () => {
    const a = await host('a', { peers: { b: '' } })
    const url = `wss://127.0.0.1:${a.transport.port}`
    const b = await host('b', { tls: of['b']!, peers: { a: url } })
    await b.log.until(mentions(/cannot be reached/))
    expect([a.inbox.lines, b.inbox.lines]).toEqual([[], []])
  })

  test.each(['TLSv1.2', 'TLSv1.1'] as const)('a connection with %s is refused', async (version) => {
    const a = await host('a', { tls: of['a']! })
    const { cert, key } = of['b']!
    const failure = await new Promise<Error>((resolve) => {
      const socket = connect({
        port: a.transport.port!,
        host: '127.0.0.1',
        ca: ca.cert,
        cert: cert!,
        key: key!,
        minVersion: version,
        maxVersion: version,
        ciphers: 'DEFAULT@SECLEVEL=0',
        checkServerIdentity: () => undefined,
      })
      socket.once('error', resolve)
    })
    expect(failure.message).toMatch(/protocol version|handshake failure|alert/i)
    await a.log.until(mentions(/TLS/))
  })
})

test('certificates are rotated under load without losing a frame', async () => {
  const [a, b] = await attempt(of['b']!)
  await b.inbox.until('a reachable')
  const next = await authority('the next authority')
  const both = [ca.cert, next.cert]
  let sent = 0
  const sendSome = (): void => {
    for (let count = 0; count < 200; count++) b.transport.send('a', bytes(`${sent++}`))
  }
  sendSome()
  // Both hosts first trust the new CA, then switch certificates, and finally drop the old CA.
  for (const each of [a, b]) each.transport.reload({ tls: { ...of[each.id]!, ca: both } })
  sendSome()
  const renewed: Record<string, Credentials> = {}
  for (const id of ['a', 'b']) renewed[id] = await next.issue({ uri: `quorate://c/${id}` })
  for (const each of [a, b]) each.transport.reload({ tls: { ca: both, ...renewed[each.id]! } })
  sendSome()
  for (const each of [a, b]) each.transport.reload({ tls: { ca: next.cert, ...renewed[each.id]! } })
  sendSome()
  await a.inbox.until(`b:${sent - 1}`)
  const frames = a.inbox.lines.filter((line) => line.startsWith('b:'))
  expect(frames).toEqual(Array.from({ length: sent }, (_, count) => `b:${count}`))
  expect(a.inbox.lines.filter((line) => line.includes('reachable'))).toEqual(['b reachable'])
  // A new connection succeeds with the new certificates, and fails with a certificate from the old
  // CA.
  a.transport.setPeer('b', undefined)
  await b.inbox.until('a unreachable')
  a.transport.setPeer('b', '')
  await b.inbox.until((lines) => lines.filter((line) => line === 'a reachable').length === 2)
  const old = await host('o', {
    tls: { ca: both, ...(await ca.issue({ uri: 'quorate://c/o' })) },
    peers: { a: a.url },
  })
  a.transport.setPeer('o', '')
  await old.log.until(mentions(/cannot be reached/))
  expect(old.inbox.lines).toEqual([])
})

describe('unusable certificates:', () => {
  const half = (): PeerTlsOptions => {
    const { cert, ...rest } = of['a']!
    return { ...rest, cert: String(cert).slice(0, 500) }
  }
  const refused = expect.objectContaining({ code: 'INVALID_OPTIONS' })
  const { privateKey } = generateKeyPairSync('ed25519')
  const otherType = privateKey.export({ type: 'pkcs8', format: 'pem' })
  const encryption = { cipher: 'aes-256-cbc', passphrase: 'a passphrase' }
  const encrypted = privateKey.export({ type: 'pkcs8', format: 'pem', ...encryption })

  test.each([
    ['listens', { listen: 0 }],
    ['only dials', { listen: undefined }],
  ])('a host that %s refuses them on reload', async (_name, how) => {
    const b = await host('b', { tls: of['b']!, peers: { a: '' } })
    const a = await host('a', { tls: of['a']!, ...how })
    expect(() => a.transport.reload({ tls: half() })).toThrow(refused)
    // Simulate a half-finished rotation: both files are complete, but only the key was replaced.
    const mixed = { ...of['a']!, key: of['b']!.key! }
    expect(() => a.transport.reload({ tls: mixed })).toThrow(refused)
    expect(() => a.transport.reload({ tls: { ...of['a']!, crl: 'no list' } })).toThrow(refused)
    a.transport.setPeer('b', b.url)
    await b.inbox.until('a reachable')
  })

  test.each([
    ['a truncated CA certificate', () => ({ ca: ca.cert.slice(0, 300) })],
    ['an empty CA file', () => ({ ca: '' })],
    ['one empty file among the CA files', () => ({ ca: [ca.cert, ''] })],
    ['an empty certificate', () => ({ cert: '' })],
    ['an empty key', () => ({ key: '' })],
    ['a key of the wrong type', () => ({ key: otherType })],
    ['an encrypted key of the wrong type', () => ({ key: encrypted, passphrase: 'a passphrase' })],
    [
      'an encrypted key of the wrong type, given as { pem, passphrase }',
      () => ({ key: [{ pem: encrypted, passphrase: 'a passphrase' }] }),
    ],
  ])('a reload refuses %s, although Node accepts it', async (_name, part) => {
    const b = await host('b', { tls: of['b']!, peers: { a: '' } })
    const a = await host('a', { tls: of['a']! })
    expect(() => a.transport.reload({ tls: { ...of['a']!, ...part() } })).toThrow(refused)
    a.transport.setPeer('b', b.url)
    await a.inbox.until('b reachable')
  })

  test.each([
    ['at startup', false],
    ['to an earlier reload', true],
  ])(
    'a reload refuses them even if it reuses the options object that was passed %s',
    async (_name, isReloaded) => {
      const tls = { ...of['a']! }
      const b = await host('b', { tls: of['b']!, peers: { a: '' } })
      const a = await host('a', { tls })
      if (isReloaded) a.transport.reload({ tls })
      expect(() => a.transport.reload({ tls: Object.assign(tls, half()) })).toThrow(refused)
      expect(await firstDial(a, b)).toBe('reachable')
      expect(() => a.transport.reload({ tls: Object.assign(tls, { cert: '' }) })).toThrow(refused)
    },
  )

  test('a host refuses them at startup', async () => {
    await expect(host('a', { tls: half() })).rejects.toThrow(refused)
    await expect(host('a', { tls: half(), listen: undefined })).rejects.toThrow(refused)
  })

  test('a listener for clients refuses them both at startup and on reload', async () => {
    const { cert, key } = of['a']!
    const good = { cert: cert!, key: key! }
    const bad = { ...good, cert: half().cert! }
    const context = {
      clock: systemClock(),
      limits: defaultLimits,
      logger: silentLogger,
      metrics: noMetrics,
    }
    await expect(
      webSocketListener({ tls: bad }).start(context, () => new Caller()),
    ).rejects.toThrow(refused)
    const first = { ...good }
    const listener = webSocketListener({ tls: first })
    await listener.start(context, () => new Caller())
    expect(() => listener.reload(Object.assign(first, { cert: '' }))).toThrow(refused)
    expect(() => listener.reload(bad)).toThrow(refused)
    expect(() => listener.reload({ ...good, key: '' })).toThrow(refused)
    expect(() => listener.reload({ ...good, key: otherType })).toThrow(refused)
    listener.reload({ ...good, key: [otherType, good.key as string] })
    listener.reload({ cert: Buffer.from(String(cert)), key: [{ pem: key as string }], ca: '' })
    const tls = { ca: ca.cert, checkServerIdentity: () => undefined }
    const client = await webSocketDialer({ tls }).dial(
      `wss://127.0.0.1:${listener.port}`,
      new Caller(),
    )
    client.close()
    await listener.close()
  })
})

test.each([
  ['a Buffer', (key: Buffer) => [{ pem: key }]],
  ['a DataView', (key: Buffer) => new DataView(key.buffer, key.byteOffset, key.length)],
])(
  'a host can still dial after the caller zeroes the private key, which was passed as %s',
  async (_name, wrap) => {
    const key = Buffer.from(of['a']!.key as string)
    const b = await host('b', { tls: of['b']!, peers: { a: '' } })
    const a = await host('a', { tls: { ...of['a']!, key: wrap(key) as never } })
    key.fill(0)
    expect(await firstDial(a, b)).toBe('reachable')
  },
)

test('a key object may inherit pem and passphrase from its prototype', async () => {
  const how = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'word' } as const
  const fields = { pem: createPrivateKey(of['a']!.key as string).export(how), passphrase: 'word' }
  const b = await host('b', { tls: of['b']!, peers: { a: '' } })
  const a = await host('a', { tls: { ...of['a']!, key: [Object.create(fields) as typeof fields] } })
  expect(await firstDial(a, b)).toBe('reachable')
})

test.each([
  ['at startup', 'the start'],
  ['on reload', 'a reload'],
])(
  'certificates inherited from the prototype of the tls object are used %s',
  async (_name, when) => {
    const tls = Object.create(of['a']!) as PeerTlsOptions
    const a = await host('a', { tls: when === 'the start' ? tls : of['a']!, peers: { b: '' } })
    if (when === 'a reload') a.transport.reload({ tls })
    expect(await firstDial(await host('b', { tls: of['b']! }), a)).toBe('reachable')
  },
)

test('TLS cannot be turned on by a reload', async () => {
  const a = await host('a')
  expect(() => a.transport.reload({ tls: of['a']! })).toThrow(/adds none/)
})

// `tls: null` does not turn off the certificate check: the transport treats it like `tls: {}`.
test('on a caller-supplied HTTP server, a host with tls: null refuses a peer without a certificate', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  try {
    const b = await host('b', { listen: { server }, tls: null as never, peers: { a: '' } })
    const a = await host('a', { peers: { b: `ws://127.0.0.1:${b.transport.port}` } })
    await a.log.until(mentions(/handshake failed/))
    expect(a.log.lines.join()).toMatch(/UNAUTHORIZED.*no certificate/)
  } finally {
    server.close()
  }
})
