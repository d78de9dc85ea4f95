// Three hosts of one store, each with a server for Redis clients.
import { createKv } from '@quorate/kv'
import type { HostedKv, KvOptions } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { KeyHash } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { eventually } from '@quorate/test-support/time/eventually'
import { serveRedis } from '../../src/index.ts'
import type { RedisServer } from '../../src/index.ts'

const members = ['a', 'b', 'c']

/** A host with its server. */
export interface ServedHost {
  readonly kv: HostedKv
  readonly server: RedisServer
}

/** The hosts. */
export interface ServedCluster extends AsyncDisposable {
  readonly hosts: readonly ServedHost[]
}

/** Opens a store on three hosts and serves each. */
export async function openCluster(
  hash?: KeyHash,
  options: Partial<KvOptions> = {},
): Promise<ServedCluster> {
  const network = memoryNetwork()
  const partitioner = hashRing({ members, shards: 7, replicas: 3, hash })
  const opened = await Promise.all(
    members.map(async (id) => {
      const host = await createHost({
        id,
        storage: memoryStorage(),
        transport: network.transport(),
      })
      for (const other of members) if (other !== id) host.setPeer(other, `memory:${other}`)
      const kv = await createKv({ host, consensus: raft(), partitioner, ...options })
      return { host, kv, server: await serveRedis(kv, { port: 0, timeoutMs: 500_000 }) }
    }),
  )
  // Each knows where the others serve clients once it has reached them.
  for (const { kv } of opened) {
    const knowsAll = async (): Promise<boolean> => {
      const { hosts } = await kv.status()
      return hosts.every(({ services, suspect }) => services !== undefined && !suspect)
    }
    await eventually(knowsAll)
  }
  return {
    hosts: opened,
    async [Symbol.asyncDispose]() {
      for (const { server } of opened) await server.close()
      for (const { kv } of opened) await kv.close()
      for (const { host } of opened) await host.close()
    },
  }
}
