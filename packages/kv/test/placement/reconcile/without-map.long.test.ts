// Hosts that start while the map has no majority: they serve the replicas that they have stored, and create and remove none.
import type { ShardPlacement } from '@quorate/cluster'
import type { QuorateError } from '@quorate/core'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { storeOf } from '../../../src/create-kv.ts'
import { recorded } from '../../support/recorded.ts'
import { ROOT } from '../../support/users.ts'

const members = ['a', 'b', 'c']
const managed = { intervalMs: 50, balanceLeaders: false, ranges: false, mapHosts: ['a'] } as const
const partitioner = rangeTable({ members, splits: [], replicas: 3 })
const patient = { timeoutMs: 30_000 }

/** Waits until no shard is being changed. */
async function settled(cluster: TestCluster): Promise<void> {
  const rests = ({ move, handover, forgetting }: ShardPlacement): boolean =>
    (move ?? handover ?? forgetting) === undefined
  await eventually(async () => (await cluster.kv('a').admin.placement()).shards.every(rests))
}

/** Waits until these hosts have applied the last write of a key, and have a snapshot of its shard. */
async function stored(cluster: TestCluster, ids: readonly string[], key: string): Promise<void> {
  for (const id of ids) {
    const kv = cluster.kv(id)
    await eventually(() => kv.replica(kv.shardOf(key)))
    await kv.get(key, { ...patient, consistency: 'follower' })
    await kv.replica(kv.shardOf(key))?.takeSnapshot()
  }
}

/** Kills all hosts, and starts these again. */
async function restart(cluster: TestCluster, ids: readonly string[]): Promise<void> {
  for (const id of Array.from(cluster.hosts.keys())) await cluster.kill(id)
  for (const id of ids) await cluster.start(id)
}

test.concurrent('a host that does not hold the map opens its stored replicas', async () => {
  await using cluster = await testCluster({ shards: 1, kv: { managed } })
  await cluster.kv('b').put('k', 'v', patient)
  await stored(cluster, ['b', 'c'], 'k')
  await restart(cluster, ['b', 'c'])
  await cluster.kv('b').put('k', 'w', patient)
  expect((await cluster.kv('c').get('k', patient))?.text()).toBe('w')
})

test.concurrent('ranges that were split, merged and moved are served through every host', async () => {
  await using cluster = await testCluster({ spare: ['d', 'e'], kv: { partitioner, managed } })
  const { admin } = cluster.kv('a')
  await admin.pause(patient)
  for (const id of ['d', 'e']) {
    await cluster.start(id)
    await admin.join(id, patient)
  }
  const changes = [
    () => admin.split('g', patient),
    () => admin.split('p', patient),
    () => admin.merge('a', patient),
    () => admin.move(2, 'b', 'd', patient),
    () => admin.move(2, 'c', 'e', patient),
  ]
  for (const change of changes) await change().then(() => settled(cluster))
  for (const key of ['h', 'z']) await cluster.kv('a').put(key, 'old', patient)
  await stored(cluster, ['b', 'c'], 'h')
  await stored(cluster, ['d', 'e'], 'z')
  await eventually(() => ['b', 'c'].every((id) => !cluster.hosts.get(id)?.host.stores('kv-2')))
  await restart(cluster, ['b', 'c', 'd', 'e'])

  const client = await cluster.client(['client:b'])
  for (const kv of [cluster.kv('b'), cluster.kv('e'), client]) {
    for (const key of ['h', 'z']) expect((await kv.get(key, patient))?.text()).toBe('old')
  }
  await client.put('z', 'new', patient)
  const { hosts } = await cluster.kv('d').status()
  expect(hosts.map(({ id }) => id)).toEqual(expect.arrayContaining(['d', 'e']))

  await cluster.start('a')
  expect((await cluster.kv('a').get('z', patient))?.text()).toBe('new')
  const { routes } = storeOf(cluster.kv('d'))
  await eventually(() => routes.route(0).members.join() === 'a,b,c' && routes.version > 1)
})

