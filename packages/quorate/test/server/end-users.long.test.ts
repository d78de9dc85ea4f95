// The end-user port of `openStore` and `serve`, over real sockets, and the bundle of a page.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { hostStore, serveEndUsers, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { Command } from 'commander'
import { build } from 'esbuild'
import { expect, it, onTestFinished } from 'vitest'
import { runHost } from '../../src/cli/host/run-host.ts'
import { servedHost, withServe } from '../../src/cli/host/serve.ts'
import { markShuttingDown } from '@quorate/cluster/internal'
import { readinessOf } from '../../src/server/monitor/readiness.ts'
import { connect, connectStore, defineStore, openStore } from '../../src/index.ts'
import type { EndUsersOptions, StoreClientOptions } from '../../src/index.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { newToken } from '../../src/server/auth/tokens.ts'
import { createCa, issue } from '../../src/tls/issue.ts'
import { doors } from './end-users/doors.ts'

const PAGE = 'https://app.example'
const fixture = (name: string) => fileURLToPath(new URL(`end-users/${name}`, import.meta.url))
const partitioner = { shards: 2, shardOf: (key: { length: number }) => key.length % 2 }
const ledger = defineStore({
  name: 'ledger',
  partitioner,
  perKey: { n: 0 },
  commands: { add: (state) => ++state.n },
})
const outcome = (call: Promise<unknown>) => call.catch(({ code }: { code: string }) => code)

async function open(endUsers: Partial<EndUsersOptions>) {
  const store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    stores: [doors, ledger],
    clients: 0,
    http: true,
    host: { logger: silentLogger },
    endUsers: { port: 0, stores: [doors], authenticate: (user) => ({ user }), ...endUsers },
  })
  onTestFinished(() => store.close())
  return store
}

async function ring(address: string | undefined, options: StoreClientOptions, note = '') {
  const client = await connectStore<typeof doors>('doors', address!, options)
  onTestFinished(() => client.close())
  return client.key('front').ring(note)
}

it('the port serves only the listed stores and origins, and no cluster user', async () => {
  const { endUsersAddress: address = '', clientAddress, kv } = await open({ origins: [PAGE] })
  expect(await ring(address, { token: 'ada' }, 'x'.repeat(65_000))).toBe('ada')
  expect(await outcome(ring(address, {}))).toBe('UNAUTHORIZED')
  expect(await outcome(connectStore(ledger, address, { token: 'ada' }))).toBe('NOT_SUPPORTED')
  await expect(connectStore(ledger, address, { token: 'ada' })).rejects.toThrow('endUsers.stores')
  await expect(connect(address, { timeoutMs: 500 })).rejects.toThrow('no host answered')
  const from = (origin: string) =>
    ring(address, {
      token: () => 'ada',
      dialer: webSocketDialer({ headers: { origin, host: 'balancer.example' } }),
    })
  expect([await from(PAGE), await outcome(from(`${PAGE}:1`))]).toEqual(['ada', 'UNAUTHORIZED'])

  const password = await hashPassword('a long password')
  const { text, token } = newToken(60_000)
  await kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  await kv.admin.changeUsers({ type: 'add-token', name: 'root', token })
  expect(await ring(clientAddress, { token: async () => text })).toBe('root')
  expect(await outcome(ring(address, { token: 'root' }))).toBe('UNAUTHORIZED')
  expect(await ring(address, { token: 'ada' })).toBe('ada')
})

it('the port serves /readyz without a body, and fails it during a shutdown', async () => {
  const store = await open({})
  const probe = async (path: string) => {
    const response = await fetch(store.endUsersAddress!.replace('ws', 'http') + path)
    return `${response.status}${await response.text()}`
  }
  await store.ready()
  expect([await probe('/readyz'), await probe('/metrics')]).toEqual(['200', '426'])
  markShuttingDown(readinessOf(store.kv))
  expect(await probe('/readyz')).toBe('503')
})

it('a string token that is too large for a header signs an end user in', async () => {
  const { endUsersAddress } = await open({ authenticate: ({ length }) => ({ user: `${length}` }) })
  expect(await ring(endUsersAddress, { token: 'x'.repeat(9_000) })).toBe('9000')
})

it.each([undefined, 'guest'])(
  'a composed listener whose anonymous user is %s gets a string token in a header',
  async (anonymous) => {
    const store = await openStore({ storage: memoryStorage(), shards: 1 })
    onTestFinished(() => store.close())
    const { cluster } = store.kv
    const listener = webSocketListener({
      path: '/stores',
      authenticate: ({ headers }) => headers.authorization ?? anonymous,
    })
    const server = await serveStores({ cluster, stores: [hostStore(cluster, doors)], listener })
    onTestFinished(() => server.close())
    expect(await ring(`ws://127.0.0.1:${listener.port}`, { token: 'ada' })).toBe('Bearer ada')
  },
)

it.each([
  ['serveStores', 'Bearer ada'],
  ['serveEndUsers', undefined],
])('with %s, authenticate of the listener runs once, with the header %s', async (name, header) => {
  const store = await openStore({ storage: memoryStorage(), shards: 1 })
  onTestFinished(() => store.close())
  const seen: (string | undefined)[] = []
  const listener = webSocketListener({
    path: '/stores',
    authenticate({ url, headers }) {
      seen.push(url, headers.authorization)
      return 'ada'
    },
  })
  const { cluster } = store.kv
  const parts = { cluster, stores: [hostStore(cluster, doors)], listener }
  const server = await (name === 'serveStores'
    ? serveStores(parts)
    : serveEndUsers({ ...parts, authenticate: (user) => ({ user }) }))
  onTestFinished(() => server.close())
  expect(await ring(`ws://127.0.0.1:${listener.port}`, { token: 'ada' })).toBe('ada')
  expect(seen).toEqual(['/stores', header])
})

