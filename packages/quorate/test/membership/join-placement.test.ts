// Whether a starting host adds itself to the shard map.
import type { HostedKv } from '@quorate/kv'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { joinPlacement } from '../../src/membership/join.ts'

test.each([
  [true, ['c']],
  [false, []],
])('a host that the map lacks adds itself only if it may: %s', async (mayJoin, expected) => {
  const joined: string[] = []
  const admin = {
    placement: async () => ({ hosts: { a: 'active' } }),
    join: async (id: string) => void joined.push(id),
  } as unknown as HostedKv['admin']
  const host = { id: 'c', clock: new ManualClock() }
  await joinPlacement({ admin }, host, Infinity, undefined, () => mayJoin)
  expect(joined).toEqual(expected)
})
