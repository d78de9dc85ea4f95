// The libraries of the compatibility table in docs/develop/redis.md, unchanged and with keys in several shards.
import { execFile, spawnSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import rateLimit from '@fastify/rate-limit'
import KeyvRedis from '@keyv/redis'
import { createCache } from 'cache-manager'
import type { Options } from 'express-rate-limit'
import Fastify from 'fastify'
import { Redis } from 'ioredis'
import Keyv from 'keyv'
import { RedisStore } from 'rate-limit-redis'
import { RateLimiterRedis } from 'rate-limiter-flexible'
import { Mutex } from 'redis-semaphore'
import { createStorage } from 'unstorage'
import redisDriver from 'unstorage/drivers/redis'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { openServer } from './support/store.ts'
import type { TestServer } from './support/store.ts'

const TTL_MS = 600_000
const keys = Array.from({ length: 12 }, (_, n) => `k${n}`)
const entries = keys.map((key) => ({ key, value: key }))
let store: TestServer
let redis: Redis
let url: string
beforeAll(async () => {
  store = await openServer({ timeoutMs: 60_000 })
  url = `redis://127.0.0.1:${store.port}`
  redis = new Redis(url)
})
afterAll(async () => {
  await redis.quit()
  await store[Symbol.asyncDispose]()
})

function openKeyv(namespace: string): Keyv {
  const keyv = new Keyv({ store: new KeyvRedis(url), namespace })
  onTestFinished(() => keyv.disconnect())
  return keyv
}

it('@keyv/redis sets, finds, deletes and clears many keys', async () => {
  const keyv = openKeyv('keyv')
  await keyv.setMany(entries)
  expect(await keyv.getMany(keys)).toEqual(keys)
  expect(await keyv.deleteMany(keys.slice(1))).toBe(true)
  expect(await keyv.hasMany(keys)).toEqual(keys.map((_, at) => at === 0))
  await keyv.clear()
  expect(await keyv.has('k0')).toBe(false)
})

it('cache-manager stores with mset and deletes with mdel', async () => {
  const cache = createCache({ stores: [openKeyv('cache')], ttl: TTL_MS })
  await cache.mset(entries)
  expect(await cache.mget(keys)).toEqual(keys)
  await cache.mdel(keys)
  expect(await cache.wrap('k5', () => 'computed')).toBe('computed')
})

it('unstorage stores, lists and clears items', async () => {
  const storage = createStorage({ driver: redisDriver({ url, base: 'items', ttl: 600 }) })
  onTestFinished(() => storage.dispose())
  await storage.setItems(entries)
  expect(await storage.getItems(keys)).toEqual(entries)
  expect(await storage.getKeys()).toHaveLength(keys.length)
  await storage.clear()
  expect(await storage.getKeys()).toEqual([])
})

it('redlock acquires, extends and releases several resources', async () => {
  // Its package does not export its types.
  const require = createRequire(import.meta.url)
  const { default: Redlock } = require('redlock')
  const redlock = new Redlock([redis], { retryCount: 0 })
  const lock = await redlock.acquire(keys, TTL_MS)
  await expect(redlock.acquire(['k3'], TTL_MS)).rejects.toThrow('quorum')
  const extended = await lock.extend(3 * TTL_MS)
  expect(await redis.pttl('k3')).toBeGreaterThan(TTL_MS)
  await extended.release()
  expect(await redis.exists(keys)).toBe(0)
})

it('redis-semaphore refreshes and releases a mutex', async () => {
  const options = { lockTimeout: TTL_MS, refreshInterval: 20, acquireAttemptsLimit: 1 }
  const mutex = new Mutex(redis, 'job', options)
  await mutex.acquire()
  const version = async () => (await store.kv.get('mutex:job'))?.version
  const first = await version()
  await eventually(async () => (await version()) !== first)
  expect(await new Mutex(redis, 'job', options).tryAcquire()).toBe(false)
  await mutex.release()
  expect(await version()).toBeUndefined()
})

it('rate-limiter-flexible admits exactly its points', async () => {
  const limiter = new RateLimiterRedis({ storeClient: redis, points: 5, duration: 600 })
  const results = await Promise.allSettled(keys.map(() => limiter.consume('user')))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(5)
  expect((await limiter.get('user'))?.consumedPoints).toBe(keys.length)
  expect(await limiter.delete('user')).toBe(true)
})

it('rate-limit-redis counts hits, also after the scripts were flushed', async () => {
  const hits = new RedisStore({
    sendCommand: (name: string, ...args: string[]) => redis.call(name, ...args) as Promise<number>,
  })
  await hits.init({ windowMs: TTL_MS } as Options)
  await hits.increment('user')
  expect((await hits.get('user'))?.totalHits).toBe(1)
  await redis.script('FLUSH')
  expect((await hits.increment('user')).totalHits).toBe(2)
  await hits.resetKey('user')
  expect((await hits.increment('user')).totalHits).toBe(1)
})

it('@fastify/rate-limit answers 429 above the limit', async () => {
  await using app = Fastify()
  await app.register(rateLimit, { redis, max: 2, timeWindow: TTL_MS })
  app.get('/', () => 'ok')
  for (const status of [200, 200, 429]) expect((await app.inject('/')).statusCode).toBe(status)
})

it('redis-py, django-redis, cachelib and limits pass their scenarios', async ({ skip }) => {
  const python = '/usr/bin/python3'
  const isThere =
    process.env['QUORATE_REQUIRE_TOOLS'] === '1' ||
    spawnSync(python, ['-c', 'import cachelib, django_redis, limits, redis']).status === 0
  // They come from the system's package manager.
  skip(!isThere, 'needs python3-cachelib, python3-django-redis and python3-limits')
  const program = fileURLToPath(new URL('support/libraries.py', import.meta.url))
  expect((await promisify(execFile)(python, [program, url])).stdout).toBe('passed\n')
})
