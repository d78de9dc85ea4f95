// Redis clients continue through a reshard of the keys.
import { redisSlot, redisSlotHash } from '@quorate/ring'
import { Cluster, Redis } from 'ioredis'
import { expect, onTestFinished, test } from 'vitest'
import { openCluster } from './support/cluster.ts'
import type { ServedHost } from './support/cluster.ts'

const KEYS = Array.from({ length: 60 }, (_, n) => `key/${n}`)

test('plain and cluster clients lose no increment and no key of a scan, and slots follow the new leaders', async () => {
  await using store = await openCluster(redisSlotHash, { managed: { intervalMs: 50 } })
  const [{ kv, server }] = store.hosts as [ServedHost]
  const plain = new Redis({ port: server.port })
  const cluster = new Cluster([{ host: '127.0.0.1', port: server.port }])
  onTestFinished(() => [plain, cluster].forEach((client) => client.disconnect()))
  await plain.mset(KEYS.flatMap((key) => [key, '0']))
  let [cursor, scanned] = await plain.scan('0', 'COUNT', 20)

  await kv.admin.reshard(14)
  let rounds = 0
  do {
    rounds++
    const counts = await Promise.all(KEYS.map((key, at) => (at % 2 ? plain : cluster).incr(key)))
    expect(counts).toEqual(KEYS.map(() => rounds))
    expect(await plain.mget(KEYS)).toEqual(KEYS.map(() => String(rounds)))
  } while ((await kv.status()).shards.some(({ shard }) => shard < 7))

  while (cursor !== '0') {
    const [next, keys] = await plain.scan(cursor, 'COUNT', 20)
    ;[cursor, scanned] = [next, [...scanned, ...keys]]
  }
  expect(scanned).toEqual(KEYS.toSorted())
  expect(await plain.dbsize()).toBe(KEYS.length)

  const misrouted = async (): Promise<string[]> => {
    const [slots, { shards }] = await Promise.all([plain.cluster('SLOTS'), kv.status()])
    return KEYS.filter((key) => {
      const { leader } = shards.find(({ shard }) => shard === kv.shardOf(key)) ?? {}
      const range = slots.find(([first, last]) => first <= redisSlot(key) && redisSlot(key) <= last)
      return range?.[2]?.[1] !== store.hosts.find((host) => host.kv.host === leader)?.server.port
    })
  }
  await expect.poll(misrouted, { timeout: 20_000 }).toEqual([])
})
