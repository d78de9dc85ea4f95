// The ports of an embedded store: TLS and its renewal, joining, Redis, shutdown, and an address that is not assigned yet.
import { X509Certificate, generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { Server, connect as connectTcp } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { freePort, freePorts } from '@quorate/test-support/system/free-port'
import { expect, it, onTestFinished, vi } from 'vitest'
import { silentLogger } from '@quorate/core'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import type { ServingStore, StoreOptions } from '../../src/index.ts'
import { connect, openStore } from '../../src/index.ts'
import { askHost } from '../../src/membership/ask-host.ts'
import { exitOf } from '../../src/process/exit-codes.ts'
import type { Certificates } from '../../src/tls/credentials.ts'
import { createCa, issue } from '../../src/tls/issue.ts'

const ca = await createCa(365)
const portOf = (address = ''): number => Number(new URL(address).port)

async function tlsOf(name: string): Promise<Certificates> {
  const host = { cluster: 'quorate', addresses: ['127.0.0.1'] }
  return { ca: ca.cert, ...(await issue(ca, { name, host }, 365)) }
}

async function open(options: StoreOptions): Promise<ServingStore> {
  const quiet = { host: { logger: silentLogger } }
  const store = await openStore({ storage: memoryStorage(), shards: 1, ...quiet, ...options })
  onTestFinished(() => store.close({ signal: AbortSignal.abort() }))
  return store
}

it('admits a joining host over TLS without http, and refuses requests without a certificate', async () => {
  const [first, second] = (await freePorts(2)).map((port) => `ws://127.0.0.1:${port}`)
  const disk = memoryDisk()
  const options = { id: 'a', peers: { a: first! }, clients: 0, tls: await tlsOf('a') }
  const created = await open({ ...options, storage: memoryStorage({ disk }) })
  await created.ready()
  await created.close()
  const a = await open({ ...options, storage: memoryStorage({ disk }), kv: { bootstrap: false } })
  const address = a.clientAddress!
  await a.kv.put('greeting', 'hello')
  const join = address.replace('wss:', 'ws:')
  const b = await open({ id: 'b', peers: { b: second! }, join, tls: await tlsOf('b') })
  expect((await b.kv.get('greeting'))?.text()).toBe('hello')
  const tls = { ca: ca.cert }
  expect((await askHost(address, 'GET', '/api/hosts?id=b', undefined, tls)).status).toBe(403)
  await expect(connect(address, { tls })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

it('renews PEM data on every port, and keeps it if the next is unusable', async () => {
  const [first, tls] = [await tlsOf('a'), await tlsOf('a')]
  const store = await open({
    clients: 0,
    redis: { port: 0 },
    tls: { ...first, clientAuth: 'none' },
  })
  await store.reload({ tls: { ...tls, key: Buffer.from(tls.key) } })
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  for (const wrong of [await tlsOf('b'), { ...first, key }, { ...first, ca: 'ca.crt' }])
    await expect(store.reload({ tls: wrong })).rejects.toMatchObject({ code: 'INVALID_OPTIONS' })
  await store.reload()
  for (const address of [store.clientAddress, store.redisAddress]) {
    const socket = connectTls({ host: '127.0.0.1', port: portOf(address), ca: ca.cert })
    await once(socket, 'secureConnect')
    expect(socket.getPeerCertificate().raw).toEqual(new X509Certificate(tls.cert).raw)
    socket.destroy()
  }
  await (await connect(store.clientAddress!, { tls: { ca: ca.cert } })).close()
  await store.close()
  await expect(store.reload()).rejects.toMatchObject({ code: 'CLOSED' })
})

it('listens on bind, and gives clients the name in advertise', async () => {
  const listen = vi.spyOn(Server.prototype, 'listen')
  onTestFinished(() => listen.mockRestore())
  const port = await freePort()
  const names = { peers: { a: `ws://localhost:${port}` }, bind: '127.0.0.1', advertise: 'db.test' }
  const store = await open({ id: 'a', clients: 0, ...names })
  expect(store.clientAddress).toMatch(/^ws:\/\/db\.test:\d+$/)
  expect(listen.mock.calls.slice(-2).map(([where]): unknown => where)).toMatchObject([
    { host: '127.0.0.1', port },
    { host: '127.0.0.1', port: 0 },
  ])
})

it('keeps serving during shutdownDelayMs while /readyz fails, until close is aborted', async () => {
  const store = await open({ clients: 0, http: true, shutdownDelayMs: 3_600_000 })
  await store.ready()
  const hurry = new AbortController()
  const closing = store.close({ signal: hurry.signal })
  const probe = await fetch(`${store.httpAddress}/readyz`)
  await store.kv.put('greeting', 'hello')
  hurry.abort()
  await closing
  expect([probe.status, probe.headers.get('connection')]).toEqual([503, 'close'])
})

it('shards by Redis slot, and completes the Redis commands in flight when it closes', async () => {
  const store = await open({ redis: { port: 0 }, redisSlots: true, shards: 4 })
  const shards = ['a', 'b', 'c', 'd', 'e'].map((key) => store.kv.shardOf(`{tag}${key}`))
  expect(new Set(shards).size).toBe(1)
  await store.kv.put('only', 'key')
  const scan = store.kv.scan.bind(store.kv)
  vi.spyOn(store.kv, 'scan').mockImplementationOnce((options) => {
    const closing = store.close()
    onTestFinished(() => closing)
    return scan(options)
  })
  const socket = connectTcp(portOf(store.redisAddress), '127.0.0.1')
  socket.write('RANDOMKEY\r\n')
  expect(await text(socket)).toBe('$4\r\nonly\r\n')
})

it.each<[string, StoreOptions]>([
  ['peer', { id: 'a', peers: { a: 'ws://127.0.0.1:0' } }],
  ['client', { clients: 0 }],
  ['Redis', { redis: { port: 0 } }],
])('fails temporarily while the address of the %s port is not assigned', async (_, options) => {
  const listen = vi.spyOn(Server.prototype, 'listen')
  onTestFinished(() => listen.mockRestore())
  listen.mockImplementationOnce(function (this: Server) {
    const cause = Object.assign(new Error('address not available'), { code: 'EADDRNOTAVAIL' })
    process.nextTick(() => this.emit('error', cause))
    return this
  })
  const error = await open(options).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'UNAVAILABLE', retryable: true })
  expect(exitOf(error)).toBe('unavailable')
  expect((await open(options)).status).toBe('open')
})
