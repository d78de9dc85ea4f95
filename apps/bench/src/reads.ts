// Linearizable gets through three processes on loopback, in slices that alternate with etcd.
//
//   bench reads [--peers etcd] [the other options of durable-puts]
import { parseArgs } from 'node:util'
import {
  VALUE_BYTES,
  compare,
  comparisonOptions,
  etcdCluster,
  quorateClusters,
} from './durable-puts/compare.ts'

const { values } = parseArgs({
  options: {
    ...comparisonOptions,
    baseline: { type: 'string' },
    peers: { type: 'string', default: 'etcd' },
  },
})
if (!['etcd', 'none'].includes(values.peers))
  throw new Error(`--peers must be etcd or none, got "${values.peers}"`)
const peers = values.peers === 'etcd' ? etcdCluster() : []
const keys = Array.from({ length: 1_000 }, (_, at) => `bench/read/${at}`)

await compare('reads', values, [...quorateClusters(values), ...peers], async (store) => {
  await Promise.all(keys.map((key) => store.put(key, new Uint8Array(VALUE_BYTES))))
  let next = 0
  return async (_key, _value, client) => {
    const answer = await store.get(keys[next++ % keys.length] as string, client)
    if ((answer?.length ?? 0) < VALUE_BYTES) throw new Error(`${store.name} has returned no value`)
  }
})
