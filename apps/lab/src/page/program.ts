// The program that creates the store of a scene, ready to be copied; a test runs what it returns.
import { HOST_NAMES } from '../engine/settings.ts'
import type { LabSettings } from '../engine/settings.ts'
import { REPLACE_AFTER_MS, splitsOf } from '../engine/store.ts'

/** The text of a module in TypeScript that is also JavaScript. */
export function programOf(settings: LabSettings): string {
  const { consensus, hosts, shards, replicas, managed } = settings
  const [storage, part, directory] =
    settings.storage === 'disk'
      ? ['fsStorage', 'fs', "'./data/' + id"]
      : ['memoryStorage', 'memory', '']
  const splits = splitsOf(shards).map((key) => `'${key}'`)
  const [table, division] =
    settings.partitioner === 'hash'
      ? ['hashRing', `shards: ${shards}`]
      : ['rangeTable', `splits: [${splits.join(', ')}]`]
  const members = HOST_NAMES.slice(0, hosts).map((id) => `'${id}'`)
  const fixed = settings.partitioner === 'ranges' ? ', ranges: false' : ''
  const extra = managed ? `, managed: { replaceAfterMs: ${REPLACE_AFTER_MS}${fixed} }` : ''
  const [algorithm, source] =
    consensus === 'synod'
      ? ['synodLog', "'./apps/lab/src/synod/core.ts' // in the repository, not in the package"]
      : [consensus, `'quorate/${consensus}'`]
  const read = settings.reads === 'local' ? ", { consistency: 'local' }" : ''
  return `import { createKv } from 'quorate/kv'
import { ${algorithm} } from ${source}
import { ${table} } from 'quorate/ring'
import { createHost } from 'quorate/runtime'
import { ${storage} } from 'quorate/storage-${part}'
import { memoryNetwork } from 'quorate/transport-memory' // or webSockets({ listen, peers })

const members = [${members.join(', ')}]
const network = memoryNetwork()
const partitioner = ${table}({ members, ${division}, replicas: ${replicas} })
const hosts = await Promise.all(
  members.map((id) => createHost({ id, transport: network.transport(), storage: ${storage}(${directory}) })),
)
const stores = await Promise.all(
  hosts.map((host) => createKv({ host, consensus: ${algorithm}(), partitioner${extra} })),
)
await stores[0].put('greeting', 'hello')
console.log((await stores.at(-1).get('greeting'${read}))?.text())
await Promise.all(stores.map((store) => store.close()))
await Promise.all(hosts.map((host) => host.close()))
`
}
