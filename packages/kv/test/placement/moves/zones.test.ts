// Moves of key shards respect zones.
import { rangeTable } from '@quorate/ring'
import { expect, test } from 'vitest'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

const first = ['a', 'b', 'c']

const FIVE = { a: 'x', b: 'x', c: 'y', d: 'x', e: 'y' }
test.each(['partitioner', 'option'])('a drain keeps the zones of the %s', async (source) => {
  const hosts = Object.keys(FIVE)
  const still = new StillHosts(...hosts)
  const zoned = Object.entries(FIVE).map(([id, zone]) => ({ id, zone }))
  const members = source === 'partitioner' ? zoned : hosts
  const zones = source === 'option' ? FIVE : undefined
  const options = {
    partitioner: rangeTable({ members, splits: [], replicas: 3 }).place('k', first),
    managed: { mapHosts: first, intervalMs: 200, balanceLeaders: false, zones },
  }
  const kv = await still.store('a', options)
  for (const id of hosts.slice(1)) await still.store(id, options)
  await still.run(kv.admin.pause())
  await still.run(kv.admin.drain('c'))
  const voters = ['a', 'b', 'e']
  expect(await still.run(kv.admin.plan())).toMatchObject([{ to: voters }])
  await still.run(kv.admin.resume())
  await pass(still.clock, 6_000, 100)
  expect(await still.run(kv.admin.placement())).toMatchObject({
    shards: [{ voters }],
    map: { hosts: voters },
  })
})

test('zones are recorded only once every host is known to support them', async () => {
  const still = new StillHosts(...first)
  const start = (id: string) =>
    still.store(id, { managed: { intervalMs: 200, zone: `zone-${id}` } })
  const kv = await start('a')
  await start('b')
  await pass(still.clock, 8_000, 100)
  expect((await still.run(kv.admin.placement())).zones).toBeUndefined()
  await start('c')
  await pass(still.clock, 8_000, 100)
  expect((await still.run(kv.status())).zones?.map(({ hosts }) => hosts.join())).toEqual(first)
})

test('the shard map shrinks to three voters if one zone has three of five hosts', async () => {
  const zones = { a: 'x', b: 'x', c: 'x', d: 'y', e: 'z' }
  const members = Object.keys(zones)
  const still = new StillHosts(...members)
  const partitioner = rangeTable({ members, splits: [], replicas: 3 }).place('k', first)
  const start = (id: keyof typeof zones) =>
    still.store(id, { partitioner, managed: { intervalMs: 200, zone: zones[id] } })
  const kv = await start('e')
  for (const id of ['a', 'b', 'c', 'd'] as const) await start(id)
  for (let second = 0; second < 30; second++) {
    await pass(still.clock, 1_000, 25)
    const { zones: [x] = [] } = await still.run(kv.status())
    if (x?.hosts.length === 3 && !x.isMapAtRisk && x.shardsAtRisk.length === 0) break
  }
  for (const id of first) still.network.cut(id)
  await still.run(kv.put('k', 'v'))
  expect((await still.run(kv.admin.placement())).map?.hosts).toEqual(['a', 'd', 'e'])
})
