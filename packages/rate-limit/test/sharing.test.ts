// Which limiters are warned that they share their counters.
import { sharedState } from '@quorate/core/internal'
import { tracedStore } from '@quorate/kv'
import type { Kv, KvStore } from '@quorate/kv'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest'
import { rateLimitStore } from '../src/index.ts'
import type { RateLimitStore } from '../src/index.ts'

const HOUR = 3_600_000
const span = { setAttribute() {}, setStatus() {}, end() {} }

let cluster: TestCluster
let kv: Kv
let warnings: string[]
let markerWrites: Promise<unknown>[]

beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  kv = cluster.kv('a')
})
afterAll(() => cluster.close())
beforeEach(async () => {
  await kv.deleteRange({ start: '' })
  warnings = []
  markerWrites = []
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)))
})
afterEach(() => void vi.restoreAllMocks())

/** A limiter on a new wrapper of `store`, which records its puts. */
function limiter(store: KvStore, windowMs = HOUR, prefix?: string): RateLimitStore {
  const put: KvStore['put'] = (...given) => {
    const write = store.put(...given)
    markerWrites.push(write)
    return write
  }
  const get = (_: KvStore, name: keyof KvStore): unknown =>
    name === 'put' ? put : store[name].bind(store)
  const made = rateLimitStore(new Proxy(store, { get }), { prefix })
  made.init({ windowMs })
  return made
}

/** Counts a request, and waits for the check that it starts. */
async function hit(store: RateLimitStore): Promise<number> {
  const { totalHits } = await store.increment('ann')
  await Promise.allSettled(markerWrites)
  await new Promise((resolve) => setImmediate(resolve))
  return totalHits
}

function becomeAnotherProcess(): void {
  sharedState('rate-limit/process', () => ({ id: '' })).id = crypto.randomUUID()
}

it.each<[string, () => Promise<KvStore[]> | KvStore[]]>([
  ['separate clients', async () => [await cluster.client(), await cluster.client()]],
  ['equal views', () => [kv.at('a/b/'), kv.at('a/').at('b/')]],
  ['a store and its traced wrapper', () => [kv, tracedStore(kv, { startSpan: () => span })]],
])('two limiters on %s cause one warning, and keep counting', async (_name, stores) => {
  const limiters = (await stores()).map((store) => limiter(store))
  const hits: number[] = []
  for (const one of [...limiters, ...limiters]) hits.push(await hit(one))
  expect(hits).toEqual([1, 2, 3, 4])
  expect(warnings).toEqual([expect.stringContaining('two rate limiters use the default prefix')])
})

it('limiters on different views, or with explicit prefixes, cause no warning', async () => {
  for (const view of ['a/', 'b/']) await hit(limiter(kv.at(view)))
  for (const windowMs of [HOUR, 2 * HOUR]) await hit(limiter(kv, windowMs, 'rate-limit/'))
  expect(warnings).toEqual([])
})

it('limiters in separate processes cause a warning only if their windows differ', async () => {
  for (const windowMs of [HOUR, HOUR, 2 * HOUR]) {
    expect(warnings).toEqual([])
    becomeAnotherProcess()
    await hit(limiter(kv, windowMs))
  }
  expect(warnings).toEqual([expect.stringContaining('windowMs 3600000 and 7200000')])
})

it('a limiter writes two expiring markers a minute, and is not warned of itself', async () => {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  const only = limiter(kv)
  await hit(only)
  await hit(only)
  expect(markerWrites).toHaveLength(2)
  now.mockReturnValue(Date.now() + 60_000)
  await hit(only)
  expect(markerWrites).toHaveLength(4)
  expect(warnings).toEqual([])
  expect((await kv.get('rate-limit/\0window', { lifetimes: true }))?.ttlMs).toBeDefined()
})

it('a request is counted if the markers cannot be written', async () => {
  const view = kv.at('refused/')
  vi.spyOn(view, 'put').mockRejectedValue(new Error('refused'))
  expect(await hit(limiter(view))).toBe(1)
  expect(markerWrites).toHaveLength(2)
})
