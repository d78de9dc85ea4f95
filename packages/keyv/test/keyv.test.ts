// What the adapter promises beyond the suite of Keyv's authors, with both majors of Keyv: namespaces and keys
// of any text, lifetimes in the store, writes of any number, limits with an error, and a store that stays open.
import { kvLimits } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { createCache } from 'cache-manager'
import { Keyv } from 'keyv'
import { Keyv as Keyv6 } from 'keyv-6'
import { Keyv as OldestKeyv } from 'keyv-oldest'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { KeyvStore } from '../src/index.ts'

let cluster: TestCluster
let kv: HostedKv

beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  kv = cluster.kv('a')
})

afterAll(() => cluster.close())

beforeEach(async () => {
  await kv.deleteRange({ start: '' })
})

async function keysOf(kv: HostedKv): Promise<string[]> {
  const keys: string[] = []
  for await (const entry of kv.scan({ keysOnly: true })) keys.push(entry.keyText())
  return keys
}

/** Types of both majors agree on what these tests call. */
const majors = {
  'the oldest Keyv': OldestKeyv as unknown as typeof Keyv,
  'Keyv 5': Keyv,
  'Keyv 6': Keyv6 as unknown as typeof Keyv,
}

describe.each(Object.entries(majors))('%s', (_name, Major) => {
  const open = (namespace = 'keyv'): Keyv => new Major({ store: new KeyvStore(kv), namespace })

  it('keeps namespaces apart, whatever their names are', async () => {
    const names = ['a', 'a/b', 'a%2Fb', 'a:b', 'ä', '..']
    const all = names.map(open)
    for (const [at, keyv] of all.entries()) await keyv.set('b/c', at)
    expect(await Promise.all(all.map((keyv) => keyv.get('b/c')))).toEqual([...names.keys()])
    await all[0]?.clear()
    const left = await Promise.all(all.map((keyv) => keyv.get('b/c')))
    expect(left).toEqual([undefined, 1, 2, 3, 4, 5])
  })

  it('takes keys of any characters, and returns them in its iterator', async () => {
    const keyv = open('names')
    const keys = [
      ' ',
      '\0',
      '%',
      '%2F',
      '/',
      ':',
      'a:b',
      'name:x',
      'ÿ',
      '\uFFFF',
      '😀',
      '__proto__',
    ]
    for (const key of keys) expect(await keyv.set(key, { key })).toBe(true)
    expect(await keyv.getMany(keys)).toEqual(keys.map((key) => ({ key })))
    const found = new Map<unknown, unknown>()
    for await (const [key, value] of keyv.iterator?.({}) ?? []) found.set(key, value)
    expect(found).toEqual(new Map(keys.map((key) => [key, { key }])))
  })

  it('gives a key its lifetime in the store', async () => {
    const keyv = open('lives')
    await keyv.set('short', 1, 3_600_000.5)
    await keyv.setMany([{ key: 'long', value: 2, ttl: 7_200_000 }])
    await keyv.set('unlimited', 3)
    const lifetimes: (number | undefined)[] = []
    for await (const { ttlMs } of kv.scan({ lifetimes: true })) lifetimes.push(ttlMs)
    const hours = lifetimes.map((ttlMs) => ttlMs && Math.ceil((ttlMs - 1_000) / 3_600_000))
    expect(hours).toEqual([2, 1, undefined])
  })

  it('reports a value and a key over their limits', async () => {
    const keyv = open('large')
    const errors: unknown[] = []
    keyv.on('error', (error: unknown) => errors.push(error))
    expect(await keyv.set('value', 'x'.repeat(kvLimits.valueBytesMax - 64))).toBe(true)
    expect(await keyv.set('value', 'x'.repeat(kvLimits.valueBytesMax))).toBe(false)
    expect(await keyv.set('k'.repeat(kvLimits.keyBytesMax), 1)).toBe(false)
    expect(errors).toMatchObject([{ code: 'LIMIT_EXCEEDED' }, { code: 'LIMIT_EXCEEDED' }])
  })

  it('finds and deletes single and multiple keys', async () => {
    const keyv = open()
    await keyv.setMany(['a', 'b', 'c', 'd'].map((key) => ({ key, value: key })))
    expect([await keyv.delete('a'), await keyv.delete('a')]).toEqual([true, false])
    expect([await keyv.has('a'), await keyv.has('b')]).toEqual([false, true])
    await keyv.deleteMany(['b', 'c'])
    expect(await keyv.hasMany(['b', 'c', 'd'])).toEqual([false, false, true])
  })

  it('returns the results of the in-memory store from every batch method', async () => {
    const many = Array.from({ length: 1_001 }, (_, at) => `key${at}`)
    const resultsOf = async (keyv: Keyv): Promise<unknown[]> => [
      await keyv.setMany(['a', 'b', 'c', 'key1000'].map((key) => ({ key, value: key }))),
      await keyv.getMany(['a', 'absent', 'a']),
      await keyv.hasMany(['absent', 'b']),
      await keyv.deleteMany(['a', 'absent', 'a']),
      await keyv.delete(['b', 'c']),
      await keyv.deleteMany(many),
      await keyv.deleteMany([]),
    ]
    expect(await resultsOf(open())).toEqual(await resultsOf(new Major()))
  })

  it('leaves the store open when it disconnects', async () => {
    const keyv = open()
    await keyv.set('a', 1)
    await keyv.disconnect()
    expect(await open().get('a')).toBe(1)
  })
})

