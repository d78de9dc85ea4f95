// A host that is cut off goes by its own clock once that is set. Where the clock is slow, log time seems to be ahead,
// but only until the host has the time of the majority again.
import type { Replica } from '@quorate/core'
import { raft } from '@quorate/raft'
import { pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'

/** A store of three hosts that `a` leads. It gets a key, which may have a lifetime, and then a log time that is ahead. */
async function storeAhead(aheadMs: number, ttlMs?: number) {
  const still = new StillHosts('a', 'b', 'c')
  const options = { consensus: raft() }
  const kv = await still.store('a', options)
  for (const id of ['b', 'c']) await still.store(id, options)
  await still.run(kv.put('earlier', 'v', { ttlMs }))
  await still.run(kv.admin.transferLeader(0, 'a'))
  const timeMs = still.clock.wallNow() + aheadMs
  const tick = encodeCommand({ type: 'tick', shard: 0, epoch: 1, timeMs })
  await still.run((kv.replica(0) as Replica).propose(tick))
  return { still, kv }
}

test.each([
  ['has a slow clock', -10_000, 0, 0],
  ['has a slow clock that catches up', -10_000, 80, 0],
  ['has a slow clock that catches up, and a shard that is ahead,', -10_000, 80, 3_600_000],
  ['has a clock that is set forward and gains, and a shard that is ahead,', 60_000, 80, 3_600_000],
])('a host that %s while it is cut off ends no key early', async (_, stepMs, gainMs, aheadMs) => {
  const { still, kv } = await storeAhead(aheadMs)
  await still.run(kv.put('key', 'v', { ttlMs: 150_000 }))
  const endMs = still.clock.now() + 150_000
  await pass(still.clock, 1_000, 100)
  const wrong = 'c'

  still.network.cut(wrong)
  still.wallOffsetsMs.set(wrong, stepMs)
  for (let second = 1; second <= 120; second++) {
    still.gainsMs.set(wrong, second * gainMs)
    await pass(still.clock, 1_000, 100)
  }
  still.network.heal(wrong)
  await pass(still.clock, 15_000, 100)
  await still.run(kv.admin.transferLeader(0, wrong))

  await pass(still.clock, endMs - 1_000 - still.clock.now(), 100)
  expect(await still.run(kv.get('key'))).toBeDefined()
  // A shard that is ahead may lose a tenth of the time since its last command.
  await pass(still.clock, aheadMs === 0 ? 2_000 : 14_000, 100)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})

test('a clock that is set back prolongs no key of an idle store on one host', async () => {
  const still = new StillHosts('a')
  const kv = await still.store('a')
  await still.run(kv.put('key', 'v', { ttlMs: 60_000 }))
  await pass(still.clock, 50_000, 100)
  still.wallOffsetsMs.set('a', -3_600_000)
  await pass(still.clock, 9_000, 100)
  expect(await still.run(kv.get('key'))).toBeDefined()
  await pass(still.clock, 2_000, 100)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})

test('a leader whose clock runs slow prolongs no key of a shard that is ahead', async () => {
  const { still, kv } = await storeAhead(3_600_000)
  await still.run(kv.put('key', 'v', { ttlMs: 60_000 }))

  const passSlowly = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      still.gainsMs.set('a', (still.gainsMs.get('a') ?? 0) - 8)
      await pass(still.clock, 100)
    }
  }
  await passSlowly(59_000)
  expect(await still.run(kv.get('key'))).toBeDefined()
  await passSlowly(2_500)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})

test('a follower whose clock runs fast ends no key early after its shard got ahead', async () => {
  // The earlier key ends first, so the next one sets no timer.
  const { still, kv } = await storeAhead(3_600_000, 3_690_000)
  await still.run(kv.put('key', 'v', { ttlMs: 100_000 }))
  const endMs = still.clock.now() + 100_000

  // Each reading corrects less than a step.
  for (let second = 1; second <= 60; second++) {
    still.gainsMs.set('c', second * 35)
    await pass(still.clock, 1_000, 100)
  }
  await pass(still.clock, 15_000, 100)
  await still.run(kv.admin.transferLeader(0, 'c'))

  await pass(still.clock, endMs - 1_000 - still.clock.now(), 100)
  expect(await still.run(kv.get('key'))).toBeDefined()
  await pass(still.clock, 2_000, 100)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})

test('a slow follower takes the stamp of a fast leader for no lasting offset', async () => {
  const still = new StillHosts('a', 'b', 'c', 'd', 'e')
  const options = { consensus: raft() }
  const kv = await still.store('a', options)
  for (const id of ['b', 'c', 'd', 'e']) await still.store(id, options)
  await still.run(kv.put('key', 'v'))
  await still.run(kv.admin.transferLeader(0, 'd'))
  await pass(still.clock, 10_000 - still.clock.now(), 100)
  await still.run(kv.put('key', 'v', { ttlMs: 60_000 }))
  const endMs = still.clock.now() + 60_000

  // Without a reading in between, the times of the two hosts would be 1.5 s apart.
  for (let step = 1; step <= 95; step++) {
    still.gainsMs.set('d', step * 8).set('e', step * -8)
    await pass(still.clock, 100)
  }
  await still.run(kv.put('other', 'v'))
  await pass(still.clock, 15_000, 100)
  await still.run(kv.admin.transferLeader(0, 'e'))

  await pass(still.clock, endMs - 1_000 - still.clock.now(), 100)
  expect(await still.run(kv.get('key'))).toBeDefined()
  await pass(still.clock, 2_000, 100)
  expect(await still.run(kv.get('key'))).toBeUndefined()
})
