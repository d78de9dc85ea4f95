// How a page's string token reaches a listener, also behind proxies. The browser build runs on the WebSocket of `ws`.
import { createRequire } from 'node:module'
import { hostStore, serveEndUsers, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketListener } from '@quorate/transport-ws'
import { expect, it, onTestFinished, vi } from 'vitest'
import { connectStore } from '../../src/browser.ts'
import { openStore } from '../../src/index.ts'
import { doors } from './end-users/doors.ts'

const { WebSocket } = createRequire(import.meta.url)('ws') as {
  WebSocket: new (url: string | URL, protocols?: string[]) => object
}

const PROXIES = {
  'no proxy': () => true,
  'an exact route': (url: string) => url.endsWith('/stores'),
  'an exact route that refuses subprotocols': (url: string, protocols: readonly string[] = []) =>
    url.endsWith('/stores') && protocols.length === 0,
}

it.each([
  ['serveStores', 'no proxy', ['token']],
  ['serveStores', 'an exact route', ['token']],
  ['serveEndUsers', 'no proxy', ['anonymous']],
  ['serveEndUsers', 'an exact route', ['token']],
  ['serveEndUsers', 'an exact route that refuses subprotocols', ['anonymous']],
] as const)(
  'a page signs in to %s with %s, and the listener sees %j',
  async (name, proxy, attempts) => {
    class ProxiedSocket extends WebSocket {
      constructor(url: string, protocols?: string[]) {
        const isRouted = PROXIES[proxy](url, protocols)
        super(isRouted ? url : new URL('/no-route', url), protocols)
      }
    }
    vi.stubGlobal('WebSocket', ProxiedSocket)
    onTestFinished(() => void vi.unstubAllGlobals())
    const store = await openStore({
      storage: memoryStorage(),
      shards: 1,
      host: { logger: silentLogger },
    })
    onTestFinished(() => store.close())
    const seen: string[] = []
    const listener = webSocketListener({
      path: '/stores',
      authenticate({ headers }) {
        seen.push(headers['sec-websocket-protocol'] === undefined ? 'anonymous' : 'token')
        return 'ada'
      },
    })
    const { cluster } = store.kv
    const parts = { cluster, stores: [hostStore(cluster, doors)], listener }
    const server = await (name === 'serveStores'
      ? serveStores(parts)
      : serveEndUsers({ ...parts, authenticate: (user) => ({ user }) }))
    onTestFinished(() => server.close())
    const client = await connectStore(doors, `ws://127.0.0.1:${listener.port}`, { token: 'ada' })
    onTestFinished(() => client.close())
    expect(await client.key('front').ring('')).toBe('ada')
    expect(seen).toEqual(attempts)
  },
)
