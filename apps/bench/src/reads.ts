// Linearizable gets through three processes on loopback, in slices that alternate with etcd.
//
//   bench reads [the options of durable-puts, except --peers]
import { parseArgs } from 'node:util'
import {
  VALUE_BYTES,
  compare,
  comparisonOptions,
  etcdCluster,
  quorateClusters,
} from './durable-puts/compare.ts'

const { values } = parseArgs({ options: comparisonOptions })
const keys = Array.from({ length: 1_000 }, (_, at) => `bench/read/${at}`)

await compare('reads', values, [...quorateClusters(values), ...etcdCluster()], async (store) => {
  await Promise.all(keys.map((key) => store.put(key, new Uint8Array(VALUE_BYTES))))
  let next = 0
  return async () => {
    const answer = await store.get(keys[next++ % keys.length] as string)
    if ((answer?.length ?? 0) < VALUE_BYTES) throw new Error(`${store.name} has returned no value`)
  }
})
