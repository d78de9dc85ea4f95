// Thirty concurrent requests on three hosts reach the origin once.
import { startCluster } from '../support/cluster.ts'
import { cache } from './cache.ts'

await using cluster = await startCluster()
const origin = new Map([['tea', 3]])
let loads = 0

async function load(product: string): Promise<number | undefined> {
  loads++
  return origin.get(product)
}
const caches = cluster.map(({ kv }) =>
  cache(kv, { prefix: 'price/', ttlMs: 3_600_000, leaseMs: 60_000, load }),
)

for (const price of [3, 4]) {
  origin.set('tea', price)
  await caches[0]?.invalidate('tea')
  const seen = await Promise.all(
    caches.flatMap((prices) => Array.from({ length: 10 }, () => prices.get('tea'))),
  )
  console.log(`${seen.length} requests saw ${[...new Set(seen)].join()}; loads so far: ${loads}`)
}
