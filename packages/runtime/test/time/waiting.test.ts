// Waiting for an answer leaves nothing behind, however it ends.
import { QuorateError } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, it } from 'vitest'
import { answered } from '../../src/time/waiting.ts'
import type { Waiter } from '../../src/time/waiting.ts'

const failure = new QuorateError('TIMEOUT', 'late')
const aborted = new QuorateError('ABORTED', 'aborted')

it.each([
  ['an answer', (waiter: Waiter<number>) => waiter.resolve(1)],
  ['a refusal', (waiter: Waiter<number>) => waiter.reject(failure)],
  ['an abort', (_: Waiter<number>, giveUp: () => void) => giveUp()],
])('leaves no timer and no waiter after %s', async (_, end) => {
  const clock = settlingClock()
  const giveUp = new AbortController()
  const settled: unknown[] = []
  let waiter: Waiter<number> | undefined
  const answer = answered<number>(
    clock,
    { timeoutMs: 5_000, signal: giveUp.signal },
    { late: () => failure, aborted: () => aborted, settled: (error) => settled.push(error) },
    (made) => (waiter = made),
  ).catch((error: unknown) => error)
  expect(clock.timers).toBe(1)
  end(waiter as Waiter<number>, () => giveUp.abort())
  await answer
  expect(clock.timers).toBe(0)
  expect(settled).toHaveLength(1)
})
