// A program made of single packages, copied into a project that has them installed: three hosts, a process
// each. A value that was put must still be there once the leader that accepted it was killed.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { connect, createKv, serveKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSocketDialer, webSocketListener, webSockets } from '@quorate/transport-ws'

const members = ['a', 'b', 'c']
const [, , first = '', id] = process.argv
const clientPort = (name) => Number(first) + members.indexOf(name)
const peerPort = (name) => clientPort(name) + 100

async function runHost() {
  const others = members.filter((name) => name !== id)
  const host = await createHost({
    id,
    storage: fsStorage(`./parts/${id}`),
    transport: webSockets({
      listen: { host: '127.0.0.1', port: peerPort(id) },
      peers: Object.fromEntries(others.map((name) => [name, `ws://127.0.0.1:${peerPort(name)}`])),
    }),
  })
  const partitioner = hashRing({ members, shards: 1, replicas: 3 })
  const kv = await createKv({ host, consensus: raft(), partitioner })
  const listener = webSocketListener({ host: '127.0.0.1', port: clientPort(id) })
  await serveKv({ kv, listener })
  process.send('ready')
}

async function runCluster() {
  const hosts = new Map(
    members.map((name) => [name, fork(fileURLToPath(import.meta.url), [first, name])]),
  )
  try {
    await Promise.all([...hosts.values()].map((host) => once(host, 'message')))
    const addresses = members.map((name) => `ws://127.0.0.1:${clientPort(name)}`)
    const client = await connect({ addresses, dialer: webSocketDialer() })
    await client.put('greeting', 'hello')
    const { shards } = await client.status()
    const leader = hosts.get(shards[0].leader)
    const gone = once(leader, 'exit')
    leader.kill('SIGKILL')
    await gone
    const entry = await client.get('greeting')
    console.log(`after the loss of ${shards[0].leader}: ${entry?.text()}`)
    await client.close()
  } finally {
    for (const host of hosts.values()) host.kill('SIGKILL')
  }
}

await (id === undefined ? runCluster() : runHost())
