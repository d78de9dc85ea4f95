// Runs the transport conformance suite over real sockets, with and without a shared secret that
// authenticates the hosts.
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  clientConformance,
  transportConformance,
  type TransportHarness,
} from '@quorate/conformance/transport'
import { describe, it } from 'vitest'
import {
  webSocketDialer,
  webSocketListener,
  webSockets,
  type WebSocketsOptions,
} from '../src/index.ts'

/**
 * Creates a harness that gives each host its own HTTP server. The server keeps running when the
 * host restarts, so all addresses are known in advance.
 */
function harness(options: WebSocketsOptions): TransportHarness {
  return {
    async create(hosts) {
      const servers = new Map<string, Server>()
      for (const host of hosts) {
        const server = createServer((_request, response) => void response.writeHead(404).end())
        await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
        servers.set(host, server)
      }
      const address = (host: string): string => {
        return `ws://127.0.0.1:${(servers.get(host)!.address() as AddressInfo).port}`
      }
      return {
        address,
        transport: (host) =>
          webSockets({
            listen: { server: servers.get(host)! },
            peers: Object.fromEntries(
              hosts.filter((peer) => peer !== host).map((peer) => [peer, address(peer)]),
            ),
            backoff: { baseMs: 5, maxMs: 50 },
            ...options,
          }),
        async close() {
          await Promise.all(
            [...servers.values()].map(
              (server) => new Promise<void>((resolve) => server.close(() => resolve())),
            ),
          )
        },
      }
    },
  }
}

const test = { describe, it }
transportConformance({ name: 'without a secret:', test, ...harness({}) })
transportConformance({
  name: 'with a secret:',
  test,
  ...harness({ secret: 'thirty-two characters of a secret' }),
})

/** Returns a port that was free a moment ago. */
async function freePort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  await new Promise<void>((resolve) => server.close(() => resolve()))
  return port
}

clientConformance({
  name: 'client connections:',
  test,
  async create() {
    const listener = webSocketListener({ port: 0 })
    return {
      listener,
      dialer: webSocketDialer(),
      address: () => `ws://127.0.0.1:${listener.port}`,
      nowhere: async () => `ws://127.0.0.1:${await freePort()}`,
      async close() {},
    }
  },
})
