// The long operations that a host reports, their merger in the status, and the progress of a backup.
import { expect, test } from 'vitest'
import { ShardProgress } from '../src/backup/shard-progress.ts'
import { isClientOperation } from '../src/protocol/client-operation.ts'
import { Operations, operationsOf } from '../src/sets/operations.ts'

const work = { kind: 'import', subject: 'store "a"', step: 'checking' } as const

test("a client's operation has an estimate for each step, and ends without reports", () => {
  let nowMs = 0
  const operations = new Operations({ now: () => nowMs })
  const reported = (step: string, progress: number): unknown => {
    nowMs += 1_000
    operations.report({ ...work, step, progress })
    return operations.observe([])
  }
  for (const progress of [0.1, 0.2, 0.3]) reported('checking', progress)
  expect(reported('checking', 0.4)).toEqual([{ ...work, progress: 0.4, remainingMs: 6_000 }])
  expect(reported('writing', 0.5)).toEqual([{ ...work, step: 'writing', progress: 0.5 }])
  nowMs += 5_001
  expect(operations.observe([])).toEqual([])
})

test('a host keeps a limited number of operations of clients, and only their known fields', () => {
  const operations = new Operations({ now: () => 0 })
  const claimed = { ...work, host: 'b', remainingMs: 1 }
  for (let n = 0; n < 100; n++) operations.report({ ...claimed, subject: String(n) })
  const kept = operations.observe([])
  expect(kept).toHaveLength(32)
  expect(kept[0]).toEqual({ ...work, subject: '0' })
})

test('an operation of a client must have a known kind, short strings and a progress from 0 to 1', () => {
  const changes = [
    { kind: 'move' },
    { subject: 'x'.repeat(201) },
    { step: undefined },
    ...[-0.1, 1.1, Number.NaN, '0.5', null].map((progress) => ({ progress })),
  ]
  const invalid = [null, ...changes.map((change) => ({ ...work, ...change }))]
  expect(invalid.filter(isClientOperation)).toEqual([])
  expect([work, { ...work, progress: 1 }].every(isClientOperation)).toBe(true)
})

test('the status lists a shared operation once, and tolerates hosts that report no operations', () => {
  const reshard = { kind: 'reshard', subject: 'the keys', step: 'copying' } as const
  const onHost = (host: string, progress: number) => ({
    operations: [
      { ...reshard, progress },
      { kind: 'migration', subject: 'store "a"', step: 'migrating', host } as const,
    ],
  })
  expect(operationsOf([onHost('b', 0.6), undefined, {}, onHost('a', 0.5)])).toMatchObject({
    operations: [{ host: 'a' }, { host: 'b' }, { ...reshard, progress: 0.6 }],
  })
  expect(operationsOf([undefined, {}, { operations: [] }])).toStrictEqual({})
})

test('a backup advances within a shard once it knows the size of another, and never beyond it', () => {
  const read = new ShardProgress(4)
  const after = (bytes: number): number => (read.add(bytes), read.progress)
  expect(after(100)).toBe(0)
  read.endShard()
  expect([after(0), after(50), after(500)]).toEqual([0.25, 0.375, 0.5])
})
