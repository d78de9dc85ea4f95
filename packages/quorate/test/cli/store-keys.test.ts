// A store with `perKey` through HTTP and the CLI, and the key in a store with `initial`.
import { memoryStorage } from '@quorate/storage-memory'
import { afterAll, expect, it } from 'vitest'
import { defineStore, openStore } from '../../src/index.ts'
import { runInProcess } from './in-process.ts'

const votes = defineStore({
  name: 'votes',
  shards: 2,
  perKey: { count: 0 },
  commands: { vote: (option) => ++option.count },
  queries: {
    count: (option) => option.count,
    over(option, min: number) {
      if (this.key === 'e/4') throw new Error('broken')
      return option.count >= min ? option.count : undefined
    },
  },
})
const plain = defineStore({
  name: 'plain',
  initial: {},
  commands: {
    echo() {
      return this.key
    },
  },
})
const store = await openStore({
  storage: memoryStorage(),
  shards: 1,
  clients: 0,
  http: true,
  stores: [votes, plain],
})
afterAll(() => store.close())

const quorate = (line: string) => runInProcess(line.split(' '), store.clientAddress!)
const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '[]' }
const http = (path: string, init?: RequestInit) => fetch(`${store.httpAddress}${path}`, init)
const json = async (path: string, init?: RequestInit): Promise<unknown> =>
  (await http(path, init)).json()

it('HTTP, the CLI and a client call and watch the same record', async () => {
  expect(await json('/v1/stores/votes/vote?key=th%C3%A9', post)).toEqual({ value: 1 })
  expect(await quorate('stores call votes vote --key thé')).toBe('2')
  expect(await store.use(votes).key('thé').count()).toBe(2)
  expect(await quorate('stores watch votes count --key thé --count 1')).toBe('2')
  let events = ''
  for await (const chunk of (await http('/v1/stores/votes/count?key=th%C3%A9&watch')).body!)
    if ((events += Buffer.from(chunk as Uint8Array).toString()).includes('}')) break
  expect(events).toContain('{"value":2}')
})

it('the console shows the store and its shards', async () => {
  await store.use(votes).key('coffee').vote()
  await expect
    .poll(() => json('/api/console/state'), { timeout: 20_000 })
    .toMatchObject({
      view: { stores: [{ name: 'votes', stateVersion: '1', problems: [], shards: [{}, {}] }] },
    })
})

it('HTTP and the CLI list keys in pages, and tuples in the order of their parts', async () => {
  for (const key of ['k/1', 'k/2', 'k/3', ['poll', 10], ['poll', 9]])
    await store.use(votes).key(key).vote()
  expect(await json('/v1/store-keys/votes?prefix=k/&limit=2')).toEqual({
    keys: ['k/1', 'k/2'],
    next: 'k/2',
  })
  expect(await json('/v1/store-keys/votes?prefix=k/&after=k/2')).toEqual({ keys: ['k/3'] })
  expect(await quorate('stores keys votes --after k/1 --limit 1 --json')).toBe('{"key":"k/2"}')
  expect(await quorate('stores keys votes --tuple --prefix ["poll"]')).toBe(
    '["poll",9]\n["poll",10]',
  )
})

it('HTTP and the CLI run a query on each record, and name the key for which it throws', async () => {
  for (const key of ['e/1', 'e/2', 'e/2', 'e/3', 'e/4', 'e/5'])
    await store.use(votes).key(key).vote()
  const over = '/v1/stores/votes/over?each&prefix=e/'
  expect(await json(`${over}&args=[2]&limit=1`)).toEqual({ entries: [], next: 'e/1' })
  expect(await json(over, { ...post, body: '[2]' })).toEqual({
    entries: [{ key: 'e/2', value: 2 }],
    next: 'e/3',
  })
  const failed = await http(`${over}&args=[1]&after=e/3`)
  expect([failed.status, await failed.json()]).toMatchObject([
    422,
    { error: { message: 'broken', key: 'e/4' } },
  ])
  expect(await json(`${over}&args=[1]&after=e/4`)).toEqual({ entries: [{ key: 'e/5', value: 1 }] })
  expect((await http('/v1/stores/votes/vote?each', post)).status).toBe(400)
  expect((await http(`${over}&key=a`)).status).toBe(400)

  expect(await quorate('stores each votes over 1 --prefix e/ --limit 2')).toBe('e/1 1\ne/2 2')
  expect(await quorate('stores each votes over 1 --prefix e/ --after e/4 --json')).toBe(
    '{"key":"e/5","value":1}',
  )
  expect(await quorate('stores each votes over 1 --prefix e/')).toContain('for the key e/4')
  expect(await quorate('stores each votes vote')).toContain('takes only queries')
})

it('a call without a valid key, and a listing of another kind of store, are refused', async () => {
  for (const selector of ['', 'all', 'shard=0', 'key=a&shard=0', 'key=%FF'])
    expect((await http(`/v1/stores/votes/count?${selector}`)).status).toBe(400)
  expect(await quorate('stores call votes count --all')).toContain('must have --key')
  expect(await quorate('stores keys plain')).toContain('only a store with perKey')
  expect((await http('/v1/store-keys/other')).status).toBe(404)
})

it('a store with initial gets a string key, accepts bytes, and refuses a long key', async () => {
  expect(await json('/v1/stores/plain/echo?key=a', post)).toEqual({ value: 'a' })
  expect(await quorate('stores call plain echo --key a')).toBe('"a"')
  expect(await store.use(plain).key(Uint8Array.of(255)).echo()).toBeUndefined()
  expect(() => store.use(plain).key('x'.repeat(2_000))).toThrow('at most 1024 bytes')
})
