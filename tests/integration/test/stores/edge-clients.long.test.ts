// `token` against `bearerTokens`, from Node and from a Worker in the real workerd.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { connectStore, createCluster, defineStore, hostStore, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { memoryNetwork } from '@quorate/transport-memory'
import { bearerTokens, webSocketDialer, webSocketListener } from '@quorate/transport-ws'
import { build } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'

const TOKEN = 'the-token-of-the-edge'
const hasWorkerd = spawnSync('workerd', ['--version']).status === 0
const required = process.env['QUORATE_REQUIRE_TOOLS'] === '1'
const votes = defineStore({
  name: 'votes',
  shards: 2,
  perKey: { count: 0 },
  commands: { add: (option) => ++option.count },
  queries: {
    user() {
      return this.user
    },
  },
})

/** Starts a host, and resolves with its address. */
async function served(): Promise<string> {
  const transport = memoryNetwork().transport()
  const host = await createHost({
    id: 'a',
    storage: memoryStorage(),
    transport,
    logger: silentLogger,
  })
  const cluster = await createCluster({ host, consensus: raft(), members: ['a'] })
  const store = hostStore(cluster, votes)
  const authenticate = bearerTokens({ edge: TOKEN })
  const listener = webSocketListener({ host: '127.0.0.1', port: 0, path: '/stores', authenticate })
  const server = await serveStores({ cluster, stores: [store], listener })
  onTestFinished(async () => {
    for (const part of [server, store, cluster, host]) await part.close()
  })
  return `ws://127.0.0.1:${listener.port}/stores`
}

/** Bundles a Worker with Wrangler's conditions, starts it, and resolves with its URL. */
async function startWorker(contents: string, flags: readonly string[]): Promise<string> {
  const cwd = temporaryDirectory().path
  await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    outfile: join(cwd, 'worker.js'),
    bundle: true,
    format: 'esm',
    conditions: ['workerd', 'worker', 'browser'],
    tsconfigRaw: {},
  })
  await writeFile(
    join(cwd, 'config.capnp'),
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (
          modules = [(name = "worker.js", esModule = embed "worker.js")],
          compatibilityDate = "2025-01-01", compatibilityFlags = ${JSON.stringify(flags)})),
        (name = "internet", network = (allow = ["local"]))],
      sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]);`,
  )
  const worker = spawn('workerd', ['serve', 'config.capnp', '--control-fd=3'], {
    cwd,
    stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
    detached: true,
  })
  onTestFinished(async () => {
    // The command of the npm package starts the program as its child.
    process.kill(-worker.pid!, 'SIGKILL')
    await once(worker, 'exit')
  })
  const [line] = (await once(worker.stdio[3] as Readable, 'data')) as [Buffer]
  return `http://127.0.0.1:${(JSON.parse(String(line)) as { port: number }).port}`
}

test('connectStore of the single package signs in with token', async () => {
  const [address, dialer] = [await served(), webSocketDialer()]
  const client = await connectStore(votes, address, { dialer, token: TOKEN })
  expect(await client.key('tea').user()).toBe('edge')
  await client.close()
  await expect(connectStore(votes, address, { dialer, token: 'wrong' })).rejects.toMatchObject({
    code: 'UNAUTHORIZED',
  })
})

test('connectStore of the single package sends no token to a port that is only unavailable', async () => {
  const offered: unknown[] = []
  const server = createServer().on('upgrade', ({ headers }, socket) => {
    offered.push(headers.authorization)
    // The aborted client may reset the connection.
    socket.on('error', () => {}).end('HTTP/1.1 503 Service Unavailable\r\n\r\n')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const address = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
  const stop = new AbortController()
  const options = { dialer: webSocketDialer(), token: TOKEN, signal: stop.signal }
  const connecting = connectStore(votes, address, options).catch(() => {})
  await expect.poll(() => offered.length).toBeGreaterThan(2)
  stop.abort()
  await connecting
  expect(new Set(offered)).toEqual(new Set([undefined]))
})

const IMPORTS = {
  quorate: "import { connectStore } from 'quorate'; const more = () => ({})",
  'single packages': `import { connectStore } from '@quorate/cluster'
    import { webSocketDialer } from '@quorate/transport-ws'
    const more = () => ({ dialer: webSocketDialer() })`,
}

// The test is skipped without workerd, except in CI.
test.skipIf(!hasWorkerd && !required).for([
  ['quorate', []],
  ['quorate', ['nodejs_compat']],
  ['single packages', []],
] as const)(
  'a Worker with %s and the flags %j calls a store (needs workerd)',
  async ([name, flags]) => {
    const url = await startWorker(
      `${IMPORTS[name]}
    export default {
      async fetch(request) {
        const options = { token: request.headers.get('token'), timeoutMs: 2000, ...more() }
        const votes = await connectStore('votes', '${await served()}', options).catch(() => {})
        if (votes === undefined) return Response.json('refused')
        const results = [await votes.key('tea').add(), await votes.key('tea').user()]
        await votes.close()
        return Response.json(results)
      },
    }`,
      flags,
    )
    const results = []
    for (const token of [TOKEN, TOKEN, 'a-token-of-nobody-else'])
      results.push(await (await fetch(url, { headers: { token } })).json())
    expect(results).toEqual([[1, 'edge'], [2, 'edge'], 'refused'])
  },
)
