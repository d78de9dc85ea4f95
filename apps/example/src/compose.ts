// All choices of the app. Each host process runs this file.
import { createCluster, hostStore, operate } from '@quorate/cluster'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost, prometheusMetrics, switchable } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { webSockets } from '@quorate/transport-ws'
import { linkStore } from './links.ts'
import type { Setup } from './setup.ts'

export const storages = {
  fs: (path: string) => fsStorage(path, { segmentBytes: 2 ** 21 }),
  memory: () => memoryStorage(),
  sqlite: (path: string) => sqliteStorage(path),
}

// The ring gives each key a shard. The cluster gives each shard its hosts.
// These are the first shards; cluster.admin.reshard changes their number.
export const partitioner = hashRing({ shards: 8 })

export async function compose(setup: Setup) {
  const { id, members, listen, peers, secret } = setup
  const [storage, metrics] = [storages[setup.storage](setup.path), prometheusMetrics()]
  const transport = webSockets({ listen, peers, secret })
  const host = await createHost({ id, storage, transport, metrics })
  const cluster = await createCluster({
    host,
    members, // the first hosts; cluster.admin.join adds more
    consensus: switchable(raft(), paxos()),
    replicas: 3,
    replaceAfterMs: 8000, // then a lost host's replicas are rebuilt
  })
  const links = hostStore(cluster, linkStore(partitioner))
  const ops = operate({ cluster, logUnhandledRejections: true })
  return { host, transport, cluster, links, ops }
}
