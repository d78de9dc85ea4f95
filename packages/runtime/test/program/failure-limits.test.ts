// Which failures a shard drops, when a crashing task restarts, and what the log says of causes and defaults.
import { expect, test } from 'vitest'
import { newFields } from '../../src/json/new-fields.ts'
import { programOf } from '../../src/program/program.ts'
import { doubtfulDefaults } from '../../src/program/store/migrations/early-defaults.ts'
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
  expect(surplusOf(all, 0, Infinity).map(({ id }) => id)).toEqual(['handled0', 'mail0', 'mail1'])
  expect(surplusOf(all, 0, 0)).toHaveLength(all.length - 3)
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

test('a migration that tests for a field which has its default is doubtful', () => {
  const initial = { status: 'open', tags: [''], owner: '' as string | undefined }
  const migration = (issue: typeof initial): void => {
    issue.owner ??= 'ada'
    if (!issue.status) issue.tags.push('old')
  }
  const program = { ...programOf({ initial, commands: {} }), migrations: { 2: migration } }
  const fields = newFields({}, initial)
  expect(doubtfulDefaults(program, 1, fields).toSorted()).toEqual(['owner', 'status'])
  expect(doubtfulDefaults({ ...program, migrationDefaults: 'before' }, 1, fields)).toEqual([])
})
