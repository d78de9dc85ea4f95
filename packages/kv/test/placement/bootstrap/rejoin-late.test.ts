// A host that has lost its data, and is started with "rejoin" only at its second attempt: it founds nothing that it may
// have had, though the first attempt has left some data.
import { rangeTable } from '@quorate/ring'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, test } from 'vitest'

const members = ['a', 'b', 'c']
const partitioner = rangeTable({ members, splits: [], replicas: 3 })
const managed = { intervalMs: 20, balanceLeaders: false, ranges: false } as const

test('a host whose first start after a loss was without "rejoin" has no vote in the shards that it had', async () => {
  const cluster = await testCluster({ kv: { partitioner, managed } })
  try {
    await cluster.kv('a').admin.split('m')
    const isServed = async (): Promise<boolean> => {
      const { shards } = await cluster.kv('a').admin.placement()
      const isThere = members.every((id) => cluster.kv(id).replica(1) !== undefined)
      return isThere && shards.every(({ range, forgetting }) => range && !forgetting)
    }
    await eventually(isServed)
    // Only a and b have the write, and b forgets it.
    await cluster.kill('c')
    await cluster.kv('a').put('z', 'v', { timeoutMs: 20_000 })
    for (const id of ['a', 'b']) await cluster.kill(id)
    cluster.replaceDisk('b')
    await cluster.start('c')
    await cluster.start('b')
    expect(await cluster.kv('b').identity.decided).toBe('rejoin')
    await cluster.kill('b')
    const { kv } = await cluster.start('b', { rejoin: true })
    await expect(kv.get('z', { timeoutMs: 1_500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await cluster.start('a')
    expect((await kv.get('z', { timeoutMs: 20_000 }))?.text()).toBe('v')
  } finally {
    await cluster.close()
  }
})
