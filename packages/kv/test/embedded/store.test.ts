// A store of three hosts in one process, used through each of them and through clients.
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster, TestHost } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createKv } from '../../src/index.ts'
import type { KvClient } from '../../src/index.ts'

describe('a store of three hosts', () => {
  let cluster: TestCluster
  let client: KvClient

  beforeAll(async () => {
    cluster = await testCluster({ shards: 4 })
    client = await cluster.client()
  })
  afterAll(async () => {
    await cluster.close()
  })

  test('what one host puts, every other and a client get', async () => {
    const { version } = await cluster.kv('a').put('greeting', 'hello')
    for (const store of [cluster.kv('a'), cluster.kv('b'), cluster.kv('c'), client]) {
      const entry = await store.get('greeting')
      expect(entry?.text()).toBe('hello')
      expect(entry?.version).toBe(version)
    }
  })

  test('a call without a limit of time reaches other hosts, and holds up no other', async () => {
    const options = { timeoutMs: Number.POSITIVE_INFINITY }
    const keys = Array.from({ length: 8 }, (_, at) => `patient/${at}`)
    for (const store of [cluster.kv('a'), client]) {
      const writes = keys.map((key) => store.put(key, 'v', options))
      const other = store.put('other', 'v')
      await Promise.all([...writes, other])
      const entries = await store.getMany(keys, options)
      expect(entries.map((entry) => entry?.text())).toEqual(keys.map(() => 'v'))
      expect((await store.status(options)).hosts).toHaveLength(3)
    }
  })

  test('a host has several stores, whatever their names begin and end with', async () => {
    const { host } = cluster.hosts.get('a') as TestHost
    const partitioner = hashRing({ members: ['a'], shards: 1, replicas: 1 })
    const names = ['x', 'x-time', 'x-map', 'x-0', 'kv-x']
    const stores = await Promise.all(
      names.map((name) => createKv({ host, consensus: raft(), partitioner, name })),
    )
    await Promise.all(stores.map((store) => store.put('name', store.name)))
    const found = await Promise.all(stores.map((store) => store.get('name')))
    expect(found.map((entry) => entry?.text())).toEqual(names)
    await Promise.all(stores.map((store) => store.close()))
  })

  test('status names a leader for each shard', async () => {
    // On a slow machine a shard may be between two leaders.
    const status = await eventually(
      () => client.status(),
      ({ shards }) => shards.every(({ leader }) => leader !== undefined),
    )
    expect(status.shards.map(({ leader }) => cluster.hosts.has(leader ?? ''))).toEqual(
      Array(4).fill(true),
    )
    expect(status.hosts.every(({ reachable }) => reachable)).toBe(true)
  })

  test('a scan over all shards is in the order of bytes', async () => {
    const keys = Array.from({ length: 500 }, (_, at) => `scan/${(at * 7919) % 500}`)
    await client.batch(keys.map((key) => ({ type: 'put', key, value: key })))
    const found: string[] = []
    for await (const entry of client.scan({ prefix: 'scan/', pageEntries: 16 })) {
      expect(entry.text()).toBe(entry.keyText())
      found.push(entry.keyText())
    }
    expect(found).toEqual(keys.toSorted())
  })
})
