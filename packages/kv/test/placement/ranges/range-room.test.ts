// Splits wait for space.
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { pass } from '@quorate/test-support/time/turns'
import { expect, test, vi } from 'vitest'
import { rangeTable } from '@quorate/ring'
import { withRoom } from '../../../src/placement/ranges/range-room.ts'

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
  await pass(still.clock, 60_000, 500)
  expect((await still.run(kv.status())).jobs).toMatchObject([
    { kind: 'split', stuck: expect.stringContaining('disk space or quota on a') as string },
  ])
  await expect(still.run(kv.admin.split('k4'))).rejects.toMatchObject({ code: 'NO_SPACE' })
  // Only the keys from the split key on are copied.
  await still.run(kv.admin.split('k8'))
  expect(await shardsLater()).toBe(2)
  await still.run(kv.batch(['k0', 'k1', 'k2'].map((key) => ({ type: 'delete', key }))))
  expect(await shardsLater()).toBeGreaterThan(2)
  expect((await still.run(kv.status())).jobs ?? []).toEqual([])
})

test.each([
  [0, 0],
  [40, 1],
])('a running split that has copied %i of 50 bytes leaves room for %i more', (copied, count) => {
  const voters = ['a']
  const shards = [{ voters, handover: { to: 2 } }, { voters }, { voters }]
  const sizes = [100, 100, copied].map((bytes, shard) => ({ shard, bytes, keys: 0 }))
  const fitting = withRoom(
    [{ type: 'split', shard: 1, epoch: 1, by: 'bytes', reason: '' }],
    { shards } as never,
    { hosts: [], shards: sizes } as never,
    (_, bytes) => bytes <= 70,
    () => {},
  )
  expect(fitting).toHaveLength(count)
})
