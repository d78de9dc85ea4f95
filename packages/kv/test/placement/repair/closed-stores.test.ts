// A host stays open when its store is closed: others reach it, but none of its replicas.
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import type { Kv } from '../../../src/index.ts'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

test('the replicas of a closed store are replaced, and not by another closed one', async () => {
  const ids = ['a', 'b', 'c', 'd', 'e']
  const still = new StillHosts(...ids)
  const partitioner = hashRing({ members: ['a', 'b', 'c'], shards: 1, replicas: 3 })
  const managed = { mapHosts: ['a', 'b', 'c'], intervalMs: 200, replaceAfterMs: 3_000 }
  const stores = new Map<string, Kv>()
  for (const id of ids) stores.set(id, await still.store(id, { partitioner, managed }))
  const { admin } = stores.get('a') as Kv
  for (const id of ['d', 'e']) await still.run(admin.join(id))
  for (const id of ['c', 'd']) await still.run((stores.get(id) as Kv).close())
  await pass(still.clock, 12_000, 25)
  const { shards, map } = await still.run(admin.placement())
  expect([shards[0]?.voters, map?.hosts]).toEqual(Array(2).fill(['a', 'b', 'e']))
})
