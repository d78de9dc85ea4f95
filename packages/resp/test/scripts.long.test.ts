// The limits and the isolation of Lua scripts. like-redis.long.test.ts compares their replies with those of Redis.
import { systemClock } from '@quorate/core'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { serveRedis } from '../src/index.ts'
import { LuaThreads } from '../src/scripts/lua-threads.ts'
import { ScriptCache } from '../src/scripts/script-cache.ts'
import { StoreKeysPage } from '../src/store/listed-keys.ts'
import { View } from '../src/store/view.ts'
import { manualTimers } from './support/manual-timers.ts'
import { pipeline, rawClient } from '@quorate/test-support/resp/raw-client'
import { openServer } from './support/store.ts'
import type { TestServer } from './support/store.ts'

const timeoutMs = 60_000
const clock = manualTimers()
let store: TestServer
beforeAll(async () => {
  store = await openServer({ timeoutMs, clock })
})
afterAll(() => store[Symbol.asyncDispose]())

it('ends an endless loop in pcall at the time limit, and serves other clients meanwhile', async () => {
  using client = await rawClient(store.port)
  using other = await rawClient(store.port)
  const loop =
    "redis.call('set', 'looped', 1) redis.call('time') while true do pcall(function() while true do end end) end"
  using time = vi.spyOn(clock, 'wallNow')
  const reply = client.send('EVAL', loop, '0')
  // Once for the transaction, and once for TIME.
  await eventually(() => time.mock.calls.length >= 2)
  expect(await other.send('SET', 'meanwhile', '1')).toBe('+OK')
  await clock.fire()
  expect(await reply).toMatch(/^-ERR Nothing was written: .* time limit of 30000 ms/)
  expect(await client.send('EVAL', "return redis.call('exists', 'looped')", '0')).toBe(':0')
})

it.each([
  [
    'memory',
    "local s = 'x' pcall(function() while true do s = s .. s end end)",
    /memory limit of 64 MiB/,
  ],
  [
    'writes',
    "for n = 1, 1e6 do pcall(redis.call, 'setrange', n, 1e6, 'x') end",
    /write at most 16777216 bytes/,
  ],
])('rolls back only the script that exceeds the limit on %s', async (key, script, error) => {
  using client = await rawClient(store.port)
  const replies = await pipeline(client, [
    ['SET', key, '1'],
    ['EVAL', `redis.call('set', KEYS[1], 100) ${script}`, '1', key],
    ['EVAL', "return redis.call('incr', KEYS[1])", '1', key],
  ])
  expect(replies).toEqual(['+OK', expect.stringMatching(error), ':2'])
})

it('returns a reply of 16 levels, and refuses one that contains itself', async () => {
  using client = await rawClient(store.port)
  expect(await client.send('EVAL', 'local t = {} t[1] = t return t', '0')).toContain(
    'at most 16 levels',
  )
  expect(
    String(await client.send('EVAL', 'local t = 7 for n = 1, 16 do t = { t } end return t', '0')),
  ).toBe(':7')
})

it('gives scripts no files, modules or bytecode, and no state that others see', async () => {
  using client = await rawClient(store.port)
  for (const name of ['io', 'os', 'require', 'package', 'dofile', 'loadfile', 'debug', 'print']) {
    expect(await client.send('EVAL', `return ${name}`, '0')).toContain('nonexistent global')
  }
  expect(
    await client.send('EVAL', 'return type(loadstring(string.dump(function() end)))', '0'),
  ).toBe('$nil')
  await client.send('EVAL', 'redis.call = nil string.format = nil', '0')
  expect(await client.send('EVAL', "return redis.call('echo', 1)", '0')).toBe('$1')
})

it('applies scripts of two servers once each, also on undeclared keys', async () => {
  await using second = await serveRedis(store.kv, { port: 0, timeoutMs })
  const script =
    "for n = 1, 6 do redis.call('set', 'n' .. n, (redis.call('get', 'n' .. n) or 0) + 1) end return redis.call('mget', 'n1', 'n6')"
  const seen: unknown[] = []
  await Promise.all(
    [store.port, store.port, second.port].map(async (port) => {
      using client = await rawClient(port)
      for (let round = 0; round < 5; round++) seen.push(await client.send('EVAL', script, '0'))
    }),
  )
  expect(new Set(seen.map(String))).toEqual(new Set(seen.map((_, at) => `$${at + 1},$${at + 1}`)))
})

it.each([
  ["return ('%x'):format(2^40)", 'limited to 32 bits'],
  ['return { { map = { a = 1 } } }', 'must use RESP2'],
  ['return { double = 1.5 }', 'must use RESP2'],
  ["return string.format('%x', 2^40)", 'limited to 32 bits'],
  ["return struct.pack('>i8', 2^40)", 'limited to 32 bits'],
  ['return cmsgpack.pack({ { 1e30 } })', 'below 2^63'],
  ["table.insert({}, 2^40, 'a')", 'limited to 32 bits'],
  ["return ('a'):gsub('a', 'b', math.huge)", 'limited to 32 bits'],
  ['redis.setresp(3)', 'must use RESP2'],
])('refuses %s, whose result would differ from that of Redis', async (script, error) => {
  using client = await rawClient(store.port)
  expect(await client.send('EVAL', script, '0')).toContain(error)
})

it.each([
  ["redis.call('del', key)", 0],
  ["redis.call('get', key) / 7", 0],
  ["redis.call('persist', key)", 2],
  ["redis.call('exists', key) * redis.call('incr', key) / 8 * redis.call('persist', key)", 2],
])('a loop over 600 listed keys with %s needs %i reads', async (term, reads) => {
  using client = await rawClient(store.port)
  const fill = "for n = 1, 600 do redis.call('set', 'cache:' .. n, 7, 'ex', 1e6) end"
  await client.send('EVAL', fill, '0')
  using keys = vi.spyOn(View.prototype, 'keys')
  const loop = `local sum = 0 for _, key in ipairs(redis.call('keys', 'cache:*')) do sum = sum + ${term} end return sum`
  expect(await client.send('EVAL', loop, '0')).toBe(':600')
  expect((keys.mock.contexts.at(-1) as View).reads).toBe(reads)
})

it('keeps at most 8 MiB of listed values, and reads at most 1 MiB ahead', () => {
  const listed = new StoreKeysPage()
  const value = new Uint8Array(400_000)
  for (let at = 0; at <= 20; at++) listed.add(String(at), value)
  expect([listed.get('19')?.length, listed.get('20')]).toEqual([400_000, undefined])
  expect([listed.take(['other']), listed.take(['1'])]).toEqual([[], ['0', '2']])
})

it('draws different random numbers on each server', async () => {
  const draw = async (): Promise<unknown> => {
    await using server = await serveRedis(store.kv, { port: 0, timeoutMs })
    using client = await rawClient(server.port)
    return await client.send('EVAL', 'return tostring(math.random())', '0')
  }
  expect(await draw()).not.toBe(await draw())
})

it('names the directory to copy when the engine is missing', async () => {
  const run = new LuaThreads(undefined, systemClock(), 1).run({
    user: undefined,
    source: '',
    keys: [],
    args: [],
  })
  await expect(run).rejects.toThrow('copy the directory dist/lua')
})

it('evicts the least recently used scripts', () => {
  const cache = new ScriptCache()
  const [used, unused] = [cache.add('used'), cache.add('unused'.padEnd(1_000_000))]
  for (let count = 0; count < 17; count++) {
    cache.add(String(count).padEnd(1_000_000))
    expect(cache.get(used)).toBe('used')
  }
  expect(cache.get(unused)).toBeUndefined()
})
