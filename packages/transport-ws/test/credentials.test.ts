// Tests that a port on an address other than loopback needs credentials.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { LACKS_NETWORK, NETWORK_ADDRESS } from '@quorate/test-support/system/network-address'
import { expect, onTestFinished, test } from 'vitest'
import { bearerTokens, webSocketDialer, webSocketListener, webSockets } from '../src/index.ts'
import type { WebSocketListenerOptions, WebSocketsOptions } from '../src/index.ts'
import { pfx } from './pfx.ts'
import { authority } from './certificates.ts'
import { Caller, Inbox, context } from './rig.ts'

const ALL = { host: '0.0.0.0', port: 0 }
const SECRET = '0123456789abcdef'
const REFUSED = {
  code: 'INVALID_OPTIONS',
  message: expect.stringContaining('insecure: true') as string,
  details: { reason: 'no-credentials' },
}

async function startPeers(options: WebSocketsOptions): Promise<number | undefined> {
  const transport = webSockets(options)
  onTestFinished(() => transport.close())
  await transport.start(context('a'), new Inbox())
  return transport.port
}

async function startListener(
  options: WebSocketListenerOptions,
  asksForToken = false,
): Promise<number | undefined> {
  const listener = webSocketListener(options)
  onTestFinished(() => listener.close({ signal: AbortSignal.abort() }))
  await listener.start({ ...context('a'), asksForToken }, () => new Caller())
  return listener.port
}

function ownServer(): ReturnType<typeof createServer> {
  const server = createServer()
  onTestFinished(() => void server.close())
  return server
}

test('a transport without a secret refuses to listen on all addresses', async () => {
  const transport = webSockets({ listen: ALL, secret: process.env['UNSET_SECRET'] })
  await expect(transport.start(context('a'), new Inbox())).rejects.toMatchObject(REFUSED)
  expect(transport.port).toBeUndefined()
  await transport.close()
  await expect(startPeers({ listen: { host: '', port: 0 } })).rejects.toMatchObject(REFUSED)
  await expect(startPeers({ listen: ALL, secret: '' })).rejects.toThrow('at least 16 bytes')
})

test('a transport listens if it has a secret, TLS, the insecure option or a loopback address', async () => {
  const ca = await authority('ca')
  const tls = { ca: ca.cert, ...(await ca.issue({ uri: 'quorate://c/a' })) }
  const local = { listen: { host: 'localhost', port: 0 } }
  for (const options of [{ secret: SECRET }, { tls }, { insecure: true }, local])
    expect(await startPeers({ listen: ALL, ...options })).toBeGreaterThan(0)
})

test('a listener on all addresses starts only with client authentication or the insecure option', async () => {
  const ca = await authority('ca')
  const pair = await ca.issue({ dns: 'a' })
  const mutual = { ...pair, ca: ca.cert, requestCert: true }
  const weak = [
    pair,
    { ...mutual, rejectUnauthorized: false },
    { ...mutual, ca: undefined },
    { pfx, requestCert: true },
  ]
  for (const tls of [undefined, ...weak])
    await expect(startListener({ ...ALL, tls })).rejects.toMatchObject(REFUSED)
  const authenticate = bearerTokens({ operator: SECRET })
  for (const options of [{ authenticate }, { tls: mutual }, { insecure: true }])
    expect(await startListener({ ...ALL, ...options })).toBeGreaterThan(0)
  expect(await startListener(ALL, true)).toBeGreaterThan(0)
})

test('the insecure option rejects the string "false" because it is not a boolean', () => {
  for (const create of [webSockets, webSocketListener])
    expect(() => create({ insecure: 'false' as never })).toThrow('must be true or false')
})

test('a caller-supplied server that listens on all addresses without authentication is refused', async () => {
  const server = ownServer()
  await once(server.listen(ALL), 'listening')
  await expect(startListener({ server })).rejects.toMatchObject(REFUSED)
  await expect(startPeers({ listen: { server } })).rejects.toMatchObject(REFUSED)
  expect([server.listening, server.listenerCount('upgrade')]).toEqual([true, 0])
})

// This test needs a network interface.
test.skipIf(LACKS_NETWORK)(
  'without authentication, a caller-supplied server that starts listening later serves only loopback clients',
  async () => {
    const server = ownServer()
    await startListener({ server })
    await once(server.listen(ALL), 'listening')
    const { port } = server.address() as AddressInfo
    const dial = (host?: string) => webSocketDialer().dial(`ws://${host}:${port}`, new Caller())
    await expect(dial(NETWORK_ADDRESS)).rejects.toMatchObject({ ...REFUSED, code: 'UNAUTHORIZED' })
    const local = await dial('127.0.0.1')
    local.close()
  },
)
