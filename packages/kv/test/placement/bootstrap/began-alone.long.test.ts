// The host that began a store alone was given no other host. The others may hold all of the store, the map too,
// when it comes back without its data.
import type { ShardMap } from '@quorate/cluster'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'

const managed = { intervalMs: 20, balanceLeaders: false, replaceAfterMs: 300 } as const

test('the first host of a store finds the others after it has lost its disk', async () => {
  const spare = ['b', 'c', 'd']
  const cluster = await testCluster({
    hosts: ['a'],
    spare,
    shards: 1,
    replicas: 1,
    kv: { managed },
  })
  const until = async (isDone: (placement: ShardMap) => boolean): Promise<void> => {
    await eventually(() => cluster.kv('b').admin.placement(), isDone)
  }
  try {
    const { admin } = cluster.kv('a')
    await cluster.kv('a').put('k', 'v')
    cluster.withoutBootstrap.add('a')
    for (const id of spare) {
      await cluster.start(id)
      await admin.join(id)
    }
    await until(({ map }) => map?.hosts.length === 3 && map.move === undefined)
    await admin.move(0, 'a', 'b')
    await until(({ shards: [shard] }) => shard?.voters.join() === 'b' && shard.move === undefined)
    await cluster.kill('a')
    await until(({ map }) => map?.hosts.join() === 'b,c,d' && map.move === undefined)
    cluster.replaceDisk('a')
    const { kv } = await cluster.start('a', { rejoin: true })
    expect((await kv.get('k', { timeoutMs: 20_000 }))?.text()).toBe('v')
  } finally {
    await cluster.close()
  }
})
