// Which failures a shard drops, when a crashing task restarts, and what the log says of causes.
import { expect, test } from 'vitest'
import { TaskIndex } from '../../src/program/store/tasks/task-index.ts'
import { causeText } from '../../src/program/store/timers/failed-timers.ts'
import { surplusOf } from '../../src/program/store/timers/failure-expiry.ts'

const WORK = { type: 'task', json: '' } as const
const failures = (name: string, count: number) =>
  Array.from({ length: count }, (_, at) => ({
    id: `${name}${at}`,
    bytes: 1,
    failed: { at, name, error: '', work: name === 'handled' ? undefined : WORK },
  }))

test('handled failures are dropped first, and then the oldest of the function that has most', () => {
  const all = [...failures('nightly', 2), ...failures('mail', 9_999), ...failures('handled', 2)]
  expect(surplusOf(all, Infinity).map(({ id }) => id)).toEqual(['handled0', 'mail0', 'mail1'])
  expect(surplusOf(all, 0)).toHaveLength(all.length - 3)
})

test('a task with unlimited attempts backs off after ten interruptions', () => {
  const delays = [9, 10, 99].map((expiries) => {
    const index = new TaskIndex()
    const task = {
      idempotencyKey: '',
      attempts: 1e9,
      timeoutMs: 1,
      at: 0,
      started: 1,
      lease: '1',
      expiries,
    }
    index.add({ name: 'crash', args: [], task }, '', undefined)
    return index.nextAt('crash', 'suspect')
  })
  expect(delays).toEqual([0, 2_000, 300_000])
})

test('a circular chain of causes ends', () => {
  const error = new Error('a')
  error.cause = new AggregateError([error], 'b')
  expect(causeText(error)).toBe('AggregateError: b; Error: a; AggregateError: b')
})
