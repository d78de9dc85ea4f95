// The order in which one replica grants reservations of the same key.
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { LockQueue } from '../../src/replica/lock-queue.ts'

test('a reservation that has waited for another shard goes first, but displaces no holder', () => {
  const clock = new ManualClock()
  const queue = new LockQueue(clock, () => false)
  const footprint = { keys: new Map([['k', true]]), ranges: [] }
  const granted: string[] = []
  for (const [id, waitedMs] of Object.entries({ holder: 0, young: 0, old: 50 })) {
    queue.wait('reservation', footprint, () => void granted.push(id), id, waitedMs)
    clock.advance(1)
  }
  expect(granted).toEqual(['holder'])
  queue.release('holder')
  clock.advance(1)
  expect(granted).toEqual(['holder', 'old'])
})
