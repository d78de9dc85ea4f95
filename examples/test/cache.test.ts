// Loads that are overtaken, fail or never end.
import { afterAll, expect, it } from 'vitest'
import type { Cache } from '../cache/cache.ts'
import { cache } from '../cache/cache.ts'
import { startCluster } from '../support/cluster.ts'

const cluster = await startCluster()
afterAll(() => cluster[Symbol.asyncDispose]())
const HOUR_MS = 3_600_000

function cacheOf(load: (key: string) => Promise<string>, leaseMs = HOUR_MS): Cache<string> {
  return cache(cluster[0].kv, { prefix: 'c/', ttlMs: HOUR_MS, leaseMs, load })
}
const fresh = cacheOf(async () => 'new')

it('does not store a value that was invalidated during its load', async () => {
  expect(await cacheOf((key) => fresh.invalidate(key).then(() => 'old')).get('raced')).toBe('old')
  expect(await fresh.get('raced')).toBe('new')
  expect((await cluster[1].kv.get('c/raced', { lifetimes: true }))?.ttlMs).toBeGreaterThan(0)
})

it('releases the lease of a failed load', async () => {
  await expect(cacheOf(() => Promise.reject(new Error('down'))).get('failed')).rejects.toThrow(
    'down',
  )
  expect(await cluster[1].kv.get('c/failed')).toBeUndefined()
})

it('takes over from a load that never ends', async () => {
  await new Promise(
    (started) => void cacheOf(() => new Promise(() => started(true)), 50).get('hung'),
  )
  expect(await fresh.get('hung')).toBe('new')
})
