// Counts the words of pages that are spread over the shards of three hosts.
import { startCluster } from '../support/cluster.ts'
import type { Job } from './map-reduce.ts'
import { mapReduce } from './map-reduce.ts'

const wordCount: Job<number> = {
  name: 'words',
  map: (page) =>
    page
      .text()
      .split(' ')
      .map((word) => [word, 1]),
  reduce: (a, b) => a + b,
}

await using cluster = await startCluster()
const [first, ...others] = cluster
const countWords = mapReduce(first, wordCount)
for (const member of others) mapReduce(member, wordCount)

const pages = [
  'the leader appends to the log',
  'the follower copies the log',
  'the leader commits the log',
]
await first.kv.batch(pages.map((value, at) => ({ type: 'put', key: `page/${at}`, value })))

const counts = [...(await countWords('page/'))].sort((a, b) => b[1] - a[1])
for (const [word, count] of counts.slice(0, 3)) console.log(`${word}: ${count}`)
