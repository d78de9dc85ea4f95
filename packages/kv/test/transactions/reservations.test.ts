// The renewal of a transaction's reservations.
import { QuorateError } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'
import { Reservations } from '../../src/transactions/reservations.ts'

test('renewals end when the store closes, even if the attempt never does', async () => {
  const clock = settlingClock()
  const router = {
    clock,
    routes: { all: [{ shard: 0 }], serving: [{ shard: 0 }] },
    query: () => Promise.resolve({ isGranted: true }),
  }
  const wanted = { keys: new Map(), ranges: [[{ start: '' }, true]] }
  await new Reservations(router as never, 'id').acquire(wanted as never, 1_000, () =>
    Promise.resolve({}),
  )
  await clock.advance(1_000)
  expect(clock.timers).toBe(1)
  router.query = () => Promise.reject(new QuorateError('CLOSED', 'the store is closed'))
  await clock.advance(1_000)
  expect(clock.timers).toBe(0)
})
