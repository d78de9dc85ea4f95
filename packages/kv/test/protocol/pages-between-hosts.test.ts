// Hosts whose frames are smaller than a page of a scan, of a range transfer or of a backup.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { HostedKv } from '../../src/index.ts'

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`)
let cluster: TestCluster
/** Leads the map, and has no replica of the keys. */
let kv: HostedKv

beforeEach(async () => {
  cluster = await testCluster({
    hosts: ['a', 'b'],
    limits: {
      commandBytesMax: 65_536,
      messageBytesMax: 65_536,
      snapshotChunkBytes: 65_536,
      frameBytesMax: 131_072,
    },
    kv: {
      partitioner: rangeTable({ members: ['a', 'b'], splits: [], replicas: 1 }),
      managed: { mapHosts: ['b'], intervalMs: 20, ranges: false },
    },
  })
  kv = cluster.kv('b')
  for (const key of KEYS) await kv.put(key, new Uint8Array(20_000))
})
afterEach(() => cluster.close())

test('a range is split', async () => {
  expect(kv.replica(0)).toBeUndefined()
  await kv.admin.split('c')
  await eventually(async () => (await kv.admin.placement()).shards[1]?.range !== undefined)
  expect(await kv.count()).toBe(KEYS.length)
})

test('a scan shows all keys', async () => {
  let entries = 0
  for await (const _ of kv.scan()) entries++
  expect(entries).toBe(KEYS.length)
})

test('a backup has all keys', async () => {
  let entries = 0
  for await (const _ of kv.backup({ onProgress: (now) => (entries = now.entries) }));
  expect(entries).toBe(KEYS.length)
})
