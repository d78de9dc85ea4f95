// Web pages by reversed host name, so that the pages of a domain are adjacent.
import { rangeTable } from '@quorate/ring'
import { members, startCluster } from '../support/cluster.ts'
import { rowPrefixBytes, table } from './table.ts'

await using cluster = await startCluster({
  partitioner: rangeTable({ members, splits: ['pages/net'], replicas: 3 }),
  managed: { ranges: { rowPrefixBytes } },
})
const pages = table(cluster[0].kv, 'pages', {
  contents: { versions: 2 },
  anchor: { versions: 1, ttlMs: 86_400_000 },
})

for (const text of ['first', 'second', 'third']) {
  await pages.mutate('com.example.www', {
    set: { 'contents:': text, 'anchor:example.org': 'home' },
  })
}
await pages.mutate('com.example.blog', { set: { 'contents:': 'news' } })
await pages.mutate('org.example', { set: { 'contents:': 'links' } })

console.log(JSON.stringify(await pages.row('com.example.www', { versions: 3 })))
for await (const { key, columns } of pages.scan({
  start: 'com.',
  end: 'com/',
  families: ['contents'],
})) {
  console.log(`${key} ${JSON.stringify(columns)}`)
}
