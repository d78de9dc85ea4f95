// Reads that wait for nothing: when a sole voter may reuse its last read barrier, and when a loop of reads must yield.
import { membershipOf } from '@quorate/core'
import type { Membership } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { watch, world } from '@quorate/test-support/runtime/world'
import { expect, it } from 'vitest'
import { ReadBudget } from '../../src/time/read-budget.ts'

const ALONE = membershipOf({ voters: ['a'] })

/** A replica whose core confirms each read at once, at `index`. */
async function confirming(membership: Membership = ALONE, index = 0) {
  const member = await world().member('a')
  member.become({ membership })
  member.core.on('read', ({ id }) => ({ reads: [{ id, index }] }))
  const read = async (...call: Parameters<typeof member.replica.readBarrier>) => {
    const result = watch(member.replica.readBarrier(...call))
    await member.clock.settle()
    return result.state
  }
  return { ...member, read, barriers: () => member.inputs('read').length }
}

it('a sole voter reuses a barrier until the next step of its core', async () => {
  const { read, barriers, emit } = await confirming()
  for (const mode of ['quorum', 'quorum', 'lease'] as const) expect(await read(mode)).toBe('done')
  expect(barriers()).toBe(1)
  emit({})
  await read('quorum')
  expect(barriers()).toBe(2)
})

it.each([
  ['a second voter', { voters: ['a', 'b'] }],
  ['outgoing voters', { outgoing: ['a', 'b'] }],
  ['another sole voter', { voters: ['b'] }],
])('a barrier is not reused in a group with %s', async (_, members) => {
  const { read, barriers } = await confirming({ ...ALONE, ...members })
  await read('lease')
  await read('quorum')
  expect(barriers()).toBe(2)
})

it('a barrier is not reused if it allowed staleness, or a proposal is waiting', async () => {
  const { read, barriers, replica } = await confirming()
  await read({ maxStalenessMs: 1_000 })
  await read('quorum')
  watch(replica.propose(Uint8Array.of(1)))
  await read('quorum')
  expect(barriers()).toBe(3)
})

it('a barrier is not reused before its index is applied', async () => {
  const { read } = await confirming(ALONE, 1)
  expect([await read('quorum'), await read('quorum')]).toEqual(['pending', 'pending'])
})

it('an aborted signal rejects a read that could reuse a barrier', async () => {
  const { read } = await confirming()
  await read('quorum')
  expect(await read('quorum', { signal: AbortSignal.abort() })).toBe('ABORTED')
})

it('a read that waits for the next turn is rejected if the replica closes meanwhile', async () => {
  const { read, replica, clock } = await confirming()
  await read('quorum')
  const reads = Array.from({ length: 1_100 }, () => watch(replica.readBarrier('quorum')))
  watch(replica.release())
  await clock.settle()
  expect([reads[0]?.state, reads.at(-1)?.state]).toEqual(['done', 'CLOSED'])
})

it('slow reads spend the budget of a turn by time, and the next turn renews it', async () => {
  const clock = settlingClock()
  let nowMs = 0
  const budget = new ReadBudget({ ...clock, now: () => nowMs })
  while (budget.take()) nowMs += 0.25
  expect(nowMs).toBeLessThan(2)
  await clock.settle()
  expect(budget.take()).toBe(true)
})
