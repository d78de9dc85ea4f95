// The store as express-rate-limit uses it, on several hosts at once and with its own checks on; and the calls
// whose mistakes only a second window shows.
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { HostedKv } from '@quorate/kv'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import type { Options } from 'express-rate-limit'
import { rateLimit as oldestRateLimit } from 'express-rate-limit-oldest'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { rateLimitStore } from '../src/index.ts'

let cluster: TestCluster
let kv: HostedKv
beforeAll(async () => {
  cluster = await testCluster()
  kv = cluster.kv('a')
})
afterAll(() => cluster.close())

/** Serves an application with a limit; what express-rate-limit complains about is added to `complaints`. */
async function serve(
  store: HostedKv,
  complaints: unknown[],
  options: Partial<Options>,
): Promise<{ readonly server: Server; readonly url: string }> {
  const app = express()
  const complain = (...given: unknown[]): void => void complaints.push(given)
  const logger = { error: complain, warn: complain }
  const shared = {
    store: rateLimitStore(store, { prefix: 'hosts/' }),
    standardHeaders: 'draft-8',
    logger,
  } as const
  app.use(rateLimit({ ...shared, ...options }))
  app.get('/', (_request, response) => void response.send('here'))
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` }
}

it('limits the requests to all hosts together', async () => {
  const complaints: unknown[] = []
  const limit = { limit: 10, windowMs: 3_600_000 }
  const served = await Promise.all(
    cluster.ids.map((id) => serve(cluster.kv(id), complaints, limit)),
  )
  const answers = await Promise.all(
    Array.from({ length: 30 }, (_, at) => fetch(served[at % 3]?.url as string)),
  )
  const codes = answers.map(({ status }) => status)
  expect(codes.filter((code) => code === 200).length).toBe(10)
  expect(codes.filter((code) => code === 429).length).toBe(20)
  const refused = answers.find(({ status }) => status === 429)
  const seconds = Number(refused?.headers.get('retry-after'))
  expect(seconds).toBeGreaterThan(0)
  expect(seconds).toBeLessThanOrEqual(3_600)
  expect(complaints).toEqual([])
  for (const { server } of served) server.close()
})

it.each([
  ['oldest', oldestRateLimit as unknown as typeof rateLimit],
  ['newest', rateLimit],
])(
  'the %s express-rate-limit counts, uncounts, reads and resets a client',
  async (name, create) => {
    const store = rateLimitStore(kv, { prefix: `${name}/` })
    const limiter = create({
      store,
      limit: 2,
      windowMs: 3_600_000,
      skipFailedRequests: true,
      keyGenerator: () => 'ann',
    })
    const app = express().use(limiter)
    app.get('/', (_request, response) => void response.send('here'))
    const server = app.listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const request = (): Promise<Response> =>
      fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    const responses = [await request(), await request(), await request()]
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 429])
    expect(Number(responses[2]?.headers.get('retry-after'))).toBeGreaterThan(60)
    await expect
      .poll(() => limiter.getKey('ann'), { timeout: 60_000 })
      .toMatchObject({ totalHits: 2 })
    await limiter.resetKey('ann')
    await expect.poll(() => limiter.getKey('ann'), { timeout: 60_000 }).toBeUndefined()
  },
)

describe('a window', () => {
  it('begins with the first request and is not prolonged', async () => {
    const store = rateLimitStore(kv, { prefix: 'window/' })
    store.init({ windowMs: 60_000 })
    expect((await store.increment('ann')).totalHits).toBe(1)
    const latest = Date.now() + 1_800_000
    store.init({ windowMs: 3_600_000 })
    const second = await store.increment('ann')
    expect(second.totalHits).toBe(2)
    expect(Number(second.resetTime)).toBeLessThanOrEqual(latest)
    expect(await store.get('ann')).toMatchObject({ totalHits: 2 })
    expect(Number((await store.get('ann'))?.resetTime)).toBeLessThanOrEqual(latest)
  })

  it('that has ended is not changed by a request that is taken back', async () => {
    const store = rateLimitStore(kv, { prefix: 'ended/' })
    store.init({ windowMs: 1 })
    const stop = new AbortController()
    let isWatched = (): void => {}
    const watched = new Promise<void>((resolve) => (isWatched = resolve))
    const events = kv.watch({ prefix: 'ended/', signal: stop.signal, onStart: isWatched })
    const expired = (async () => {
      for await (const { type } of events) if (type === 'delete') return
    })()
    await watched
    await store.increment('ann')
    await expired
    stop.abort()
    await store.decrement('ann')
    expect(await store.get('ann')).toBeUndefined()
    expect((await store.increment('ann')).totalHits).toBe(1)
  })

  it('counts no request twice that was taken back twice', async () => {
    const store = rateLimitStore(kv, { prefix: 'back/' })
    await store.increment('ann')
    await store.increment('ann')
    for (let times = 0; times < 3; times++) await store.decrement('ann')
    expect(await store.get('ann')).toMatchObject({ totalHits: 0 })
    expect((await store.increment('ann')).totalHits).toBe(1)
  })
})

it('forgets one client, or all of its limiter', async () => {
  const store = rateLimitStore(kv, { prefix: 'some/' })
  const other = rateLimitStore(kv, { prefix: 'other/' })
  for (const name of ['ann', 'bob', 'cy']) await store.increment(name)
  await other.increment('ann')
  await store.resetKey('ann')
  expect(await store.get('ann')).toBeUndefined()
  expect(await store.get('bob')).toMatchObject({ totalHits: 1 })
  await store.resetAll()
  expect(await kv.count({ prefix: 'some/' })).toBe(0)
  expect(await other.get('ann')).toMatchObject({ totalHits: 1 })
})

it.each([{ prefix: '' }, { prefx: 'x/' }])('refuses %o', (options) => {
  expect(() => rateLimitStore(kv, options as never)).toThrow(
    expect.objectContaining({ code: 'INVALID_OPTIONS' }) as Error,
  )
})

it.each([undefined, {}])('refuses %o, and names the prefix of existing counters', (options) => {
  expect(() => rateLimitStore(kv, options as never)).toThrow(/prefix is required.*'rate-limit\/'/)
})

it('a tuple prefix ends with a whole part', () => {
  expect(rateLimitStore(kv, { prefix: ['limits'] }).prefix).toBe('limits\x01')
})
