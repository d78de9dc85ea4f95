// A repair drops groups, and the records in which a host notes what it has had are groups too. Without them it still
// founds no shard that exists.
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { recorded } from '../../support/recorded.ts'

const members = ['a', 'b', 'c']
const managed = { intervalMs: 50, balanceLeaders: false, ranges: false } as const
/** Slow enough for hosts that share a busy machine. */
const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 })
const patient = { timeoutMs: 60_000 }

test.each([false, true])(
  'a host has no vote in a range that was split off, with rejoin %s',
  async (rejoin) => {
    const partitioner = rangeTable({ members, splits: [], replicas: 3 })
    await using cluster = await testCluster({ kv: { consensus, partitioner, managed } })
    await recorded(cluster, 'b', 'whole')
    await cluster.kv('a').admin.split('m', patient)
    await eventually(async () => {
      const { shards } = await cluster.kv('a').admin.placement()
      return shards.length === 2 && shards.every(({ range, forgetting }) => range && !forgetting)
    })
    // Only a and b have the write, and b forgets it.
    await cluster.kill('c')
    await cluster.kv('a').put('z', 'new', patient)
    for (const id of ['a', 'b']) await cluster.kill(id)
    await cluster.repair('b', /^kv-(1$|host$)/)
    await cluster.start('c')
    const { kv } = await cluster.start('b', { rejoin })
    await eventually(() => cluster.hosts.get('b')?.host.replica('kv-1'))
    await expect(kv.get('z', { timeoutMs: 1_500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect((await kv.get('z', patient))?.text()).toBe('new')
  },
)

/** The only replica of the only shard begins on one host, which holds the map with the two others. */
async function ofOneReplica(): Promise<{ cluster: TestCluster; first: string; others: string[] }> {
  const partitioner = hashRing({ members, shards: 1, replicas: 1 })
  const cluster = await testCluster({ kv: { consensus, partitioner, managed } })
  const [first = ''] = partitioner.owners(0)
  return { cluster, first, others: members.filter((id) => id !== first) }
}

test('a host that has lost the map does not found a shard that has moved away', async () => {
  const started = await ofOneReplica()
  await using cluster = started.cluster
  const { first, others } = started
  await cluster.kv(first).put('k', 'v', patient)
  await cluster.kv(first).admin.move(0, first, others[0] as string, patient)
  await eventually(() => cluster.hosts.get(first)?.host.stores('kv-0') === false)
  for (const id of members) await cluster.kill(id)
  await cluster.repair(first, /^kv-(map$|host$)/)
  const { kv } = await cluster.start(first)
  await expect(kv.get('k', { timeoutMs: 1_000 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  for (const id of others) await cluster.start(id)
  expect((await kv.get('k', patient))?.text()).toBe('v')
})

/** A store that began on host a alone, which has stopped since b and c have got its shard and its map. */
async function grown(options: ClusterOptions = {}): Promise<TestCluster> {
  const partitioner = rangeTable({ members: ['a'], splits: [], replicas: 3 })
  const kv = { consensus, partitioner, managed }
  const cluster = await testCluster({ hosts: ['a'], spare: ['b', 'c'], kv, ...options })
  await cluster.kv('a').put('k', 'v', patient)
  await recorded(cluster, 'a', 'whole')
  cluster.withoutBootstrap.add('a')
  for (const id of ['b', 'c']) await (await cluster.start(id)).kv.admin.join(id, patient)
  await eventually(async () => {
    const { shards, map } = await cluster.kv('a').admin.placement()
    return shards[0]?.voters.length === 3 && map?.hosts.length === 3
  })
  await cluster.kill('a')
  return cluster
}

test('a host does not found a shard again that it began alone and that others have by now', async () => {
  const events: string[] = []
  await using cluster = await grown({ onReplica: (id, event) => events.push(`${id} ${event}`) })
  await cluster.repair('a', /^kv-(0$|host$)/)
  events.length = 0
  await cluster.start('a')
  // The voters would not show it: a replica that joins gets a snapshot from the time when a was the only one.
  const begun = await eventually(() => events.find((event) => /^a (found|join) kv-0$/.test(event)))
  expect(begun).toBe('a join kv-0')
  expect((await cluster.kv('a').get('k', patient))?.text()).toBe('v')
})

test.each([/^kv-/, /^kv-map$/])(
  'a host that began a store alone and has lost %s does not start until it rejoins',
  async (dropped) => {
    await using cluster = await grown()
    await cluster.repair('a', dropped)
    const refusal = { code: 'STORAGE_CORRUPT', message: expect.stringMatching(/with rejoin/) }
    await expect(cluster.start('a')).rejects.toMatchObject(refusal)
    const { kv } = await cluster.start('a', { rejoin: true })
    expect((await kv.get('k', patient))?.text()).toBe('v')
  },
)

test('the only host of a store that has lost the map names the remedy, and serves after it', async () => {
  const kv = { consensus, managed }
  await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1, kv })
  await cluster.kv('a').put('k', 'v', patient)
  await recorded(cluster, 'a', 'whole')
  await cluster.kill('a')
  await cluster.repair('a', /^kv-map$/)
  const refusal = { code: 'STORAGE_CORRUPT', message: expect.stringMatching(/delete the file/) }
  await expect(cluster.start('a').then(() => 'started')).rejects.toMatchObject(refusal)
  cluster.forgetRepair('a')
  await cluster.start('a')
  expect((await cluster.kv('a').get('k', patient))?.text()).toBe('v')
})

test('the only host of a store founds a shard that it has lost, as no other has it', async () => {
  const kv = { consensus, managed }
  await using cluster = await testCluster({ hosts: ['a'], shards: 1, replicas: 1, kv })
  await cluster.kv('a').put('k', 'old', patient)
  await cluster.kill('a')
  await cluster.repair('a', /^kv-(0$|host$)/)
  await cluster.start('a')
  await cluster.kv('a').put('k', 'new', patient)
  expect((await cluster.kv('a').get('k', patient))?.text()).toBe('new')
})

test('a host starts although its record of having left the map cannot be read', async () => {
  await using cluster = await testCluster({ shards: 1, spare: ['d'], kv: { consensus, managed } })
  const { admin } = (await cluster.start('d')).kv
  await admin.join('d', patient)
  await cluster.kv('a').put('k', 'v', patient)
  await admin.drain('a', patient)
  await eventually(() => cluster.hosts.get('a')?.host.stores('kv-map') === false)
  const stored = cluster.hosts.get('a')?.host.stored() ?? []
  await cluster.kill('a')
  cluster.damage('a', stored.find((group) => group.startsWith('kv-left-')) as string)
  const { kv, host } = await cluster.start('a')
  expect((await kv.get('k', patient))?.text()).toBe('v')
  expect(host.stores('kv-map')).toBe(false)
})
