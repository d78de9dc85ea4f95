// Over WebSockets, health reports and timeouts give the address of each unreachable peer and the cause.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { connectStore, createCluster, defineStore, hostStore, serveStores } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketDialer, webSocketListener, webSockets } from '@quorate/transport-ws'
import { expect, onTestFinished, test } from 'vitest'
import { VOTERS, counter } from '../support/manual-hosts.ts'

async function rejectingServer(): Promise<{ readonly port: number; close(): void }> {
  const server = createServer((_, response) => response.writeHead(400).end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const close = (): void => void server.close()
  onTestFinished(close)
  return { port: (server.address() as AddressInfo).port, close }
}

test('a refused connection, an HTTP status and a loopback listener are named everywhere', async () => {
  const [closed, rejecting] = [await rejectingServer(), await rejectingServer()]
  closed.close()
  const peers = {
    // A host never dials its own address.
    a: 'ws://a.example:7001',
    b: `ws://ada:password@localhost:${closed.port}`,
    c: `ws://127.0.0.1:${rejecting.port}/peers?token=password`,
  }
  const transport = webSockets({ listen: 0, peers })
  const parts = { storage: memoryStorage(), transport, logger: silentLogger }
  await using host = await createHost({ id: 'a', ...parts })
  const group = await replicate(host, { group: 'g', consensus: raft(), voters: VOTERS, ...counter })
  await using cluster = await createCluster({ host, consensus: raft(), members: VOTERS })
  await using store = hostStore(cluster, defineStore({ name: 'counter', shards: 1, ...counter }))
  await expect.poll(() => host.health().unreachablePeers?.length, { timeout: 10_000 }).toBe(2)

  const options = { timeoutMs: 50 }
  const calls: readonly Promise<unknown>[] = [
    group.with(options).add(1),
    group.replica.readBarrier('quorum', options),
    host.ready(options),
    cluster.refresh(options),
    store.shard(0, options).add(1),
  ]
  const messages = await Promise.all(calls.map((call) => call.then(String, String)))
  const { reasons, unreachablePeers } = host.health()
  for (const text of [...messages, JSON.stringify(reasons), JSON.stringify(unreachablePeers)]) {
    expect(text).toContain(`b at ws://localhost:${closed.port}: nothing listens there (connect`)
    expect(text).toContain(`c at ws://127.0.0.1:${rejecting.port}/peers: HTTP status 400`)
    expect(text).toContain('only on loopback (127.0.0.1), but its address is ws://a.example:7001')
    expect(text).not.toContain('password')
  }
  expect(messages[0]).toContain('to report whether the group exists')
})

test('a wildcard gets a warning as the address of a peer, and as advertise', async () => {
  const warnings: string[] = []
  const warn = (_fields: unknown, message: string): void => void warnings.push(message)
  const logger = { ...silentLogger, warn }
  const [{ port }, listener] = [await rejectingServer(), webSocketListener({ port: 0 })]
  const transport = webSockets({ peers: { b: `ws://127.0.0.1:${port}` } })
  await using host = await createHost({ id: 'a', storage: memoryStorage(), transport, logger })
  for (const peer of ['b', 'c']) host.setPeer(peer, `ws://0.0.0.0:${port}`)
  await using cluster = await createCluster({ host, consensus: raft(), members: VOTERS })
  const server = await serveStores({ cluster, stores: [], listener, advertise: 'ws://[::]:7401' })
  await server.close()
  expect(warnings.flatMap((warning) => /^(.*) is the wildcard/.exec(warning)?.[1] ?? [])).toEqual([
    'the address of b',
    'the address of c',
    'advertise of serveStores',
  ])
})

test('a client that reaches no host quotes the address without its password', async () => {
  const { port } = await rejectingServer()
  const address = `ws://ada:password@127.0.0.1:${port}/?token=password`
  const options = { dialer: webSocketDialer(), timeoutMs: 300 }
  const error = await connectStore('counter', address, options).catch((thrown) => inspect(thrown))
  expect(error).toContain(`ws://***@127.0.0.1:${port}/?***`)
  expect(error).not.toContain('password')
})
