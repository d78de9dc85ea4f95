// Runs commands that call other records in batches: in memory and on disk, at limits and at stops.
import { QuorateError, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { endSeries } from '../../src/json/built-ins.ts'
import { Batch } from '../../src/program/batches/batch.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import type { ProgramMachine } from '../../src/program/state/machine.ts'
import { invalidTimer } from '../../src/program/store/records/imported-timers.ts'
import type { StoredTimer } from '../../src/program/store/timers/stored-timers.ts'
import { TwinShards } from '../disk/twin-shards.ts'

type Note = { text: string }
type Self = Record<'schedule' | 'task' | 'now', (...args: unknown[]) => unknown> & {
  call(key: string): Record<'write' | 'length' | 'stamp', (...args: unknown[]) => unknown>
}

let lastSelf: Self | undefined
function quietly(call: () => unknown): unknown {
  try {
    return call()
  } catch {
    return 'caught'
  }
}
const commands = {
  write: (note: Note, length: number) => void (note.text = 'x'.repeat(length)),
  stamp(this: Self) {
    return this.now()
  },
  spread(this: Self, note: Note, keys: string[], name: 'write' | 'length' | 'stamp', arg: unknown) {
    // oxlint-disable-next-line typescript/no-this-alias -- a test uses it after the command
    lastSelf = this
    note.text += '+'
    return keys.map((key) => quietly(() => this.call(key)[name](arg)) ?? null)
  },
  plan(this: Self, _note: Note, ...args: unknown[]) {
    this.schedule('t', 0, 'spread', ...args)
    this.task('work', [], { id: 'w', retryDelaysMs: [5] })
  },
}
const program: Program = {
  ...programOf(
    { initial: { text: '' }, commands, queries: { length: (note: Note) => note.text.length } },
    'perKey',
  ),
  hasContext: true,
  tagOf: () => 'tag',
  allowCall: () => true,
}

async function open() {
  const twins = await TwinShards.of(program, 1)
  const opened = await twins.batch((batch) => batch.run({ type: 'open', nonce: 1 }))
  const session = (JSON.parse(opened) as { value: string }).value
  let seq = 0
  const request = (key: string, name: string, ...args: unknown[]) =>
    ({ type: 'call', session, seq: ++seq, floor: seq, key, name, args }) as const
  async function call(...given: Parameters<typeof request>): Promise<unknown> {
    const sent = request(...given)
    return JSON.parse(await twins.batch((batch) => batch.run(sent)))
  }
  const texts = (...keys: string[]): unknown[] =>
    twins.equal(({ records }) => keys.map((key) => records.get(key)?.state?.['text']))
  return { twins, request, call, texts }
}

/** Fills a batch, undoes it, and returns the result and the effects. */
function tried<T>(batch: Batch, fill: (batch: Batch) => T): [T, string] {
  try {
    return [fill(batch), [...batch.lines()].join('')]
  } finally {
    batch.undo()
  }
}

const dump = ({ tree }: ProgramMachine): string =>
  JSON.stringify(tree.root, (_, value: unknown) => value ?? null)

test('calls have the same effects in memory and on disk, and survive a crash', async () => {
  const { twins, call, texts } = await open()
  const keys = Array.from({ length: 60 }, (_, at) => `k${at}`)
  await call('a', 'spread', keys, 'write', 3)
  await twins.flush()
  await call('a', 'spread', keys.slice(30), 'write', 2)
  await twins.crash()
  expect(await call('a', 'spread', ['k0', 'k59', 'none'], 'length', 0)).toEqual({
    value: [3, 2, 0],
  })
  expect(texts('a', 'k0', 'k59', 'none')).toEqual(['+++', 'xxx', 'xx', undefined])
})

test('a called record is migrated first, and a failed migration fails a command that catches it', async () => {
  const { twins, call, texts } = await open()
  await call('old', 'write', 1)
  await call('bad', 'write', 2)
  function migrate(note: Note): void {
    if (note.text === 'xx') throw new Error('secret')
    note.text += 'yyy'
  }
  await twins.exchange({ ...program, version: 2, migrations: { 2: migrate } })
  await twins.append({ ...twins.memory.declaration, type: 'raise' })
  const failed = await call('a', 'spread', ['old', 'bad'], 'write', 0)
  expect(failed).toMatchObject({ error: { code: 'NOT_SUPPORTED' } })
  expect(JSON.stringify(failed)).not.toContain('secret')
  expect(texts('a', 'old', 'bad')).toEqual([undefined, 'x', 'xx'])
  expect(await call('a', 'spread', ['old'], 'length', 0)).toEqual({ value: [4] })
})

test('the records that a command loads from disk are limited by their size', async () => {
  const { twins, request, call } = await open()
  for (const key of ['b', 'c']) await call(key, 'write', 9_000_000)
  await twins.flush()
  const read = (machine: ProgramMachine, ...keys: string[]): string =>
    tried(new Batch({ machine }, 0), (batch) =>
      batch.run(request('a', 'spread', keys, 'length', 0)),
    )[0]
  expect(read(twins.disk, 'b', 'c', 'b')).toBe('{"value":[9000000,9000000,9000000]}')
  expect(read(twins.disk, 'b', 'c', 'd')).toContain('bytes of records from disk')
  expect(read(twins.memory, 'b', 'c', 'd')).toBe('{"value":[9000000,9000000,0]}')
})

test('a command cannot catch a full quota or an unknown time', async () => {
  const { twins, request } = await open()
  const machine = twins.memory
  const checkGrowth = (bytes: number): void => {
    if (bytes > 5_000) throw new QuorateError('NO_SPACE', 'full')
  }
  const [response, effects] = tried(new Batch({ machine, checkGrowth }, 0), (batch) =>
    batch.run(request('a', 'spread', ['b', 'c'], 'write', 3_000)),
  )
  expect(response).toContain('NO_SPACE')
  expect(effects).not.toContain('"set"')
  const stamp = (batch: Batch): string => batch.run(request('a', 'spread', ['b'], 'stamp', 0))
  expect(() => tried(new Batch({ machine }, undefined), stamp)).toThrow('agree on the time')
})

test('a batch is undone exactly wherever a call is stopped, and the stopped command cannot call again', async () => {
  const { twins, request, call } = await open()
  await call('a', 'spread', ['b'], 'write', 1)
  const machine = twins.memory
  const before = dump(machine)
  for (let round = 0; round < 100; round++) {
    const batch = new Batch({ machine }, 0)
    systemClock().runWithin!(1, () => {
      for (;;)
        batch.run(request(round % 2 === 0 ? 'a' : 'new', 'spread', ['b', 'c', 'b'], 'write', 2))
    })
    batch.undo()
    // A host ends the series of a stopped batch in the same way.
    endSeries(true)
    expect(() => lastSelf!.call('b').write(9)).toThrow('by its own command')
    expect(dump(machine)).toBe(before)
  }
})

test('the timers and tasks of a user are restricted unless marked, also after a migration', async () => {
  const { twins } = await open()
  const opened = await twins.batch((batch) => batch.run({ type: 'open', nonce: 2, user: 'ada' }))
  const session = (JSON.parse(opened) as { value: string }).value
  const plan = { type: 'call', session, floor: 1, user: 'ada', name: 'plan', args: [] } as const
  await twins.batch((batch) => batch.run({ ...plan, seq: 1, key: 'a' }))
  await twins.batch((batch) => batch.run({ ...plan, seq: 2, key: 'b', isUnrestricted: true }))
  expect(JSON.stringify(twins.memory.timersOf('a'))).not.toContain('isRestricted')
  const marked = { args: { isRestricted: false } }
  expect(twins.memory.timersOf('b')).toMatchObject({ t: marked, w: marked })

  function reschedule(this: Self): void {
    this.schedule('renamed', 1, 'stamp')
  }
  await twins.exchange({ ...program, version: 2, migrations: { 2: reschedule } })
  await twins.append({ ...twins.memory.declaration, type: 'raise' })
  for (const key of ['a', 'b']) await twins.batch((batch) => batch.run({ type: 'migrate', key }))
  const renamed = (key: string) => (twins.memory.timersOf(key)['renamed'] as StoredTimer).args
  expect([renamed('a'), renamed('b')]).toEqual([{ length: 0, isRestricted: true }, { length: 0 }])
})

test('an import accepts the delays of a task and the mark of a restricted caller', async () => {
  const { twins, call } = await open()
  await call('a', 'plan')
  const timers = twins.memory.timersOf('a')
  expect(timers).toMatchObject({
    t: { args: { isRestricted: true } },
    w: { task: { retryDelaysMs: [5] } },
  })
  expect(invalidTimer(timers)).toBeUndefined()
  expect(invalidTimer(JSON.parse(JSON.stringify(timers).replace('[5]', '[]')) as never)).toBe('w')
})