describe('the adapter', () => {
  it('writes and removes more than one command can hold', async () => {
    const keyv = new Keyv({ store: new KeyvStore(kv), throwOnErrors: true })
    const entries = Array.from({ length: 1_500 }, (_, at) => ({
      // The tag keeps all of them in one shard.
      key: `{k}${at}`,
      value: 'é'.repeat(600),
    }))
    await keyv.setMany(entries)
    const keys = entries.map(({ key }) => key)
    expect(await keyv.getMany(keys)).toEqual(entries.map(({ value }) => value))
    expect(await keyv.deleteMany(['{k}0', '{k}1'])).toBe(true)
    expect(await keyv.deleteMany(keys)).toBe(false)
    expect(await keysOf(kv)).toEqual([])
  })

  it('clears nothing that other programs keep in the store', async () => {
    await kv.put('keyv', 'other')
    await kv.put('keyw', 'other')
    const keyv = new Keyv({ store: new KeyvStore(kv) })
    await keyv.set('a', 1)
    await keyv.clear()
    expect(await keysOf(kv)).toEqual(['keyv', 'keyw'])
  })

  it('works through a client of a store elsewhere', async () => {
    const client = await cluster.client()
    await new Keyv({ store: new KeyvStore(client) }).set('a', 1)
    expect(await new Keyv({ store: new KeyvStore(kv) }).get('a')).toBe(1)
  })

  it('refuses what it cannot keep, and says why', async () => {
    const keyv = new Keyv({ store: new KeyvStore(kv), throwOnErrors: true })
    keyv.serialize = undefined
    await expect(keyv.set('a', 1)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('serialization') as string,
    })
    expect(() => new KeyvStore(kv, { prefix: '' })).toThrow(/non-empty string/)
    expect(() => new KeyvStore(kv, { prefx: 'a' } as object)).toThrow(/is "prefix" meant/)
    expect(() => new KeyvStore('redis://localhost' as never)).toThrow(/store\.kv of openStore/)
  })
})

describe('cache-manager', () => {
  const openCache = (): ReturnType<typeof createCache> =>
    createCache({ ttl: 3_600_000, stores: [new Keyv({ store: new KeyvStore(kv) })] })

  it('computes a value once for all hosts', async () => {
    const [one, other] = [openCache(), openCache()]
    let computed = 0
    const price = (): Promise<number> => Promise.resolve(++computed)
    expect(await one.wrap('price', price)).toBe(1)
    expect(await other.wrap('price', price)).toBe(1)
    await other.del('price')
    expect(await one.wrap('price', price)).toBe(2)
  })

  it('has all its calls', async () => {
    const cache = openCache()
    await cache.mset<unknown>([
      { key: 'a', value: 1 },
      { key: 'b', value: { c: 2 } },
    ])
    expect(await cache.mget(['a', 'b', 'none'])).toEqual([1, { c: 2 }, undefined])
    expect(await cache.ttl('a')).toBeGreaterThan(Date.now())
    await cache.mdel(['a'])
    expect(await cache.get('a')).toBeUndefined()
    await cache.clear()
    expect(await cache.get('b')).toBeUndefined()
    await cache.disconnect()
  })
})

it('a tuple prefix puts the keys below that tuple', async () => {
  await new KeyvStore(kv, { prefix: ['tenant', 7] }).set('a', '1')
  expect(await kv.count({ prefix: ['tenant', 7] })).toBe(1)
})
