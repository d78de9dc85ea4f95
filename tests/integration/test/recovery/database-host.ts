// One host of a store with its keys in LevelDB, as a process. Its parent sends the ports of all hosts.
import { join } from 'node:path'
import { createKv, serveKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSocketListener, webSockets } from '@quorate/transport-ws'
import { ClassicLevel } from 'classic-level'

const [id = '', directory = '', algorithm, mode] = process.argv.slice(2)
const rejoin = mode === 'rejoin'
const local = { host: '127.0.0.1', port: 0 }
const transport = webSockets({ listen: local })
const storage = fsStorage(join(directory, 'log'), { segmentBytes: 1_048_576 })
const host = await createHost({ id, storage, transport, rejoin })
process.on('message', (ports: Record<string, number>) => {
  for (const [peer, port] of Object.entries(ports)) {
    if (peer !== id) host.setPeer(peer, `ws://127.0.0.1:${port}`)
  }
})
const database = new ClassicLevel(join(directory, 'state'))
const kv = await createKv({
  host,
  consensus: algorithm === 'paxos' ? paxos() : raft(),
  partitioner: hashRing({ members: ['a', 'b', 'c'], shards: 2, replicas: 3 }),
  snapshots: { everyEntries: 25, keepEntries: 5 },
  database,
  databaseCacheBytes: 50_000,
  rejoin,
})
const listener = webSocketListener(local)
const server = await serveKv({ kv, listener, advertise: id })
process.on('disconnect', () => {
  void (async () => {
    for (const part of [server, kv, host, database]) await part.close()
  })()
})
process.send?.({ peers: transport.port, clients: listener.port })