test.concurrent('a host of the map opens a range that is newer than its snapshot of the map', async () => {
  const kv = { partitioner, managed: { ...managed, mapHosts: ['a', 'b'] } }
  await using cluster = await testCluster({ kv })
  await cluster.kv('a').put('z', 'v', patient)
  // The snapshot that a host takes after its start.
  for (const id of members) await recorded(cluster, id, 'whole')
  await cluster.kv('a').admin.split('m', patient)
  await settled(cluster)
  await stored(cluster, ['b', 'c'], 'z')
  await restart(cluster, ['b', 'c'])
  expect((await cluster.kv('b').get('z', patient))?.text()).toBe('v')
})

test.concurrent('a replica that was removed meanwhile is in no quorum, and stays until the map is back', async () => {
  await using cluster = await testCluster({ shards: 1, spare: ['d'], kv: { managed } })
  const { admin } = cluster.kv('a')
  await admin.pause(patient)
  await cluster.start('d')
  await admin.join('d', patient)
  await cluster.kv('a').put('k', 'old', patient)
  await stored(cluster, ['b', 'c'], 'k')
  await cluster.kill('b')
  await admin.move(0, 'b', 'd', patient)
  await settled(cluster)
  await cluster.kv('a').put('k', 'new', patient)
  await stored(cluster, ['c', 'd'], 'k')
  await restart(cluster, ['b', 'c'])
  await eventually(() => ['b', 'c'].every((id) => cluster.kv(id).replica(0)))
  await expect(cluster.kv('b').get('k', { timeoutMs: 700 })).rejects.toMatchObject({
    code: 'TIMEOUT',
  })
  await cluster.start('d')
  expect((await cluster.kv('b').get('k', patient))?.text()).toBe('new')
  expect(cluster.kv('b').replica(0)).toBeDefined()
  await cluster.start('a')
  await eventually(() => !cluster.hosts.get('b')?.host.stores('kv-0'))
})

test.concurrent('clients are checked, and a repaired or an empty disk opens nothing', async () => {
  await using cluster = await testCluster({
    hosts: [...members, 'd'],
    replicas: 4,
    shards: 1,
    kv: { managed },
  })
  await cluster.kv('a').put('secret', 'v', patient)
  await cluster.kv('a').admin.changeUsers(ROOT, patient)
  await stored(cluster, ['b', 'c'], 'secret')
  await restart(cluster, [])
  await cluster.repair('c', /^kv-users-/)
  cluster.replaceDisk('d')
  await cluster.start('c')
  await cluster.start('d', { rejoin: true })
  const { kv } = await cluster.start('b')
  await eventually(() => kv.replica(0))
  const read = (id: string): Promise<unknown> =>
    cluster
      .kv(id)
      .forCaller(undefined)
      .get('secret', { consistency: 'local', timeoutMs: 500 })
      .catch(({ code }: QuorateError) => code)
  expect(await read('b')).toBe('UNAUTHORIZED')
  for (const id of ['c', 'd']) {
    expect(await read(id)).toMatch(/TIMEOUT|UNAUTHORIZED/)
    expect(cluster.kv(id).replica(0)).toBeUndefined()
  }
})

test.concurrent('a range without a snapshot waits for the map, since the options may name other keys for it', async () => {
  let isFull = true
  await using cluster = await testCluster({
    kv: { partitioner, managed },
    fault(host, operation) {
      const isRefused = operation.type === 'snapshot-write' && operation.group === 'kv-1'
      return isFull && host === 'b' && isRefused ? 'NO_SPACE' : undefined
    },
  })
  await cluster.kv('a').put('z', 'v', patient)
  await cluster.kv('a').admin.split('m', patient)
  await settled(cluster)
  await stored(cluster, ['b', 'c'], 'k')
  await stored(cluster, ['c'], 'z')
  await cluster.kv('b').get('z', { ...patient, consistency: 'follower' })
  await restart(cluster, ['c'])
  const { kv } = await cluster.start('b', {
    partitioner: rangeTable({ members, splits: ['t'], replicas: 3 }),
  })
  // It asks others for their routes after it has opened what it can.
  await eventually(() => storeOf(kv).routes.route(1).epoch > 1)
  expect([0, 1].map((shard) => kv.replica(shard) !== undefined)).toEqual([true, false])
  // If it missed the first entry of the range, it can catch up only from a snapshot.
  isFull = false
  await cluster.start('a')
  await eventually(() => storeOf(kv).replica(1)?.machine.range?.start === 'm')
})
