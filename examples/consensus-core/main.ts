// A key-value store on a custom consensus core, which continues after a follower has stopped.
import { hashRing } from '@quorate/ring'
import { members, startCluster } from '../support/cluster.ts'
import { primary } from './primary.ts'

const partitioner = hashRing({ members, shards: 1, replicas: 3 })
await using cluster = await startCluster({ consensus: primary(), partitioner })
const [a, b, c] = cluster

await a.kv.put('greeting', 'hello')
console.log(`read on c: ${(await c.kv.get('greeting'))?.text()}`)

await c.kv.close()
await b.kv.put('greeting', 'hello again')
console.log(`read on b, without c: ${(await b.kv.get('greeting'))?.text()}`)
