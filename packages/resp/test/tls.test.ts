// The certificates of a server, at the start and after a reload.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { connect, createSecureContext } from 'node:tls'
import { expect, it } from 'vitest'
import { serveRedis } from '../src/index.ts'
import { cert, clientCert, key, otherList, ownList, pfx } from './support/certificate.ts'
import { openServer } from './support/store.ts'

/** The answer to a PING on a new connection; rejects if there is none. */
async function ping(port: number): Promise<string> {
  const socket = connect({
    host: '127.0.0.1',
    port,
    servername: 'a',
    ca: cert,
    cert: clientCert,
    key,
  })
  socket.once('end', () => socket.destroy(new Error('closed without an answer')))
  socket.write('PING\r\n')
  const [answer] = await once(socket, 'data')
  socket.destroy()
  return String(answer).trim()
}

it('uses every revocation list of an array', async () => {
  // A client is refused unless there is a list of its authority.
  const tls = { ca: cert, cert, key, requestCert: true, crl: [otherList, ownList] }
  await using open = await openServer({ tls })
  expect(await ping(open.port)).toBe('+PONG')
  open.server.reload({ tls: { ...tls, crl: otherList } })
  await expect(ping(open.port)).rejects.toBeInstanceOf(Error)
  open.server.reload({ tls })
  expect(await ping(open.port)).toBe('+PONG')
})

const otherType = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })

it.each([
  ['a key of another type than the certificate', { cert, key: otherType }],
  ['an empty key', { cert, key: '' }],
  ['an empty certificate', { cert: '', key }],
])('refuses %s, and keeps the previous ones', async (_name, tls) => {
  const refused = expect.objectContaining({ code: 'INVALID_OPTIONS' })
  await using open = await openServer({ tls: { cert, key } })
  await expect(serveRedis(open.kv, { port: 0, tls })).rejects.toThrow(refused)
  expect(() => open.server.reload({ tls })).toThrow(refused)
  expect(await ping(open.port)).toBe('+PONG')
})

it('takes an empty certificate and key beside pfx', async () => {
  const tls = { pfx, cert: '', key: '' }
  await using open = await openServer({ tls })
  expect(await ping(open.port)).toBe('+PONG')
  open.server.reload({ tls })
  expect(await ping(open.port)).toBe('+PONG')
})

it('takes any key where a callback chooses the certificates', async () => {
  const tls = { cert, key: otherType }
  await using open = await openServer({
    tls: { ...tls, SNICallback: (_name, done) => done(null, createSecureContext({ cert, key })) },
  })
  open.server.reload({ tls })
  expect(await ping(open.port)).toBe('+PONG')
})
