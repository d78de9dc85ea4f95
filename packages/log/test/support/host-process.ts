// One host of a log as a process. It reports its ports, and gets those of its peers, over the channel to its parent.
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSocketListener, webSockets } from '@quorate/transport-ws'
import { createLog, serveLog } from '../../src/index.ts'

const [id, directory, mode] = process.argv.slice(2) as [string, string, string]
const rejoin = mode === 'rejoin'
const members = ['a', 'b', 'c']
const transport = webSockets({ listen: { port: 0, host: '127.0.0.1' } })
const host = await createHost({
  id,
  rejoin,
  transport,
  storage: fsStorage(`${directory}/consensus`),
})
const snapshots = { everyEntries: 20, keepEntries: 5 }
const log = await createLog({
  host,
  rejoin,
  members,
  consensus: raft(),
  directory: `${directory}/records`,
  snapshots,
})
const listener = webSocketListener({ port: 0, host: '127.0.0.1' })
const server = await serveLog({ log, listener })

process.on('message', (ports: Record<string, number>) => {
  for (const peer of members.filter((other) => other !== id)) {
    host.setPeer(peer, peer in ports ? `ws://127.0.0.1:${ports[peer]}` : undefined)
  }
})
process.send?.({ peers: transport.port, clients: listener.port })
await new Promise((resolve) => process.once('disconnect', resolve))
for (const resource of [server, log, host]) await resource.close()
