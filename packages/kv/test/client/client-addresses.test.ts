// Addresses that go from one host to another while a client is connected, as where each start draws a new one.
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { serveKv } from '../../src/index.ts'
import type { KvServer } from '../../src/index.ts'
import { decodeMap } from '../../src/routing/routes.ts'
import { storeOf } from '../../src/create-kv.ts'

let cluster: TestCluster
let servers: KvServer[] = []

beforeEach(async () => {
  cluster = await testCluster({ shards: 1 })
})
afterEach(async () => {
  await Promise.all(servers.map((server) => server.close()))
  servers = []
  await cluster.close()
})

/** Has a host lead the only shard. */
async function lead(id: string): Promise<void> {
  await eventually(async () => {
    const leader = await cluster.leader(0)
    if (leader === id) return true
    const replica = cluster.kv(leader).replica(0)
    await replica?.transferLeadership(id, { timeoutMs: 1_000 }).catch(() => {})
    return false
  })
}

/** Serves a host at another address than before. */
async function move(id: string, address: string): Promise<void> {
  await cluster.hosts.get(id)?.server.close()
  const listener = cluster.network.listener(address)
  servers.push(await serveKv({ kv: cluster.kv(id), listener, advertise: address }))
}

test('a client finds a leader whose address another host has now', async () => {
  const client = await cluster.client()
  await eventually(() => client.hosts.length === 3)
  await lead('c')
  await client.put('k', '1')
  await cluster.hosts.get('b')?.server.close()
  await move('c', 'client:new')
  await move('b', 'client:c')
  await eventually(() => client.hosts.includes('b'))
  await client.put('k', '2', { timeoutMs: 5_000 })
  expect((await client.get('k'))?.text()).toBe('2')
})

test('a host tells clients the address that another one has since its last start', async () => {
  const told = async (): Promise<string | undefined> => {
    const reply = await storeOf(cluster.kv('a')).ask('a', { kind: 'map', timeoutMs: 5_000 })
    return reply.ok ? decodeMap(reply.body).addresses.get('c') : undefined
  }
  await eventually(async () => (await told()) === 'client:c')
  await cluster.kill('c')
  await cluster.start('c')
  await move('c', 'client:new')
  await lead('c')
  expect(await told()).toBe('client:new')
})

test('a host names no address of a removed host to clients', async () => {
  const store = storeOf(cluster.kv('a'))
  await eventually(async () => {
    await store.ask('a', { kind: 'map', timeoutMs: 5_000 })
    return store.reports.map().addresses.size === 3
  })
  store.install(store.reports.map(), ['a', 'b'])
  expect([...store.reports.map().addresses.keys()].toSorted()).toEqual(['a', 'b'])
})
