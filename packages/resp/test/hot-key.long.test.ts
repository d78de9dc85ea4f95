// Transactions on one key through three hosts, of which one is nearest to the leader.
import { expect, it } from 'vitest'
import { openCluster } from './support/cluster.ts'
import { rawClient, sendLines } from '@quorate/test-support/resp/raw-client'

it('gives every host a share of the transactions on a hot key', async () => {
  await using cluster = await openCluster()
  for (const { kv } of cluster.hosts) await kv.put('hits', '0')
  let total = 0
  const counts = await Promise.all(
    cluster.hosts.map(async ({ server }) => {
      using client = await rawClient(server.port)
      let count = 0
      for (; total < 150; total++, count++)
        await sendLines(client, 'MULTI', 'INCR hits', 'EXPIRE hits 600', 'EXEC')
      return count
    }),
  )
  expect((await cluster.hosts[0]?.kv.get('hits'))?.text()).toBe(String(total))
  expect(Math.min(...counts)).toBeGreaterThan(total / 10)
})
