// A replica that has moved away from a host whose disk refuses at that moment to drop it, or is slow.
import { QuorateError } from '@quorate/core'
import type { Replica } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'

test('a shard that could not be dropped on a full disk gives its space back later', async () => {
  let drops = 0
  const cluster = await testCluster({
    shards: 1,
    spare: ['d'],
    kv: { managed: { intervalMs: 30, balanceLeaders: false } },
    onReplica(host, event) {
      if (host !== 'a' || event !== 'drop kv-0' || drops++ > 0) return
      throw new QuorateError('NO_SPACE', 'the disk is full')
    },
  })
  try {
    await cluster.start('d')
    const { admin } = cluster.kv('b')
    await admin.pause()
    await admin.join('d')
    await cluster.kv('b').put('k', 'v')
    await admin.move(0, 'a', 'd')
    await eventually(() => cluster.hosts.get('a')?.host.stores('kv-0') !== true)
    expect(drops).toBe(2)
  } finally {
    await cluster.close()
  }
})

test('a shard that was not dropped before its host ended gives its space back to a disk too full for a record', async () => {
  let isRefused = true
  let refused = 0
  const cluster = await testCluster({
    shards: 1,
    spare: ['d'],
    kv: { managed: { intervalMs: 30, balanceLeaders: false } },
    fault(host, operation) {
      if (host !== 'a' || operation.type !== 'write' || operation.group !== 'kv-host')
        return undefined
      return new TextDecoder().decode(operation.batch.hardState).includes('heldShards')
        ? 'NO_SPACE'
        : undefined
    },
    onReplica(host, event) {
      if (host !== 'a' || event !== 'drop kv-0' || !isRefused) return
      refused++
      throw new QuorateError('NO_SPACE', 'the disk is full')
    },
  })
  try {
    await cluster.start('d')
    const { admin } = cluster.kv('b')
    await admin.pause()
    await admin.join('d')
    await cluster.kv('b').put('k', 'v')
    await admin.move(0, 'a', 'd')
    await eventually(() => refused > 0)
    await cluster.kill('a')
    isRefused = false
    const { host } = await cluster.start('a')
    await eventually(() => !host.stores('kv-0'))
    expect(refused).toBeGreaterThan(0)
    expect(host.stores('kv-0')).toBe(false)
  } finally {
    await cluster.close()
  }
})

test('a shard keeps its keys if it returns to the leader of the map before its old replica is dropped', async () => {
  const still = new StillHosts('a', 'b')
  const options = {
    consensus: raft({ electionTimeoutMs: 600, heartbeatIntervalMs: 200 }),
    partitioner: rangeTable({ members: ['a'], splits: [], replicas: 1 }),
    managed: { balanceLeaders: false, ranges: false },
  } as const
  const a = await still.store('a', options)
  await still.store('b', options)
  still.withoutBootstrap.add('a')
  await still.run(a.admin.join('b'))
  await still.run(a.put('k', 'v'))
  await pass(still.clock, 2_000, 100)
  // The snapshot that precedes the drop is written slowly.
  const map = (await still.host('a')).replica('kv-map') as Replica
  const take = map.takeSnapshot.bind(map)
  map.takeSnapshot = async () => {
    map.takeSnapshot = take
    await sleep(still.clock, 25_000)
    return take()
  }
  await still.run(a.admin.move(0, 'a', 'b'))
  await pass(still.clock, 9_000, 100)
  await still.run(a.admin.move(0, 'b', 'a'))
  await pass(still.clock, 35_000, 100)
  expect((await still.run(a.admin.placement())).shards[0]?.voters).toEqual(['a'])
  expect((await still.run(a.get('k')))?.text()).toBe('v')
})
