// "rejoin" left in the configuration of hosts whose data is whole: they have forgotten nothing, and found new
// shards like any other host.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'
import { recorded } from '../../support/recorded.ts'

const members = ['a', 'b', 'c']
const partitioner = rangeTable({ members, splits: [], replicas: 3 })
const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const

test('hosts that restart with "rejoin" and all of their data found the shards that they had not begun', async () => {
  let isHeld = true
  const cluster = await testCluster({
    kv: { partitioner, managed },
    onReplica(host, event) {
      if (isHeld && host !== 'a' && event.endsWith(' kv-1')) throw new Error('the host stops first')
    },
  })
  try {
    await cluster.kv('a').put('z', 'v')
    for (const id of ['b', 'c']) await recorded(cluster, id, 'whole')
    await cluster.kv('a').admin.split('m')
    await eventually(() => cluster.kv('a').replica(1) !== undefined)
    for (const id of ['b', 'c']) await cluster.kill(id)
    isHeld = false
    for (const id of ['b', 'c']) await cluster.start(id, { rejoin: true })
    const isServed = async (): Promise<boolean> => {
      const { shards } = await cluster.kv('a').admin.placement()
      return shards.length === 2 && shards.every(({ range, forgetting }) => range && !forgetting)
    }
    await eventually(isServed)
    expect((await cluster.kv('a').get('z', { timeoutMs: 10_000 }))?.text()).toBe('v')
  } finally {
    await cluster.close()
  }
})
