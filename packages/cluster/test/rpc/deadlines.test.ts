// The deadline queue, which serves many timeouts with one timer.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, it } from 'vitest'
import { deadlines } from '../../src/rpc/deadlines.ts'
import type { Expiring } from '../../src/rpc/deadlines.ts'

function setUp() {
  const clock = new ManualClock()
  // The time jumps first, so that one late timer finds several expired entries.
  const advanceTo = (time: number): void => {
    clock.time = time
    clock.advance(0)
  }
  const queue = deadlines(clock)
  const expired: string[] = []
  const add = (name: string, deadline: number, then?: () => void): Expiring => {
    const expire = (): void => {
      expired.push(name)
      then?.()
    }
    const entry = { deadline, expire }
    queue.add(entry)
    return entry
  }
  return { queue, add, expired, advanceTo, clock }
}

it('expires each entry once at its deadline, in insertion order, and leaves no timer', () => {
  const { queue, add, expired, advanceTo, clock } = setUp()
  const [first, , middle, , , last] = [30, 20, 5, 10, 40, 1].map((ms) => add(`${ms}`, ms))
  for (const entry of [first, middle, middle, last]) queue.remove(entry as Expiring)
  queue.add(add('again', 50))
  expect(queue.size).toBe(4)
  advanceTo(25)
  expect(expired).toEqual(['20', '10'])
  advanceTo(40)
  expect(expired).toEqual(['20', '10', '40'])
  queue.expireAll()
  expect([expired.slice(3), queue.size, clock.pending]).toEqual([['again'], 0, 0])
})

it('an expiry callback can remove, extend and add entries', () => {
  const { queue, add, expired, advanceTo } = setUp()
  add('first', 10, () => {
    queue.remove(removed)
    Object.assign(extended, { deadline: 20 })
    add('new', 10)
  })
  const [removed, extended] = [add('removed', 10), add('extended', 10)]
  advanceTo(10)
  expect(expired).toEqual(['first', 'new'])
  advanceTo(20)
  expect(expired).toEqual(['first', 'new', 'extended'])
})
