// Hosts record their zones in the shard map, and replicas move until no zone has a majority.
import { pass } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { ManualSet } from '../support/manual-set.ts'

const voters = ['a', 'b', 'c']

test('zones are recorded while a host is unreachable, and its own follows', async () => {
  const cluster = new ManualSet(...voters)
  await cluster.startHosts({
    via: 'a',
    voters,
    intervalMs: 200,
    optionsOf: (id) => ({ zone: `zone-${id}` }),
  })
  // Host c has reported that it is empty, and nothing else yet.
  await cluster.run(cluster.clusters.get('a')!.identity.decided)
  await cluster.run(cluster.clusters.get('b')!.identity.decided)
  cluster.network.cut('c')
  await pass(cluster.clock, 8_000, 100)
  expect((await cluster.placement()).zones).toEqual({ a: 'zone-a', b: 'zone-b' })
  cluster.network.heal('c')
  await pass(cluster.clock, 8_000, 100)
  const { zones } = await cluster.run(cluster.clusters.get('a')!.status())
  expect(zones?.map(({ hosts }) => hosts.join())).toEqual(voters)
})

test('the shard map shrinks to three voters if one zone has three of five hosts', async () => {
  const zones: Record<string, string> = { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }
  const cluster = new ManualSet(...Object.keys(zones))
  await cluster.start({
    via: 'e',
    voters,
    intervalMs: 200,
    optionsOf: (id) => ({ zone: zones[id] }),
  })
  for (let second = 0; second < 30; second++) {
    await pass(cluster.clock, 1_000, 25)
    const { zones: [x] = [] } = await cluster.run(cluster.clusters.get('e')!.status())
    if (x?.hosts.length === 3 && !x.isMapAtRisk && x.setsAtRisk.length === 0) break
  }
  for (const id of voters) cluster.network.cut(id)
  expect(await cluster.writeVia('e', 'v')).toBe('v')
  expect((await cluster.placement()).map?.hosts).toEqual(['a', 'd', 'e'])
})
