// Flushes, the choice of a database, and absolute expiry times.
import { systemClock } from '@quorate/core'
import { expect, it } from 'vitest'
import { serveRedis } from '../src/index.ts'
import { rawClient, sendLines } from '@quorate/test-support/resp/raw-client'
import { openServer } from './support/store.ts'

const ahead = (ms: number) => ({ ...systemClock(), wallNow: () => Date.now() + ms })

it('FLUSHDB deletes every key but locks and blob metadata, which KEYS hides', async () => {
  await using store = await openServer({ timeoutMs: 60_000 })
  const kept = ['blobs/default/names/a', 'blobs/default/store']
  const keys = [...kept, 'blobs/mine/a', ...Array.from({ length: 1_100 }, (_, n) => `k${n}`)]
  await store.kv.batch(keys.map((key) => ({ type: 'put', key, value: '' })))
  await using _lock = await store.kv.lock('job')
  using client = await rawClient(store.port)
  expect(await sendLines(client, 'KEYS b*', 'SET before 1', 'FLUSHDB', 'SET after 1')).toEqual([
    ['$blobs/mine/a'],
    '+OK',
    '+OK',
    '+OK',
  ])
  const left: string[] = []
  for await (const entry of store.kv.scan()) left.push(entry.keyText())
  expect(left).toEqual(['after', ...kept, expect.stringMatching(/^quorate\.lock/)])
})

it('keeps a client out of database 0 after its SELECT was refused', async () => {
  await using store = await openServer()
  using client = await rawClient(store.port)
  const refused: unknown = expect.stringContaining('use database 0')
  expect(await sendLines(client, 'SET k 0', 'SELECT 1', 'SET k 1', 'FLUSHDB', 'SELECT 0')).toEqual([
    '+OK',
    '-ERR DB index is out of range',
    refused,
    refused,
    '+OK',
  ])
  await sendLines(client, 'MULTI', 'SELECT 1', 'SET k 1', 'EXEC')
  expect(await client.send('GET', 'k')).toBe('$0')
})

it('returns an absolute expiry unchanged, through a server with another clock', async () => {
  await using store = await openServer({ clock: ahead(300) })
  await using second = await serveRedis(store.kv, { port: 0, clock: ahead(700) })
  using writer = await rawClient(store.port)
  using reader = await rawClient(second.port)
  const time = 9_999_999_999_123
  for (const lines of [
    [`SET k v PXAT ${time}`],
    ['SET k v', `PEXPIREAT k ${time}`],
    ['RENAME k j', 'APPEND j v', 'RENAME j k'],
  ]) {
    for (const line of lines) await sendLines(writer, line)
    expect(await reader.send('PEXPIRETIME', 'k')).toBe(`:${time}`)
    expect(await sendLines(reader, `PEXPIREAT k ${time} LT`, `PEXPIREAT k ${time} GT`)).toEqual([
      ':0',
      ':0',
    ])
  }
})

it('keeps the duration of an absolute expiry when log time is a day ahead', async () => {
  const clock = ahead(-86_400_000)
  await using store = await openServer({ clock })
  using client = await rawClient(store.port)
  await client.send('SET', 'k', 'v', 'PXAT', String(clock.wallNow() + 3_600_000))
  expect((await store.kv.get('k', { lifetimes: true }))?.ttlMs).toBeGreaterThan(3_000_000)
})
