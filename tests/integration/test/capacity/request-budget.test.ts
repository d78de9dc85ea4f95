// The order and the expiry of turns in a host's request budget.
import { fairPool, requestBudget } from '@quorate/core/internal'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test } from 'vitest'

const BYTES = 1_000_000

/** A budget for one request. */
function setUp() {
  const clock = settlingClock()
  const budget = requestBudget(fairPool(1, clock), clock, BYTES)
  const started: string[] = []
  const receive = (user: string) => budget.receive(user, BYTES, () => started.push(user))
  return { clock, budget, started, receive }
}

test('the next request waits while one is received and while it runs', async () => {
  const { clock, budget, receive } = setUp()
  const [first, second] = [receive('ann'), receive('ann')]
  first.close()
  const running = budget.run(BYTES)
  await clock.advance(1_000)
  expect(second.state).toBe('waiting')
  running.close()
  await clock.advance(1)
  expect(second.state).toBe('active')
})

test('users are served in rotation, and a closed turn leaves the queue', async () => {
  const { clock, started, receive } = setUp()
  for (const user of ['ann', 'ann', 'ann', 'ann', 'bob']) receive(user)
  receive('eve').close()
  await clock.advance(1_000)
  expect(started).toEqual(['ann', 'bob', 'ann', 'ann'])
})

test.each([
  [2 * BYTES, 'waiting'],
  [100, 'active'],
])('behind a sender of %i bytes every 50 ms, the next turn is %s', async (bytes, state) => {
  const { clock, receive } = setUp()
  const [first, second] = [receive('ann'), receive('ann')]
  for (let count = 0; count < 4; count++) {
    first.progress(bytes)
    await clock.advance(50)
  }
  expect(second.state).toBe(state)
})

test('a request that never ends delays others for two seconds', async () => {
  const { clock, budget, started, receive } = setUp()
  budget.run(BYTES)
  receive('ann')
  await clock.advance(2_050)
  expect(started).toEqual(['ann'])
})

test('100 uploads at 800 kB/s all start within two seconds on the smallest host', async () => {
  const clock = settlingClock()
  const budget = requestBudget(fairPool(1, clock), clock, 8 * 2 ** 20)
  const turns = Array.from({ length: 100 }, () => budget.receive('ann', BYTES, () => {}))
  for (let tick = 0; tick < 80; tick++) {
    for (const turn of turns) if (turn.state === 'active') turn.progress(20_000)
    await clock.advance(25)
  }
  expect(turns.filter(({ state }) => state === 'waiting').length).toBe(0)
})
