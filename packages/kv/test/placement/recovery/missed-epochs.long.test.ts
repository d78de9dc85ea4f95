// The last replica of a shard was down while the shard got a new epoch, and an operator has made it the whole group.
import { silentLogger } from '@quorate/core'
import { hashRing, rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { turn } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import { repeatMissedSteps } from '../../../src/placement/reconcile/recovered-shards.ts'
import type { Store } from '../../../src/replica/store.ts'

const members = ['a', 'b', 'c']
const managed = { mapHosts: ['c'], intervalMs: 20, balanceLeaders: false, ranges: false } as const
const ranges = rangeTable({ members, splits: [], replicas: 3 })
const slots = hashRing({ members, shards: 1, replicas: 3 })
const within = { timeoutMs: 5_000 }

async function hasEpoch(cluster: TestCluster, epoch: number, shard = 0): Promise<boolean> {
  const held = (await cluster.kv('c').admin.placement()).shards[shard]
  return held?.epoch === epoch && held.forgetting === undefined
}

test.each([
  ['hash slot', slots],
  ['range', ranges],
])(
  'a %s takes writes although its survivor has missed a move',
  async (_, partitioner) => {
    await using cluster = await testCluster({ spare: ['d'], kv: { partitioner, managed } })
    const kv = cluster.kv('c')
    await cluster.start('d')
    await kv.admin.join('d')
    await kv.put('k', 'v')
    await cluster.kv('a').get('k', { consistency: 'follower' })
    await cluster.kill('a')
    await kv.admin.move(0, 'c', 'd')
    await eventually(async () => (await hasEpoch(cluster, 2)) && kv.replica(0) === undefined)

    for (const id of ['b', 'd']) await cluster.kill(id)
    await cluster.recover('a', 'kv-0')
    const survivor = (await cluster.start('a')).kv
    for (const id of ['b', 'd']) {
      cluster.replaceDisk(id)
      await cluster.start(id, { rejoin: true })
    }
    expect((await survivor.get('k', within))?.text()).toBe('v')
    await survivor.replica(0)?.changeMembership({ voters: ['a', 'b', 'd'] })
    await kv.put('k', 'w', within)
    expect((await survivor.get('k', within))?.text()).toBe('w')
  },
  20_000,
)

test('a survivor that has missed a split does not get the epoch of the smaller range', async () => {
  await using cluster = await testCluster({ kv: { partitioner: ranges, managed } })
  const kv = cluster.kv('c')
  await kv.put('k', 'v')
  await cluster.kv('a').get('k', { consistency: 'follower' })
  await cluster.kill('a')
  await kv.admin.split('m')
  await eventually(() => hasEpoch(cluster, 2))

  for (const id of ['b', 'c']) await cluster.kill(id)
  for (const id of ['b', 'c']) await cluster.loseGroup(id, 'kv-0')
  await cluster.recover('a', 'kv-0')
  for (const id of ['a', 'c']) await cluster.start(id)
  expect((await cluster.kv('c').get('k', within))?.text()).toBe('v')
  const put = cluster.kv('c').put('k', 'w', { timeoutMs: 500 })
  await expect(put).rejects.toMatchObject({ code: 'TIMEOUT' })
}, 20_000)

test('a move does not route merged keys back to a survivor that has missed the merge', async () => {
  const partitioner = rangeTable({ members, splits: ['m'], replicas: 3 })
  await using cluster = await testCluster({ spare: ['d'], kv: { partitioner, managed } })
  await cluster.kv('c').put('z', 'old')
  await cluster.kv('a').get('z', { consistency: 'follower' })
  await cluster.kill('a')
  await cluster.kv('c').admin.merge('k')
  await eventually(() => hasEpoch(cluster, 2, 1))
  await cluster.kv('c').put('z', 'new')

  for (const id of ['b', 'c']) await cluster.kill(id)
  for (const id of ['b', 'c']) await cluster.loseGroup(id, 'kv-1')
  await cluster.recover('a', 'kv-1')
  for (const id of ['b', 'c', 'a', 'd']) await cluster.start(id)
  const kv = cluster.kv('a')
  await eventually(async () => (await kv.get('z'))?.text() === 'new')
  const reads: Promise<string | undefined>[] = []
  const off = kv.on('applied', () => void reads.push(kv.get('z').then((entry) => entry?.text())))
  await kv.admin.join('d')
  await kv.admin.move(1, 'c', 'd')
  await eventually(() => hasEpoch(cluster, 3, 1))
  off()
  expect(await Promise.all(reads)).not.toContain('old')
}, 20_000)

test.each([
  { voters: ['a'], applied: 1, fences: 1 },
  { voters: ['a'], applied: 2, fences: 0 },
  { voters: ['b'], applied: 1, fences: 0 },
])(
  'leader a proposes $fences fences if the map names $voters and its log ends with epoch $applied of 2',
  async ({ voters, applied, fences }) => {
    const machine = { epoch: 1 }
    const proposed: Uint8Array[] = []
    const replica = {
      consensus: () => ({ role: 'leader' }),
      readBarrier: () => turn().then(() => (machine.epoch = applied)),
    }
    const proposeTimed = async (command: Uint8Array): Promise<number> => proposed.push(command)
    const store = {
      host: { id: 'a', logger: silentLogger },
      routes: { ranged: false },
      replica: () => ({ machine, replica, proposeTimed }),
      timeMs: () => 0,
    }
    const map = { version: 2, shards: [{ epoch: 2, voters }], hosts: {}, paused: false }
    repeatMissedSteps(store as unknown as Store, map)
    await turn()
    expect(proposed).toHaveLength(fences)
  },
)
