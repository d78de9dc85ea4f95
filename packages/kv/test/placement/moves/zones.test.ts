// Moves of key shards respect zones.
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test } from 'vitest'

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
