// Three hosts with a store, in one process. In production each is a process, and they use `webSockets()`.
import type { HostStorage } from '@quorate/core'
import type { HostedKv, KvOptions } from '@quorate/kv'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'

export const members = ['a', 'b', 'c']
export const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })

export interface Member {
  readonly host: Host
  readonly kv: HostedKv
}

export type Cluster = readonly [Member, Member, Member] & AsyncDisposable

export async function startCluster(
  options: Partial<KvOptions> = {},
  storageOf: (id: string) => HostStorage = () => memoryStorage(),
): Promise<Cluster> {
  const network = memoryNetwork()
  const partitioner = hashRing({ members, shards: 4, replicas: 3 })
  async function start(id: string): Promise<Member> {
    const host = await createHost({
      id,
      transport: network.transport(),
      storage: storageOf(id),
      drainTimeoutMs: 100,
    })
    return { host, kv: await createKv({ host, consensus, partitioner, ...options }) }
  }
  const started = await Promise.all([start('a'), start('b'), start('c')])
  return Object.assign(started, {
    async [Symbol.asyncDispose]() {
      await Promise.all(started.map(({ kv, host }) => kv.close().then(() => host.close())))
    },
  })
}
