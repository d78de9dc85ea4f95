// A store of one host in memory, and a server for Redis clients on it.
import type { Clock } from '@quorate/core'
import { responseBudget } from '@quorate/core/internal'
import { createKv } from '@quorate/kv'
import type { HostedKv, KvOptions } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { serveRedis } from '../../src/index.ts'
import type { RedisOptions, RedisServer } from '../../src/index.ts'

/** A store, and how to close it with its host. */
export interface TestStore extends AsyncDisposable {
  readonly kv: HostedKv
}

/** Opens a store of one host with a few shards. */
export async function openStore(
  kv: Partial<KvOptions> = {},
  clock?: Clock,
  budgetBytes?: number,
): Promise<TestStore> {
  const host = await createHost({
    id: 'a',
    clock,
    cluster: 'redis',
    storage: memoryStorage(),
    transport: memoryNetwork().transport(),
  })
  responseBudget(host, budgetBytes)
  const partitioner = hashRing({ members: ['a'], shards: 4, replicas: 1 })
  const store = await createKv({ host, consensus: raft(), partitioner, ...kv })
  return {
    kv: store,
    async [Symbol.asyncDispose]() {
      await store.close()
      await host.close()
    },
  }
}

/** A server on a free port, with its store. */
export interface TestServer extends TestStore {
  readonly server: RedisServer
  readonly port: number
}

/** Opens a store and serves it. */
export async function openServer(options: RedisOptions = {}): Promise<TestServer> {
  const store = await openStore()
  const server = await serveRedis(store.kv, { port: 0, ...options })
  return {
    kv: store.kv,
    server,
    port: server.port,
    async [Symbol.asyncDispose]() {
      await server.close()
      await store[Symbol.asyncDispose]()
    },
  }
}

/** A store some of whose calls are others. */
export function changed(kv: HostedKv, calls: Partial<Record<keyof HostedKv, unknown>>): HostedKv {
  return new Proxy(kv, {
    get(target, name) {
      if (Object.hasOwn(calls, name)) return calls[name as keyof HostedKv]
      const own = Reflect.get(target, name, target) as unknown
      return typeof own === 'function' ? own.bind(target) : own
    },
  })
}
