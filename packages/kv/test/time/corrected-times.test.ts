// A host that is cut off goes by its own clock once that is set. Where the clock is slow, log time seems to be ahead,
// but only until the host has the time of the majority again.
import { raft } from '@quorate/raft'
import { expect, test } from 'vitest'
import { pass } from '../support/outcome.ts'
import { StillHosts } from '../support/still-hosts.ts'

test('a host that had a slow clock while it was cut off ends no key early', async () => {
  const still = new StillHosts('a', 'b', 'c')
  const options = { consensus: raft() }
  const kv = await still.store('a', options)
  for (const id of ['b', 'c']) await still.store(id, options)
  await still.run(kv.put('key', 'v', { ttlMs: 150_000 }))
  const endMs = still.clock.now() + 150_000
  await pass(still.clock, 1_000, 100)
  const slow = kv.replica(0)?.consensus().leader === 'c' ? 'b' : 'c'

  still.network.cut(slow)
  still.wallOffsetsMs.set(slow, -10_000)
  await pass(still.clock, 120_000, 100)
  still.network.heal(slow)
  await pass(still.clock, 15_000, 100)
  await still.run(kv.admin.transferLeader(0, slow))

  await pass(still.clock, endMs - 1_000 - still.clock.now(), 100)
  expect(await still.run(kv.get('key'))).toBeDefined()
  await pass(still.clock, 2_000, 100)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})
