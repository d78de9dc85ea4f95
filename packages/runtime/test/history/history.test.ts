// What proves a history conflict or a rollback, and what does not.
import type { DurableState } from '@quorate/core'
import { expect, test } from 'vitest'
import { CommitHistory, conflictingSpans } from '../../src/history/commit-history.ts'
import type { Span } from '../../src/history/commit-history.ts'
import { incremented, lacksReading, readingOf } from '../../src/history/disk-counter.ts'

const stored: DurableState = {
  hardState: undefined,
  snapshot: undefined,
  firstIndex: 1,
  lastIndex: 9,
  epochs: [
    { from: 0, epoch: 0 },
    { from: 1, epoch: 1 },
    { from: 6, epoch: 2 },
  ],
  tail: [],
  membershipEntries: [],
  faulty: [],
}

test.each<[string, Span, boolean]>([
  ['a longer span', [5, 20, 2, 7], false],
  ['an unknown proposer', [5, 9, 2, 0], false],
  ['a later epoch after it', [10, 10, 3, 8], false],
  ['another proposer after it', [10, 10, 2, 8], false],
  ['a later epoch at its last index', [9, 10, 3, 0], true],
  ['a later epoch before it', [2, 2, 3, 0], true],
  ['another proposer in the same epoch', [9, 12, 2, 8], true],
])('a span is compared with %s', (_, other, conflicts) => {
  const span: Span = [5, 9, 2, 7]
  expect(conflictingSpans([span], [other]) !== undefined).toBe(conflicts)
  expect(conflictingSpans([other], [span]) !== undefined).toBe(conflicts)
})

test('a recorded position counts only if an undamaged log has it', () => {
  expect(new CommitHistory(stored, 3, [8, 2]).end).toEqual([8, 2])
  expect(new CommitHistory(stored, 3, [8, 1]).end).toEqual([3, 1])
  expect(new CommitHistory(stored, 3, [10, 2]).end).toEqual([3, 1])
  expect(
    new CommitHistory({ ...stored, faulty: [{ first: 5, last: 6 }] }, 3, [8, 2]).spans,
  ).toEqual([])
})

test('a rolled-back counter lacks a reading even after it has overtaken it', () => {
  const copy = incremented(undefined, 'first')
  let original = incremented(copy, 'first')
  const reading = readingOf(original)
  expect(lacksReading(copy, reading)).toBe(true)
  expect(lacksReading(incremented(incremented(copy, 'second'), 'second'), reading)).toBe(true)
  expect(lacksReading(incremented(undefined, 'new disk'), reading)).toBe(false)
  for (let run = 0; run < 20; run++) {
    original = incremented(original, `run ${run}`)
    expect(lacksReading(original, reading)).toBe(false)
  }
})
