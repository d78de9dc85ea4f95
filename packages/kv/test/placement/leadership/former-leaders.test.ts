// A host keeps the last leader that it knew of a shard that has moved away, and may get an older one from a map.
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass, tracked } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'
import type { HostedKv } from '../../../src/index.ts'
import { storeOf } from '../../../src/create-kv.ts'

test('two former leaders do not redirect a call to each other for ever', async () => {
  const ids = ['a', 'b', 'c', 'd', 'e']
  const still = new StillHosts(...ids)
  const partitioner = rangeTable({ members: ids, splits: ['m'], replicas: 2 })
    .place('k', ['a', 'e'])
    .place('z', ['a', 'b'])
  const managed = {
    mapHosts: ['e'],
    intervalMs: 200,
    balanceLeaders: false,
    ranges: false,
  } as const
  const start = (id: string): Promise<HostedKv> => still.store(id, { partitioner, managed })
  const { admin } = await start('e')
  const [a, b, c] = [await start('a'), await start('b'), await start('c'), await start('d')]
  await still.run(admin.pause())
  for (const [from, to] of ['ac', 'bd', 'ce']) {
    await still.run(admin.move(1, from as string, to as string))
    do await pass(still.clock, 500, 50)
    while ((await still.run(admin.placement())).shards[1]?.move !== undefined)
    await pass(still.clock, 500, 50)
  }
  await still.run(c.close())
  const restarted = await start('c')
  await pass(still.clock, 1_000, 50)
  // As for a call whose keys are in transit.
  await still.run(storeOf(restarted).router.relearn())
  const believed = [a, b, restarted].map((kv) => storeOf(kv).routes.route(1).leader)
  expect(believed).toEqual(['b', 'c', 'b'])
  const write = tracked(a.put('z', 'v'))
  await pass(still.clock, 1_000, 50)
  expect(write).toMatchObject({ isDone: true, value: {} })
})
