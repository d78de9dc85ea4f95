// With `commitZones`, a leader that misses a needed zone begins nothing by itself that would prevent the removal of
// that zone.
import { expect, test } from 'vitest'
import { abc, leader } from '../support/driven.ts'

const options = { zones: { a: 'x', b: 'x', c: 'y', l: 'y' }, commitZones: 2 }

test('a replacement ends if a needed zone is lost while the new voter catches up', () => {
  const a = leader({ options })
  const replacement = a.change({ voters: ['a', 'b', 'l'] })
  a.settle()
  a.answering = ['b']
  a.runTo(3_000)
  a.answering = ['b', 'l']
  a.runTo(3_500)
  const promotion = a.change({ voters: [...abc.voters, 'l'] })
  a.settle()
  expect([replacement.outcome, promotion.outcome]).toEqual(['OUTCOME_UNKNOWN', 'done'])
})

test('a leader transfers to a preferred voter only once a needed zone is back', () => {
  const a = leader({ options })
  a.answering = ['b']
  a.runTo(3_000)
  a.reports = { b: { priority: 2 } }
  a.runTo(3_500)
  expect(a.take('timeoutNow')).toEqual([])
  a.answering = ['b', 'c']
  a.runTo(4_000)
  expect(a.take('timeoutNow', 'b')).toHaveLength(1)
})
