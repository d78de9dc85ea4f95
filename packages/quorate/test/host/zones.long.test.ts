// Six hosts on real files and sockets get their zones in every possible way, and then lose one zone of three.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@quorate/test-support/system/free-port'
import { expect, it, onTestFinished } from 'vitest'
import { defined, silentLogger } from '@quorate/core'
import { statusLines } from '../../src/cli/cluster/status.ts'
import { openStore } from '../../src/index.ts'
import { runInProcess } from '../cli/in-process.ts'

type Store = Awaited<ReturnType<typeof openStore>>

const PATIENCE = { timeout: 50_000, interval: 200 }
const IDS = ['a', 'b', 'c', 'd', 'e', 'f']

it('refuses an invalid zone', async () => {
  await expect(openStore({ data: 'unused', zone: 'eu west' })).rejects.toThrow(
    /zone must be .*"eu west"/,
  )
  await expect(openStore({ data: 'unused', leaderZone: '' })).rejects.toThrow('leaderZone must be')
})

it('six hosts serve keys, topics and the shard map after losing one zone of three', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-zones-'))
  const ports = await freePorts(12)
  const stores = new Map<string, Store>()
  const store = (id: string): Store => defined(stores.get(id), id)
  onTestFinished(async () => {
    await Promise.all([...stores.values()].map((each) => each.close()))
    await rm(data, { recursive: true, force: true })
  })
  const start = async (id: string, zone?: string): Promise<void> => {
    await stores.get(id)?.close()
    const known = id === 'f' ? [id] : IDS.slice(0, 5)
    const opened = await openStore({
      id,
      zone,
      leaderZone: 'x',
      data,
      peers: Object.fromEntries(
        known.map((peer) => [peer, `ws://127.0.0.1:${ports[IDS.indexOf(peer)]}`]),
      ),
      join: id === 'f' ? `ws://127.0.0.1:${ports[8]}` : undefined,
      clients: ports[6 + IDS.indexOf(id)],
      shards: 6,
      topics: true,
      host: { logger: silentLogger },
      kv: { managed: { intervalMs: 100 } },
    })
    stores.set(id, opened)
  }
  const status = async (): Promise<string> => statusLines(await store('c').kv.status()).join('\n')

  await Promise.all([
    start('a', 'x'),
    start('b'),
    start('c', 'y'),
    start('d', 'y'),
    start('e', 'z'),
  ])
  const { kv } = store('c')
  const topics = defined(store('c').topics, 'topics')
  const keys = Array.from({ length: 40 }, (_, at) => `key ${at}`)
  await Promise.all(keys.map((key) => kv.put(key, key)))
  await topics.createTopic('t', { partitions: 4 })
  await expect
    .poll(status, PATIENCE)
    .toContain('zones: x (a), y (c, d), z (e)\nwarning: no zone is set on b')

  await kv.admin.pause()
  await start('b', 'x')
  await expect.poll(status, PATIENCE).toMatch(/loss of zone x would stop \d of 6 shards/)
  await start('e')
  await start('f', 'z')
  expect((await kv.admin.placement()).zones?.['f']).toBe('z')
  await kv.admin.resume()
  await expect
    .poll(status, PATIENCE)
    .toContain('zones: x (a, b), y (c, d), z (e, f)\nno zone holds')
  expect(
    kv.cluster
      ?.view()
      .hosts.flatMap(({ zones }) => zones)
      .join(''),
  ).toBe('xxyyzz')
  await expect.poll(status, PATIENCE).toMatch(/leader zone: x, which leads (1\d) of \1 shards/)
  const leaders = (...words: string[]): Promise<string> =>
    runInProcess(['leaders', ...words], `ws://127.0.0.1:${ports[8]}`)
  expect(await leaders('balance')).toMatch(/^(.* in leader zone x|(shard \d: . → [ab]\n?)+)$/)

  await Promise.all([store('a').close(), store('b').close()])
  for (const key of keys) expect((await kv.get(key))?.text()).toBe(key)
  await Promise.all(keys.map((key) => kv.put(key, 'after')))
  await topics.append(
    't',
    keys.map((key) => ({ key, value: key })),
  )
  await kv.admin.cordon('a')
})
