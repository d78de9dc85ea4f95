// Clients and commands reach a host through a proxy that serves it only under a path.
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect as connectTcp, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { documentOf, requestBlobs } from '../../src/cli/blobs/blob-request.ts'
import { withConnection } from '../../src/cli/options/options.ts'
import type { ClientOptions } from '../../src/cli/options/options.ts'
import { withTopics } from '../../src/cli/topics/connect-topics.ts'
import { connect, connectStore, defineStore, openStore } from '../../src/index.ts'
import type { Store } from '../../src/index.ts'
import { askHost } from '../../src/membership/ask-host.ts'

const tally = defineStore({
  name: 'tally',
  initial: { n: 7 },
  commands: { add: (state) => ++state.n },
  queries: { n: (state) => state.n },
})
let data: string
let store: Store
/** Maps a path of the proxy to a path of the host. */
let route: (path: string) => string | undefined

// Each connection of these clients carries one request.
const proxy = createServer((near) => {
  near
    .on('error', () => {})
    .once('data', (head: Buffer) => {
      const [method, path = '', ...rest] = head.toString().split(' ')
      const target = route(path)
      if (target === undefined) return void near.end('HTTP/1.1 404 Not Found\r\n\r\n')
      const far = connectTcp(Number(new URL(store.clientAddress as string).port), '127.0.0.1')
      far.on('error', () => {}).write([method, target, ...rest].join(' '))
      near.pipe(far).pipe(near)
    })
})
const addressOf = (path: string): string =>
  `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}${path}`

beforeAll(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-proxy-'))
  store = await openStore({
    data,
    shards: 1,
    clients: 0,
    http: true,
    topics: true,
    blobs: true,
    stores: [tally],
  })
  await store.kv.put('k', 'v')
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
})
afterAll(async () => {
  proxy.close()
  await store.close()
  await rm(data, { recursive: true })
})

async function expectKeysAndHttp(address: string): Promise<ClientOptions> {
  const options = { connect: address, data, timeout: 10_000 } as ClientOptions
  const states: boolean[] = []
  await using kv = await connect(address, {
    onConnectionChange: (state) => void states.push(state),
  })
  expect([(await kv.get('k'))?.text(), states]).toEqual(['v', [true]])
  expect((await withConnection(options, (client) => client.get('k')))?.text()).toBe('v')
  expect((await askHost(address, 'GET', '/livez', undefined, {})).body).toEqual({ alive: true })
  const blobs = await requestBlobs(options, { method: 'GET', path: '/v1/blobs' })
  expect(await documentOf(blobs)).toMatchObject({ blobs: [] })
  return options
}

test.each([
  ['/db/', /^\/db(\/.*)/],
  // As `quorate serve`, which has no WebSocket at its root.
  ['/db/', /^\/db(\/.+)/],
  ['/db', /^\/db(\/.*)/],
  ['/db/client', /^\/db(\/.*)/],
])('every client works at %s if the proxy forwards %s', async (path, forwarded) => {
  route = (asked) => forwarded.exec(asked)?.[1]
  const options = await expectKeysAndHttp(addressOf(path))
  expect(await withTopics(options, undefined, (log) => log.topics())).toEqual([])
  await using client = await connectStore(tally, addressOf(path))
  expect(await client.shard(0).n()).toBe(7)
})

test('an exact WebSocket path works beside HTTP at the root', async () => {
  route = (asked) => ({ '/keys': '/client', '/tally': '/stores' })[asked] ?? asked
  await expectKeysAndHttp(addressOf('/keys'))
  await using client = await connectStore(tally, addressOf('/tally'))
  expect(await client.shard(0).n()).toBe(7)
})
