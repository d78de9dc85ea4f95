// A cluster as the production checklist sets it up, once with `quorate serve` and once with `openStore`. No interface lets
// strangers in, and while certificates and secret are replaced and each host is restarted, no request of a client fails.
import { spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { cp, readFile, writeFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setInterval } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '@quorate/kv'
import { connectLog } from '@quorate/log'
import { webSocketDialer } from '@quorate/transport-ws'
import type { StoreOptions } from 'quorate'
import { connectStore, openStore } from 'quorate'
import { guideCertificates, renewCertificates } from '../support/guide-certificates.ts'
import type { CommandResult } from '../support/processes.ts'
import { freePorts, runCommand, runWithInput } from '../support/processes.ts'
import type { ServedHost, ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'
import { votes } from './votes.mjs'

const IDS = ['a', 'b', 'c']
const OLD = 'the first secret of all hosts'
const NEW = 'the second secret of all hosts'
const PASSWORD = 'correct horse'
const PATIENCE = { timeout: 120_000, interval: 250 }
const WITHIN = { timeoutMs: 50_000 }
/** Holds the certificates that both forms copy. */
let issued: ServedHosts
let hosts: ServedHosts
let ports: readonly number[]
let running: ServedHost[]
let token: string

const file = (name: string): string => join(hosts.directory, name)
const beside = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
const addresses = (): string[] => running.map(({ clientAddress }) => clientAddress)
const asAda = (): readonly string[] => {
  const { clientAddress = '' } = running[0] ?? {}
  const tls = `--tls-ca ${file('ca.crt')} --tls-cert ${file('ada.crt')} --tls-key ${file('ada.key')}`
  return ['--connect', clientAddress, ...tls.split(' ')]
}
const tlsOf = async (name: string): Promise<{ ca: Buffer; cert: Buffer; key: Buffer }> => {
  const names = ['ca.crt', `${name}.crt`, `${name}.key`]
  const [ca, cert, key] = await Promise.all(names.map((each) => readFile(file(each))))
  return { ca, cert, key } as { ca: Buffer; cert: Buffer; key: Buffer }
}

/** What a command prints that has to succeed. */
async function done(command: Promise<CommandResult>): Promise<string> {
  const { code, out, err } = await command
  if (code !== 0) throw new Error(`exit code ${code}: ${err}`)
  return out
}

/** Starts host `id`, which is at this index, in each form with the same settings. */
const FORMS = {
  async serve(id: string, at: number): Promise<ServedHost> {
    const own = `--peer-port ${ports[at]} --client-port ${ports[at + 3]} --redis ${ports[at + 6]}`
    const settings = {
      cluster: 'orders',
      shards: 2,
      peers: peers(),
      zone: `zone-${id}`,
      log: 'info',
      'tls-ca': 'ca.crt',
      'tls-cert': `${id}.crt`,
      'tls-key': `${id}.key`,
      'secret-file': 'secret',
      'shutdown-delay': 100,
      topics: true,
      blobs: true,
    }
    await writeFile(file(`${id}.json`), JSON.stringify(settings))
    const files = ['--config', file(`${id}.json`), '--stores', beside('votes.mjs')]
    return hosts.serve('--id', id, ...files, ...own.split(' '))
  },
  openStore(id: string, at: number): Promise<ServedHost> {
    const options: StoreOptions = {
      id,
      data: 'data',
      host: { cluster: 'orders' },
      shards: 2,
      peers: peers(),
      zone: `zone-${id}`,
      tls: { caFile: 'ca.crt', certFile: `${id}.crt`, keyFile: `${id}.key` },
      secretFile: 'secret',
      shutdownDelayMs: 100,
      topics: true,
      blobs: true,
      clients: ports[at + 3],
      http: true,
      redis: { port: ports[at + 6] as number },
    }
    const args = [beside('application.mjs'), JSON.stringify(options)]
    return hosts.adopt(
      spawn(process.execPath, args, { cwd: hosts.directory, stdio: ['ignore', 'pipe', 'pipe'] }),
    )
  },
}

function peers(): Record<string, string> {
  return Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
}

async function fetchFrom(
  at: number,
  path: string,
  options: object,
  body?: string,
): Promise<{ status: number | undefined; body: string }> {
  const sent = request(`${running[at]?.dashboard}${path}`, { ...options, agent: false })
  sent.on('error', () => {})
  const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
  return { status: response.statusCode, body: await text(response) }
}

async function statusOf(path: string, tls: object, headers = {}): Promise<number | undefined> {
  return (await fetchFrom(0, path, { ...tls, headers })).status
}

/** Waits as a rolling restart does. Probes have neither a certificate nor a user. */
async function allReady(): Promise<void> {
  const { ca } = await tlsOf('ada')
  await eventuallyPasses(async () => {
    for (const at of IDS.keys())
      expect(await fetchFrom(at, '/readyz?strict', { ca })).toMatchObject({ status: 200 })
  }, 250)
}

/** Changes files, and waits until all hosts have read them: on request, or by themselves before. */
async function reload(change: () => Promise<unknown>): Promise<void> {
  const count = (host: ServedHost): number => host.log().split('secrets were replaced').length
  const before = running.map(count)
  await change()
  for (const { pid } of running) process.kill(pid, 'SIGHUP')
  await expect
    .poll(() => running.every((host, at) => count(host) !== before[at]), PATIENCE)
    .toBe(true)
}

/** Checks that every port presents the certificate that is in its host's file now. */
async function expectCurrentCertificates(): Promise<void> {
  for (const [at, port] of ports.entries()) {
    const tls = await tlsOf(IDS[at % 3] as string)
    const socket = connectTls({ host: '127.0.0.1', port, ...tls })
    await once(socket, 'secureConnect')
    expect(socket.getPeerCertificate().raw).toEqual(new X509Certificate(tls.cert).raw)
    socket.destroy()
  }
}

beforeAll(async () => {
  issued = await servedHosts()
  await guideCertificates(issued.directory)
  await renewCertificates(issued.directory)
})
afterAll(() => issued.remove())

describe.each(['serve', 'openStore'] as const)('%s', (form) => {
  const start = (id: string, at: number): Promise<ServedHost> => FORMS[form](id, at)
  const asRoot = { authorization: `Basic ${btoa(`root:${PASSWORD}`)}` }

  beforeAll(async () => {
    hosts = await servedHosts()
    await cp(issued.directory, hosts.directory, { recursive: true })
    await writeFile(file('secret'), OLD)
    ports = await freePorts(9)
    running = await Promise.all(IDS.map(start))
    await allReady()
    const add = ['user', 'add', 'root', '--admin', '--new-password-file', '-', ...asAda()]
    await done(runWithInput(PASSWORD, ...add))
    await writeFile(file('password'), PASSWORD)
    const root = [...asAda(), '--user', 'root', '--password-file', file('password')]
    for (const change of ['user add shop --no-password', 'user grant shop read,write orders/'])
      await done(runCommand(...change.split(' '), ...root))
    const created = await done(runCommand('token', 'create', 'shop', '--json', ...root))
    token = (JSON.parse(created) as { token: string }).token
  })
  afterAll(() => hosts.remove())

  it('lets no stranger in, by any interface', async () => {
    const ada = await tlsOf('ada')
    const [address = ''] = running.map(({ clientAddress }) => clientAddress)
    const authorization = `Bearer ${token}`
    // The command, and the protocol of programs: without a user, and with one beyond its rights.
    await writeFile(file('token'), token)
    expect(await runCommand('get', 'orders/1', ...asAda())).toMatchObject({ code: 7 })
    const asShop = [...asAda(), '--token-file', file('token')]
    expect(await runCommand('get', 'orders/1', ...asShop)).toMatchObject({ code: 3 })
    expect(await runCommand('get', 'prices/1', ...asShop)).toMatchObject({ code: 7 })
    expect(await runCommand('plan', 'pause', ...asShop)).toMatchObject({ code: 7 })
    const stranger = connect({ addresses: [address], dialer: webSocketDialer({ tls: ada }) })
    await expect(stranger).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    // HTTP and the dashboard: without a certificate, without a user, and beyond its rights.
    const paths = ['/', '/metrics', '/api/cluster', '/api/key?key=k', '/api/hosts?id=a', '/v1/kv']
    for (const path of paths) {
      const tried = [{ ca: ada.ca }, ada].map((tls) => statusOf(path, tls))
      expect([path, ...(await Promise.all(tried))]).toEqual([path, 403, 401])
    }
    expect(await statusOf('/v1/kv?prefix=orders/', ada, { authorization })).toBe(200)
    for (const path of ['/v1/kv', '/api/key?key=k', '/api/hosts?id=a'])
      expect([path, await statusOf(path, ada, { authorization })]).toEqual([path, 403])
    // Redis, and the port for hosts, where a client's certificate is none of a host.
    const redis = connectTls({ host: '127.0.0.1', port: ports[6] as number, ...ada })
    redis.write('GET orders/1\r\n')
    const [answer] = (await once(redis, 'data')) as [Buffer]
    expect(answer.toString()).toMatch(/^-NOAUTH/)
    redis.destroy()
    const dialer = webSocketDialer({ tls: ada })
    const peer = connect({ addresses: [`wss://127.0.0.1:${ports[0]}`], dialer, timeoutMs: 2_000 })
    await expect(peer).rejects.toMatchObject({ code: expect.stringMatching(/^UNA/) as string })
  })

  it('serves metrics and the console', async () => {
    const options = { ...(await tlsOf('ada')), headers: asRoot }
    const expiry = Date.parse(new X509Certificate((await tlsOf('a')).cert).validTo) / 1_000
    const { body } = await fetchFrom(0, '/metrics', options)
    expect(body).toContain(`quorate_tls_cert_expiry_timestamp_seconds ${expiry}`)
    expect((await fetchFrom(0, '/', options)).body).toContain('dashboard.js')
  })

  it('fails no request while everything is replaced and restarted, and backs all of it up', async () => {
    const tls = await tlsOf('ada')
    const dialer = webSocketDialer({ tls, headers: asRoot })
    const asShop = webSocketDialer({ tls, headers: { authorization: `Bearer ${token}` } })
    await using client = await connect({ addresses: addresses(), dialer: asShop })
    await using log = await connectLog({
      addresses: addresses().map((address) => new URL('/topics', address).href),
      dialer,
    })
    await using ballot = await connectStore(votes, addresses(), {
      tls,
      user: 'root',
      password: PASSWORD,
    })
    await log.createTopic('events', { partitions: 1, ...WITHIN })
    const upload = { ...tls, headers: asRoot, method: 'PUT' }
    expect((await fetchFrom(0, '/v1/blobs/logo', upload, 'a picture')).status).toBeLessThan(300)

    let isOperating = true
    /** Resolves with the number of calls. */
    const repeat = async (call: (count: number) => Promise<unknown>): Promise<number> => {
      let count = 0
      for await (const _ of setInterval(200)) {
        await call(++count)
        if (!isOperating) break
      }
      return count
    }
    const load = Promise.all([
      repeat(async (count) => {
        await client.put(`orders/${count}`, String(count), WITHIN)
        expect((await client.get(`orders/${count}`, WITHIN))?.text()).toBe(String(count))
      }),
      repeat(async (count) => expect(await ballot.shard(0, WITHIN).vote()).toBe(count)),
      repeat(() => log.append('events', [{ value: 'event' }], WITHIN)),
    ])
    const operate = async (): Promise<void> => {
      for (const secrets of [`${OLD}\n${NEW}`, `${NEW}\n${OLD}`, NEW])
        await reload(() => writeFile(file('secret'), secrets))
      await reload(() => cp(file('renewed'), hosts.directory, { recursive: true }))
      await expectCurrentCertificates()
      for (const [at, id] of IDS.entries()) {
        await running[at]?.stop()
        running[at] = await start(id, at)
        await allReady()
      }
    }
    // A request that fails ends the test at once.
    await Promise.race([operate(), load]).finally(() => (isOperating = false))
    const [puts, voted, appended] = await load
    expect(Math.min(puts, voted, appended)).toBeGreaterThan(IDS.length)
    const logs = running.map((host) => host.log()).join('')
    expect(logs).toMatch(/"clientAddress":"wss:.*"message":"this host accepts clients"/)
    expect(logs).toMatch(/"leader":"[abc]","term":\d+,.*"message":"a shard has a leader"/)

    await using admin = await connect({ addresses: addresses(), dialer })
    expect((await admin.admin.placement(WITHIN)).zones).toEqual({
      a: 'zone-a',
      b: 'zone-b',
      c: 'zone-c',
    })
    await writeFile(file('store.qbk'), admin.backup(WITHIN))
    await using copy = await openStore({
      data: file('copy'),
      shards: 1,
      topics: true,
      blobs: true,
      stores: [votes],
    })
    expect(await copy.kv.restore(() => createReadStream(file('store.qbk')), WITHIN)).toMatchObject({
      entries: puts,
    })
    expect(await copy.use(votes).shard(0).vote()).toBe(voted + 1)
    expect(await copy.topics.append('events', [{ value: 'event' }])).toMatchObject([
      { offset: appended },
    ])
    expect(await copy.blobs.stat('logo')).toMatchObject({ sizeBytes: 'a picture'.length })
  })

  it('stops a host although connections to all of its ports never begin their handshake', async () => {
    const idle = [0, 3, 6].map((at) => connectTcp(ports[at] as number, '127.0.0.1'))
    await Promise.all(
      idle.map((socket) =>
        once(
          socket.on('error', () => {}),
          'connect',
        ),
      ),
    )
    expect(await statusOf('/livez', await tlsOf('ada'))).toBe(200)
    await running[0]?.stop()
    for (const socket of idle) socket.destroy()
  })
})
