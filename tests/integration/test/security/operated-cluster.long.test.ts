// A cluster as it is operated: three hosts with certificates, a secret and users. No interface lets strangers in, and
// while certificates and secret are replaced and each host is restarted, no request of a client fails.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { request } from 'node:https'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { guideCertificates, renewCertificates } from '../support/guide-certificates.ts'
import type { CommandResult } from '../support/processes.ts'
import { freePorts, runCommand, runWithInput } from '../support/processes.ts'
import type { ServedHost, ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

const IDS = ['a', 'b', 'c']
const OLD = 'the first secret of all hosts'
const NEW = 'the second secret of all hosts'
const PASSWORD = 'correct horse'
let hosts: ServedHosts
let ports: readonly number[]
let running: ServedHost[]
let token: string

const file = (name: string): string => join(hosts.directory, name)
const bash = (script: string): Promise<unknown> =>
  promisify(execFile)('bash', ['-ec', script], { cwd: hosts.directory })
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

/** Starts a host, as at first. */
function start(id: string): Promise<ServedHost> {
  const at = IDS.indexOf(id)
  const own = `--peer-port ${ports[at]} --client-port ${ports[at + 3]} --redis ${ports[at + 6]}`
  const tls = `--tls-cert ${file(`${id}.crt`)} --tls-key ${file(`${id}.key`)}`
  return hosts.serve(...`--config ${file('quorate.yaml')} --id ${id} ${own} ${tls}`.split(' '))
}

beforeAll(async () => {
  hosts = await servedHosts()
  await guideCertificates(hosts.directory)
  await writeFile(file('secret'), OLD)
  ports = await freePorts(9)
  const peers = IDS.map((id, at) => `  ${id}: ws://127.0.0.1:${ports[at]}`).join('\n')
  const common = 'cluster: orders\nshards: 4\nlog: info\ntls-ca: ca.crt\nsecret-file: secret'
  await writeFile(file('quorate.yaml'), `${common}\npeers:\n${peers}\n`)
  running = await Promise.all(IDS.map(start))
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

/** The status of an HTTP request. */
async function statusOf(path: string, tls: object, headers = {}): Promise<number | undefined> {
  const sent = request(`${running[0]?.dashboard}${path}`, { ...tls, headers, agent: false })
  const [response] = (await once(sent.end(), 'response')) as [
    { statusCode?: number; resume(): void },
  ]
  response.resume()
  return response.statusCode
}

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

/** Resolves once every host answers and every shard has all of its replicas. */
async function whole(client: KvClient): Promise<void> {
  for (;;) {
    const { hosts: members, shards } = await client.status()
    const isWhole = shards.every(({ leader, underReplicated }) => leader && !underReplicated)
    if (isWhole && members.every(({ reachable }) => reachable)) return
  }
}

it('fails no request while everything is replaced and restarted', async () => {
  const headers = { authorization: `Bearer ${token}` }
  const client = await connect({
    addresses: running.map(({ clientAddress }) => clientAddress),
    dialer: webSocketDialer({ tls: await tlsOf('ada'), headers }),
  })
  await whole(client)
  let requests = 0
  let going = true
  const workers = [0, 1, 2].map(async (worker) => {
    for (let count = 0; going; count++) {
      const key = `orders/${worker}/${count % 100}`
      await client.put(key, String(count), { timeoutMs: 50_000 })
      const entry = await client.get(key, { timeoutMs: 50_000 })
      if (entry?.text() !== String(count)) throw new Error(`${key} has lost ${count}`)
      requests += 2
    }
  })
  /** Changes files, and waits until all hosts say that they have read them: on request, or by themselves before. */
  const reload = async (change: () => Promise<unknown>): Promise<void> => {
    const said = (host: ServedHost): number => host.log().split('secrets were replaced').length
    const before = running.map(said)
    await change()
    for (const { pid } of running) process.kill(pid, 'SIGHUP')
    while (running.some((host, at) => said(host) === before[at])) await client.get('orders/0/0')
  }
  const work = async (): Promise<void> => {
    for (const secrets of [`${OLD}\n${NEW}`, `${NEW}\n${OLD}`, NEW]) {
      await reload(() => writeFile(file('secret'), secrets))
    }
    await renewCertificates(hosts.directory)
    await reload(() => bash('mv renewed/* .'))
    for (const [at, id] of IDS.entries()) {
      await running[at]?.stop()
      running[at] = await start(id)
      await whole(client)
    }
  }
  // A request that fails ends the test at once.
  await Promise.race([work(), Promise.all(workers)])
  const during = requests
  going = false
  await Promise.all(workers)
  await client.close()
  console.log(
    `${during} requests during 3 new secrets, new certificates and 3 restarts; none failed`,
  )
  expect(during).toBeGreaterThan(100)
  const logs = running.map((host) => host.log()).join('')
  expect(logs).toMatch(/"clientAddress":"wss:.*"message":"this host accepts clients"/)
  expect(logs).toMatch(/"leader":"[abc]","term":\d+,.*"message":"a shard has a leader"/)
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
