// Counts without a pause while the cluster grows from three hosts to five and loses one.
import { createCluster } from '@quorate/cluster'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { openCounters } from './store.ts'

const network = memoryNetwork()
const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })
const options = { consensus, members: ['a', 'b', 'c'], intervalMs: 50, replaceAfterMs: 500 }

async function start(id: string) {
  const transport = network.transport()
  const host = await createHost({ id, transport, storage: memoryStorage(), drainTimeoutMs: 0 })
  const cluster = await createCluster({ host, ...options })
  const stop = () => cluster.close().then(() => host.close())
  return { cluster, stop, counters: openCounters(cluster) }
}

const [a, b, c] = await Promise.all([start('a'), start('b'), start('c')])
const keys = ['apples', 'figs', 'limes', 'pears', 'plums']
let rounds = 0

async function countUntilOn(hosts: string): Promise<void> {
  for (let placed = ''; placed !== hosts; rounds++) {
    await Promise.all(keys.map((key) => a.counters.key(key).add(key, 1)))
    const [set] = (await a.cluster.status()).sets
    if (set?.underReplicated.length === 0) placed = Object.keys(set.hosts).join(' ')
  }
  const counts = await Promise.all(keys.map((key) => b.counters.key(key).get(key)))
  console.log(`on ${hosts}: counts are ${counts.every((n) => n === rounds) ? 'exact' : 'wrong'}`)
}

await countUntilOn('a b c')
const [d, e] = await Promise.all([start('d'), start('e')])
for (const id of ['d', 'e']) await a.cluster.admin.join(id)
await countUntilOn('a b c d e')
await c.stop()
await countUntilOn('a b d e')
await Promise.all([a, b, d, e].map(({ stop }) => stop()))
