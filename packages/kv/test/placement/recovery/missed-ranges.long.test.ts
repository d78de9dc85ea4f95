// The last replica of a shard was down during a split or merge, and an operator has made it the whole group.
import { isBusy } from '@quorate/cluster/internal'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'

const members = ['a', 'b', 'c']
const managed = { mapHosts: ['c'], intervalMs: 20, balanceLeaders: false, ranges: false } as const

function clusterOf(...splits: string[]): Promise<TestCluster> {
  const partitioner = rangeTable({ members, splits, replicas: 3 })
  return testCluster({ spare: ['d'], kv: { partitioner, managed } })
}

async function rests(kv: HostedKv): Promise<void> {
  await eventually(async () => !(await kv.admin.placement()).shards.some(isBusy))
}

/** Makes the replica of a, which is down, the whole group of a shard; resolves with the store of a. */
async function recover(cluster: TestCluster, shard: number): Promise<HostedKv> {
  for (const id of ['b', 'c']) await cluster.kill(id)
  for (const id of ['b', 'c']) await cluster.loseGroup(id, `kv-${shard}`)
  await cluster.recover('a', `kv-${shard}`)
  for (const id of ['b', 'c', 'a']) await cluster.start(id)
  await cluster.kv('a').admin.placement()
  return cluster.kv('a')
}

/** A shard misses a change of ranges, after which z changes from old to new. */
async function miss(
  cluster: TestCluster,
  shard: number,
  change: (kv: HostedKv) => Promise<void>,
): Promise<HostedKv> {
  for (const key of ['k', 'z']) {
    await cluster.kv('c').put(key, 'old')
    await cluster.kv('a').get(key, { consistency: 'follower' })
  }
  await cluster.kill('a')
  await change(cluster.kv('c'))
  await rests(cluster.kv('c'))
  await cluster.kv('c').put('z', 'new')
  const kv = await recover(cluster, shard)
  await eventually(async () => (await kv.get('k'))?.text() === 'old')
  return kv
}

async function backupOf(kv: HostedKv): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = []
  for await (const chunk of kv.backup({ timeoutMs: 5_000 })) chunks.push(chunk)
  return chunks
}

async function valuesOf(entries: ReturnType<HostedKv['scan']>): Promise<string[]> {
  const values: string[] = []
  for await (const entry of entries) values.push(entry.text())
  return values
}

test('a backup takes the keys of a missed split from the new shard', async () => {
  await using cluster = await clusterOf()
  const chunks = await backupOf(await miss(cluster, 0, (kv) => kv.admin.split('m')))
  await using other = await testCluster()
  await other.kv('a').restore(async function* () {
    yield* chunks
  })
  expect(await valuesOf(other.kv('a').scan())).toEqual(['old', 'new'])
}, 20_000)

test('a backup names the keys of a missed merge, and a scan reads the others', async () => {
  await using cluster = await clusterOf('m')
  const kv = await miss(cluster, 0, ({ admin }) => admin.merge('k'))
  const details = { shard: 0, start: '6d' }
  await expect(backupOf(kv)).rejects.toMatchObject({ code: 'CONFLICT', details })
  expect(await valuesOf(kv.scan({ end: 'm' }))).toEqual(['old'])
}, 20_000)

test('a survivor that has missed a split is not merged, and gets no epoch by a move', async () => {
  await using cluster = await clusterOf()
  const kv = await miss(cluster, 0, ({ admin }) => admin.split('m'))
  // The leader of the map plans an order unchecked if a shard does not answer it soon, as during an election.
  for (const key of ['k', 'z']) await cluster.kv('c').get(key)
  await expect(kv.admin.merge('k')).rejects.toMatchObject({ code: 'CONFLICT' })
  // Otherwise the map may plan a move to the new host before the order.
  await kv.admin.pause()
  await rests(kv)
  await cluster.start('d')
  await kv.admin.join('d')
  await kv.admin.move(0, 'c', 'd')
  await rests(kv)
  await expect(kv.put('k', 'w', { timeoutMs: 500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
}, 20_000)

test('a host that has just read the placement backs up the keys of a missed split', async () => {
  await using cluster = await clusterOf()
  // It has no replica and does not poll, so it keeps the first map.
  const { kv } = await cluster.start('d', { managed: { ...managed, intervalMs: 3_600_000 } })
  await kv.get('k')
  await miss(cluster, 0, ({ admin }) => admin.split('m'))
  await kv.admin.placement()
  const chunks = await backupOf(kv)
  await using other = await testCluster()
  await other.kv('a').restore(async function* () {
    yield* chunks
  })
  expect(await valuesOf(other.kv('a').scan())).toEqual(['old', 'new'])
}, 20_000)