it('a listener refuses the token probe of a 0.6.0 client without calling authenticate', async () => {
  const store = await openStore({ storage: memoryStorage(), shards: 1 })
  onTestFinished(() => store.close())
  const listener = webSocketListener({ path: '/stores', authenticate: () => 'guest' })
  const { cluster } = store.kv
  const server = await serveStores({ cluster, stores: [hostStore(cluster, doors)], listener })
  onTestFinished(() => server.close())
  const address = `ws://127.0.0.1:${listener.port}/stores?quorate-token-probe`
  const dialling = webSocketDialer().dial(address, { onFrame() {}, onClose() {} })
  expect(await outcome(dialling)).toBe('UNAUTHORIZED')
})

it('HTTP refuses an internal command, and a client by name needs a custom partitioner', async () => {
  const { httpAddress, clientAddress = '' } = await open({})
  const request = { method: 'POST', body: '[]', headers: { 'content-type': 'application/json' } }
  const response = await fetch(`${httpAddress}/v1/stores/doors/unlock?key=front`, request)
  expect([response.status, await response.text()]).toEqual([
    400,
    expect.stringContaining('only ring, note; internal commands'),
  ])
  await expect(connectStore('ledger', clientAddress)).rejects.toThrow('option partitioner')
  const client = await connectStore<typeof ledger>('ledger', clientAddress, { partitioner })
  onTestFinished(() => client.close())
  expect(await client.key('k').add()).toBe(1)
})

it.each([
  [{ stores: undefined }, 'endUsers.stores must list'],
  [{ stores: ['door'] }, 'out of doors, ledger'],
  [{ authenticate: undefined }, 'a function authenticate'],
  [{ allowIndex: true }, 'endUsers.allowIndex must be a function'],
  [{ origins: ['*'] }, 'endUsers.origins must'],
  [{ limits: { callsPerSecond: 0 } }, 'limits.callsPerSecond'],
  [{ tls: { certFile: 'cert.pem' } }, 'endUsers.tls must'],
  [{ tls: { cert: 'cert.pem', key: 'key.pem' } }, 'end-user port cannot be used'],
])('openStore refuses endUsers with %j: %s', (options, message) =>
  expect(open(options as EndUsersOptions)).rejects.toThrow(message),
)

it('serve takes authenticate, allowIndex and limits from a module, and renews the certificate', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-end-users-'))
  onTestFinished(() => rm(data, { recursive: true, force: true }))
  const renew = async (): Promise<StoreClientOptions> => {
    const ca = await createCa(1)
    const pair = await issue(ca, { name: 'a', host: { cluster: 'c', addresses: ['127.0.0.1'] } }, 1)
    for (const part of ['cert', 'key'] as const) await writeFile(join(data, part), pair[part])
    return { token: 'ada', tls: { ca: ca.cert } }
  }
  const first = await renew()
  const flags = Object.entries({
    data,
    shards: 1,
    'peer-port': 0,
    'client-port': 0,
    stores: fixture('doors.ts'),
    'end-users-port': 0,
    'end-users-module': join(data, 'auth.mjs'),
    'end-users-tls-cert': join(data, 'cert'),
    'end-users-tls-key': join(data, 'key'),
  }).map(([name, value]) => `--${name}=${value}`)
  await writeFile(
    join(data, 'auth.mjs'),
    'export const authenticate = (user) => ({ user }), limits = { callBytesMax: 1024 }, allowIndex = () => true',
  )
  const parse = (args: string[]) =>
    servedHost(withServe(new Command()).parse(args, { from: 'user' }).opts())
  expect(() => parse(['--end-users-port=0'])).toThrow('end-users-module')
  const host = await runHost(parse(flags), silentLogger)
  onTestFinished(() => host.close())
  expect(await outcome(ring(host.endUsersAddress, first, 'x'.repeat(1_024)))).toBe('LIMIT_EXCEEDED')
  await using page = await connectStore<typeof doors>('doors', host.endUsersAddress!, first)
  expect((await page.each({ index: 'byNote' }).note().next()).done).toBe(true)
  const second = await renew()
  await host.reload()
  expect(await ring(host.endUsersAddress, second)).toBe('ada')
})

it('a page that connects by name bundles no server code, unlike one that imports the definition', async () => {
  const serverCodeIn = async (page: string): Promise<string[]> => {
    const contents = `import { connectStore } from '../../../src/browser.ts'; ${page}`
    const { outputFiles } = await build({
      stdin: { contents, loader: 'ts', resolveDir: fixture('') },
      bundle: true,
      write: false,
      platform: 'browser',
      conditions: ['@quorate/source'],
    })
    const marks = ['the code of the lock', 'function defineStore', 'ProgramMachine', 'TokenGate']
    return marks.filter((mark) => outputFiles[0]!.text.includes(mark))
  }
  const byName = `import type { doors } from './doors.ts'; connectStore<typeof doors>('doors', url)`
  const byValue = `import { doors } from './doors.ts'; connectStore(doors, url)`
  expect(await serverCodeIn(byName)).toEqual([])
  expect(await serverCodeIn(byValue)).toContain('the code of the lock')
})
