// The steps of a task when requests race, repeat or share a batch.
import { systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { programOf } from '../../src/program/program.ts'
import { invalidTimer } from '../../src/program/store/records/imported-timers.ts'

type Self = Record<'task' | 'delete', (...args: unknown[]) => unknown>

const commands = {
  begin(this: Self) {
    this.task('work', [], { id: 't', done: 'done' })
  },
  remove(this: Self) {
    this.delete()
  },
  done: (results: unknown[], result: unknown) => results.push(result),
}

/** A shard with one waiting task, and space for 5,000 more bytes per batch. */
function withTask() {
  const program = {
    ...programOf({ initial: [], commands }),
    hasContext: true,
    form: 'perKey' as const,
  }
  const machine = new ProgramMachine(program, systemClock())
  let [index, seq] = [1, 0]
  void machine.apply([{ index, payload: encodeEntry(machine.declaration) }])
  const session = machine.sessions.open(0)
  const checkGrowth = (bytes: number): void => {
    if (bytes > 5_000) throw new Error('full')
  }
  const run = (...requests: object[]): unknown[] => {
    const batch = new Batch({ machine, checkGrowth }, 0)
    const responses = requests.map((request) => batch.run(request as never))
    batch.fire('t', 'k')
    batch.undo()
    const payload = encodeEntry({ type: 'page', base: index }, [...batch.lines()].join(''))
    void machine.apply([{ index: ++index, payload }])
    return responses.map((response) => (JSON.parse(response) as { value: unknown }).value)
  }
  const call = (name: string) => ({
    type: 'call',
    session,
    seq: ++seq,
    floor: 1,
    key: 'k',
    name,
    args: [],
  })
  run(call('begin'))
  const [idempotencyKey] = machine.tasks.due('work', 0, 1)
  const step = (name: string, lease: string, result: string = lease) => ({
    type: 'task',
    idempotencyKey,
    step: name,
    lease,
    at: 0,
    started: 0,
    result,
  })
  return { machine, run, call, step, results: () => machine.records.get('k')?.state }
}

test('one of two hosts gets the lease, and only the first result counts', () => {
  const { run, step, results } = withTask()
  expect(run(step('start', 'a'), step('start', 'b'), step('start', 'a'))).toEqual([
    true,
    false,
    true,
  ])
  expect(run(step('renew', 'b'), step('release', 'b'), step('fail', 'b'))).not.toContain(true)
  expect(run(step('succeed', 'a'), step('succeed', 'b'))).toEqual([true, false])
  expect([run(step('succeed', 'a')), results()]).toEqual([[false], ['a']])
})

test('the result of a task that the same batch has replaced is ignored', () => {
  const { machine, run, call, step, results } = withTask()
  run(call('begin'), step('succeed', 'a'))
  expect([machine.tasks.size, results()]).toEqual([1, []])
})

test('a result is applied although its key is deleted before the command runs', () => {
  const { run, call, step, results } = withTask()
  run(step('succeed', 'a'), call('remove'))
  expect(results()).toEqual(['a'])
})

test('a failure is retried once and only by its time', () => {
  const { machine, run, step } = withTask()
  run(step('start', 'a'), { ...step('fail', 'a'), error: {}, isFinal: true })
  const retry = { type: 'resolve', action: 'retry', id: 't', key: 'k', at: 0 }
  expect(run({ ...retry, at: -1 }, retry, retry)).toEqual([false, true, false])
  expect(machine.tasks.size).toBe(1)
  expect(Object.keys(machine.timersOf('k'))).toEqual(['t'])
  expect(machine.timers.failures.isEmpty).toBe(true)
})

test('an import validates kept work, and only one copy of a failed task is retried at a time', () => {
  const { machine, run, step } = withTask()
  run(step('start', 'a'), { ...step('fail', 'a'), error: {}, cause: 'why', isFinal: true })
  const timers = machine.timersOf('k')
  expect(invalidTimer(timers)).toBeUndefined()
  expect(
    invalidTimer(JSON.parse(JSON.stringify(timers).replace('attempts', 'x')) as never),
  ).toBeDefined()
  run({ type: 'write', documents: [{ key: 'copy', state: [], timers }] })
  const retry = (key: string) => ({ type: 'resolve', action: 'retry', id: 't', key, at: 0 })
  expect([run(retry('copy'), retry('k')), run(retry('k'))]).toEqual([[true, false], [false]])
})

test('a result beyond the quota waits with an overdraft, which an import accepts', () => {
  const { machine, run, step } = withTask()
  expect(run(step('succeed', 'a', 'x'.repeat(9_000)))).toEqual([true])
  expect(machine.timersOf('k')['t']).toMatchObject({ overdraft: { task: 'work' } })
  expect(invalidTimer(machine.timersOf('k'))).toBeUndefined()
})

test('a task is stored as a timer that is never due', () => {
  expect(withTask().machine.timersOf('k')['t']).toHaveProperty('at', Number.MAX_SAFE_INTEGER)
})
