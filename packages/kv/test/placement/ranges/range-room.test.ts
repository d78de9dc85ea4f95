// Automatic splits wait for space.
import { expect, test, vi } from 'vitest'
import { rangeTable } from '@quorate/ring'
import { StillHosts } from '../../support/still-hosts.ts'
import { pass } from '../../support/turns.ts'

test.each(['quota', 'disk'])('a range is split only once its copy fits the %s', async (limit) => {
  const still = new StillHosts('a')
  const kv = await still.store('a', {
    partitioner: rangeTable({ members: ['a'], replicas: 1 }),
    quotaBytes: limit === 'quota' ? 1_048_576 : Infinity,
    managed: { ranges: { splitBytes: 400_000 } },
  })
  if (limit === 'disk') vi.spyOn(await still.host('a'), 'spareDiskBytes').mockReturnValue(700_000)
  const shardsLater = async (): Promise<number> => {
    await pass(still.clock, 5_000, 100)
    return (await still.run(kv.admin.placement())).shards.length
  }
  await still.run(kv.admin.pause())
  for (let at = 0; at < 9; at++) await still.run(kv.put(`k${at}`, new Uint8Array(100_000)))
  await still.run(kv.admin.resume())
  expect(await shardsLater()).toBe(1)
  await still.run(kv.batch(['k0', 'k1', 'k2'].map((key) => ({ type: 'delete', key }))))
  expect(await shardsLater()).toBeGreaterThan(1)
})
