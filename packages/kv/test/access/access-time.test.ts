// The time of tokens and rights, for each state of the three clocks.
import { systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { AccessTime } from '../../src/access/access-time.ts'

function open(): { at: { now: number; wall: number; agreed: number }; time: AccessTime } {
  const at = { now: 0, wall: 1_000_000, agreed: 1_000_000 }
  const clock = { ...systemClock(), now: () => at.now, wallNow: () => at.wall }
  return { at, time: new AccessTime({ clock, timeMs: () => at.agreed }) }
}

test('no token is judged by the clock with which a host has started', () => {
  const { at, time } = open()
  at.agreed = 0
  expect([time.hasPassed(1), time.hasPassed(2_000_000)]).toEqual([undefined, undefined])
  at.agreed = 3_000_000
  expect([time.hasPassed(3_000_000), time.hasPassed(3_000_001)]).toEqual([true, false])
})

test('after a step only the tokens that end within it have to wait', () => {
  const { at, time } = open()
  time.confirm(0)
  Object.assign(at, { now: 10, wall: 1_005_000, agreed: 0 })
  const ends = [1_000_010, 1_000_011, 1_005_000, 1_005_001]
  expect(ends.map((ms) => time.hasPassed(ms))).toEqual([true, undefined, undefined, false])
})

test.each([
  ['both clocks run', { now: 100, wall: 1_000_100, agreed: 1_000_100 }, true],
  ['both run longer', { now: 101, wall: 1_000_101, agreed: 1_000_101 }, false],
  ['the clock is set back', { now: 101, wall: 1, agreed: 0 }, false],
  ['the clock is set forward', { now: 1, wall: 2_000_000, agreed: 1_000_001 }, true],
  ['it may have been suspended', { now: 1, wall: 2_000_000, agreed: 0 }, false],
  ['it was suspended', { now: 1, wall: 1_000_101, agreed: 1_000_101 }, false],
  ['it was suspended briefly', { now: 1, wall: 1_000_100, agreed: 0 }, true],
])('the age of rights where %s', (_, later, isValid) => {
  const { at, time } = open()
  expect(time.isConfirmedWithin(100)).toBe(false)
  time.confirm(0)
  Object.assign(at, later)
  expect(time.isConfirmedWithin(100)).toBe(isValid)
})
