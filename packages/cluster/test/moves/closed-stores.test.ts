// A host stays open when its cluster is closed: others reach it, but none of its replicas.
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'

test('the replicas of a closed store are replaced, and not by another closed one', async () => {
  const voters = ['a', 'b', 'c']
  const cluster = await new ManualSet(...voters, 'd', 'e').start({
    via: 'a',
    voters,
    mapHosts: voters,
    intervalMs: 200,
    replaceAfterMs: 3_000,
  })
  for (const id of ['c', 'd']) await cluster.run(cluster.clusters.get(id)!.close())
  await pass(cluster.clock, 12_000, 25)
  const { shards, map } = await cluster.placement()
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['a', 'b', 'e']))
})
