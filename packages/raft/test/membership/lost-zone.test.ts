// With `commitZones`, a leader that cannot reach a required zone starts nothing that would block the removal of that
// zone.
import { expect, test } from 'vitest'
import { abc, leader } from '../support/driven.ts'

const options = { zones: { a: 'x', b: 'x', c: 'y', l: 'y' }, commitZones: 2 }

test('replacing a voter fails with OUTCOME_UNKNOWN if a required zone is lost while the new voter catches up', () => {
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

test('a leader transfers leadership to a higher-priority voter only once a required zone is reachable again', () => {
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
