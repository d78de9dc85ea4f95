// The client libraries that programs use, as they come.
import { Cluster, Redis } from 'ioredis'
import { createClient, createCluster } from 'redis'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openServer } from './support/store.ts'
import type { TestServer } from './support/store.ts'

let store: TestServer
beforeAll(async () => {
  store = await openServer({ password: 'secret' })
})
afterAll(() => store[Symbol.asyncDispose]())

describe('ioredis', () => {
  it('works as with Redis', async () => {
    const redis = new Redis(store.port, '127.0.0.1', { password: 'secret' })
    expect(await redis.set('io:a', 'x', 'EX', 100, 'NX')).toBe('OK')
    expect(await redis.set('io:a', 'y', 'EX', 100, 'NX')).toBeNull()
    expect(await redis.getBuffer('io:a')).toEqual(Buffer.from('x'))
    expect(await redis.ttl('io:a')).toBeGreaterThan(90)
    expect(await redis.incrby('io:n', 5)).toBe(5)
    expect(await redis.mget('io:a', 'io:none', 'io:n')).toEqual(['x', null, '5'])
    const done = await redis.pipeline().incr('io:n').get('io:n').set('io:b', 'z').exec()
    expect(done).toEqual([
      [null, 6],
      [null, '6'],
      [null, 'OK'],
    ])
    const both = await redis.multi().incr('{io}n').expire('{io}n', 10).exec()
    expect(both).toEqual([
      [null, 1],
      [null, 1],
    ])
    const found: string[] = []
    for await (const keys of redis.scanStream({ match: 'io:*', count: 1 })) found.push(...keys)
    expect(found.toSorted()).toEqual(['io:a', 'io:b', 'io:n'])
    await expect(redis.lpush('io:list', 'x')).rejects.toThrow("unknown command 'lpush'")
    await redis.quit()
  })

  it('watches a limited number of keys', async () => {
    const redis = new Redis(store.port, '127.0.0.1', { password: 'secret' })
    await redis.watch(Array.from({ length: 4_096 }, (_, n) => `{w}${n}`))
    expect(await redis.watch('{w}0')).toBe('OK')
    await expect(redis.watch('{w}more')).rejects.toThrow('at most 4096 keys')
    expect(await redis.multi().set('{w}0', 'v').exec()).toEqual([[null, 'OK']])
    await redis.quit()
  })

  it('works as with a cluster', async () => {
    const options = { redisOptions: { password: 'secret' } }
    const cluster = new Cluster([{ host: '127.0.0.1', port: store.port }], options)
    expect(await cluster.set('io:cluster', 'x')).toBe('OK')
    expect(await cluster.get('io:cluster')).toBe('x')
    expect(cluster.nodes('master')).toHaveLength(1)
    await cluster.quit()
  })
})

describe('node-redis', () => {
  it.each([2, 3] as const)('works as with Redis in version %i of the protocol', async (RESP) => {
    const url = `redis://:secret@127.0.0.1:${store.port}`
    const client = createClient({ url, RESP })
    await client.connect()
    const at = `node:${RESP}`
    expect(await client.set(`${at}:a`, 'x', { expiration: { type: 'EX', value: 100 } })).toBe('OK')
    expect(await client.getEx(`${at}:a`, { type: 'PERSIST' })).toBe('x')
    expect(await client.ttl(`${at}:a`)).toBe(-1)
    expect(await client.setNX(`${at}:a`, 'y')).toBe(0)
    expect(await client.mGet([`${at}:a`, `${at}:none`])).toEqual(['x', null])
    expect(await client.incrByFloat(`${at}:n`, 0.1)).toBe('0.1')
    const done = await client.multi().set(`{${at}}b`, '1').incr(`{${at}}b`).exec()
    expect(done).toEqual(['OK', 2])
    const found: string[] = []
    for await (const keys of client.scanIterator({ MATCH: `${at}:*` })) found.push(...keys)
    expect(found.toSorted()).toEqual([`${at}:a`, `${at}:n`])
    await client.watch(`{${at}}b`)
    await store.kv.put(`{${at}}b`, 'changed')
    await expect(client.multi().set(`{${at}}b`, '3').exec()).rejects.toThrow('watched keys')
    await client.close()
  })

  it('works as with a cluster', async () => {
    const rootNodes = [{ url: `redis://127.0.0.1:${store.port}` }]
    const cluster = createCluster({ rootNodes, defaults: { password: 'secret' } })
    await cluster.connect()
    expect(await cluster.set('node:cluster', 'x')).toBe('OK')
    expect(await cluster.get('node:cluster')).toBe('x')
    await cluster.close()
  })
})
