// Linearizable gets through three processes on loopback, in slices that alternate with etcd.
//
//   bench reads [--peers etcd] [the other options of durable-puts]
import { parseArgs } from 'node:util'
import {
  compare,
  comparisonOptions,
  etcdWithOwnClient,
  quorateClusters,
} from './durable-puts/compare.ts'
import { VALUE_BYTES, timedLoop } from './durable-puts/load.ts'

const { values } = parseArgs({
  options: {
    ...comparisonOptions,
    baseline: { type: 'string' },
    peers: { type: 'string', default: 'etcd' },
  },
})
if (!['etcd', 'none'].includes(values.peers))
  throw new Error(`--peers must be etcd or none, got "${values.peers}"`)
const peers = values.peers === 'etcd' ? etcdWithOwnClient() : []
const keys = Array.from({ length: 1_000 }, (_, at) => `bench/read/${at}`)

await compare('reads', values, [...quorateClusters(values), ...peers], async (store) => {
  await Promise.all(keys.map((key) => store.put(key, new Uint8Array(VALUE_BYTES))))
  let next = 0
  const get = async (client: number): Promise<void> => {
    const answer = await store.get(keys[next++ % keys.length] as string, client)
    if ((answer?.length ?? 0) < VALUE_BYTES) throw new Error(`${store.name} has returned no value`)
  }
  return (clients, seconds) =>
    store.generator?.loop('get', clients, seconds) ?? timedLoop(get, clients, seconds)
})
