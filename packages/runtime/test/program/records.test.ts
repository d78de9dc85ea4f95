// Records on a state machine without consensus: existence, timers, new fields, migrations, the quota and the stored form.
import { Readable } from 'node:stream'
import { QuorateError, createRandom, decodeUtf8 } from '@quorate/core'
import { assert, expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import type { Header } from '../../src/program/state/entries.ts'
import { failedTimers } from '../../src/program/store/timers/failed-timers.ts'
import { interruptionChange, wasInterruptedTwice } from '../../src/program/limits/interruptions.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { MIGRATED, NOT_MIGRATED } from '../../src/program/calls/messages.ts'
import type { CallRequest } from '../../src/program/calls/messages.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import { parsedValueOf as parsed } from '../../src/program/calls/session-client.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)

type State = { count: number } & Record<string, unknown>
interface Context {
  readonly key: string
  readonly shard: number
  readonly exists: boolean
  schedule(id: string, delayMs: number, name: string): void
  cancel(id: string): boolean
  task(name: string, args: unknown[]): string
  delete(): void
}

function where(this: Context): unknown[] {
  return [this.key, this.shard, this.exists]
}
const commands = {
  where,
  add: (state: State) => ++state.count,
  set: (state: State, name: string, value: unknown) => void (state[name] = value),
  fail(state: State) {
    throw new Error(`refused ${++state.count}`)
  },
  sign(this: Context, state: State) {
    state['by'] = this.key
  },
  plan(this: Context, _: State, name: string = 'add') {
    this.schedule('id', 10, name)
  },
  planRemoval(this: Context) {
    this.schedule('removal', 20, 'removeUnlessUsed')
  },
  cancel(this: Context) {
    return this.cancel('id')
  },
  remove(this: Context) {
    this.delete()
  },
  removeUnlessUsed(this: Context, state: State) {
    try {
      if (state.count === 0) this.delete()
    } catch {
      this.delete()
    }
  },
}
const queries = {
  get: (state: State) => state,
  place: where,
  hasKey(this: Context) {
    return 'key' in this
  },
}
const textOf = (machine: ProgramMachine): string =>
  [...(machine.snapshot() as Iterable<Uint8Array>)].map((chunk) => decodeUtf8(chunk)).join('')

function machineOf(changes: Partial<Program>): ProgramMachine {
  const program = programOf(
    { initial: changes.initial ?? { count: 0 }, commands, queries },
    'perKey',
  )
  const machine = new ProgramMachine(
    { ...program, hasContext: true, ...changes, initial: program.initial },
    { defer: (next) => void setImmediate(next) },
    { shard: 3, shardOf: (key) => (key === 'foreign' ? 4 : 3) },
  )
  return machine
}

class Shard {
  machine: ProgramMachine
  isFull = false
  #nowMs = 0
  #serial = 0

  constructor(changes: Partial<Program> = {}) {
    this.machine = machineOf(changes)
    this.apply(this.machine.declaration)
    this.batch((batch) => batch.run({ type: 'open', nonce: 7 }))
  }

  apply(header: Header, text?: string): void {
    void this.machine.apply([{ index: ++this.#serial, payload: encodeEntry(header, text) }])
  }

  batch<T>(fill: (batch: Batch) => T): T {
    const { machine } = this
    const checkGrowth = (): void => {
      if (this.isFull) throw new QuorateError('NO_SPACE', 'full')
    }
    const [before, batch] = [textOf(machine), new Batch({ machine, checkGrowth }, this.#nowMs)]
    const result = fill(batch)
    batch.undo()
    assert.strictEqual(textOf(machine), before)
    this.apply({ type: 'page', base: machine.ledger!.revision }, [...batch.lines()].join(''))
    return result
  }

  request(key: unknown, name: string, args: unknown[] = []): CallRequest {
    const seq = ++this.#serial
    return { type: 'call', session: '1-7', seq, floor: seq, key: key as string, name, args }
  }

  call(key: unknown, name: string, ...args: unknown[]): unknown {
    return parsed(this.batch((batch) => batch.run(this.request(key, name, args))))
  }

  query(key: unknown, name = 'get'): unknown {
    return parsed(this.machine.answer(this.request(key, name)))
  }

  migrate(key: string): string {
    return this.batch((batch) => batch.run({ type: 'migrate', key }))
  }

  /** The timer of an old record takes two batches. */
  advance(ms: number): void {
    this.#nowMs += ms
    for (const _ of [1, 2])
      this.batch((batch) => {
        for (const { id, key } of this.machine.timers.due(this.#nowMs, 100)) batch.fire(id, key)
      })
    assert.isAbove(this.machine.timers.nextAt, this.#nowMs)
  }

  async deploy(changes: Partial<Program>): Promise<void> {
    const machine = machineOf(changes)
    await machine.restore(Readable.from(this.machine.snapshot()))
    this.machine = machine
    const step = ['version', machine.program.version, machine.program.initial]
    this.apply({ type: 'page', base: machine.ledger!.revision }, `${JSON.stringify([step])}\n`)
  }
}

function tenfold(state: State): void {
  state.count *= 10
  if (state['bad'] === true) throw new Error('secret')
}

test.each(['a', '__proto__', '7', ''])(
  'the key "%s" exists from its first change until its deletion',
  (key) => {
    const [shard, changed] = [new Shard(), new Set<unknown>()]
    shard.machine.onRecord((each) => changed.add(each))
    for (const name of ['cancel', 'remove']) shard.call(key, name)
    expect(() => shard.call(key, 'fail')).toThrow('refused 1')
    expect([shard.call(key, 'where'), changed.size]).toEqual([[key, 3, false], 0])
    shard.call(key, 'add')
    expect([shard.query(key, 'place'), shard.query('other')]).toEqual([
      [key, 3, true],
      { count: 0 },
    ])
    for (const name of ['plan', 'remove']) shard.call(key, name)
    const { records, timers } = shard.machine
    expect([[...records.keys()], records.size, timers.nextAt, [...changed]]).toEqual([
      [],
      0,
      Infinity,
      [key],
    ])
  },
)

test.each([
  ['belongs to shard 4', 'foreign'],
  ['must have a string as its key', undefined],
  ['must have a string as its key', ['a']],
  ['at most 1024 bytes', '€'.repeat(342)],
])('commands and queries refuse a key with: %s', (message, key) => {
  const shard = new Shard()
  shard.call('a', 'add')
  expect(() => shard.call(key, 'add')).toThrow(message)
  expect(() => shard.query(key)).toThrow(message)
})

test('with initial, the key is checked and passed on to timers but not to queries, and nothing can be deleted', () => {
  const shard = new Shard({ form: 'initial' })
  expect(() => shard.call('foreign', 'add')).toThrow('belongs to shard 4')
  expect(() => shard.call('a', 'remove')).toThrow('needs perKey')
  shard.call('a', 'plan', 'sign')
  shard.advance(10)
  expect(shard.query(undefined)).toEqual({ count: 0, by: 'a' })
  expect(shard.query('a', 'hasKey')).toBe(false)
})

test('a task gets its arguments as they were when the command started it', () => {
  function checkOut(this: Context, cart: { items: string[] }): string {
    const id = this.task('ship', [undefined, cart.items])
    cart.items.length = 0
    return id
  }
  const shard = new Shard({ initial: { items: ['tea'] }, commands: { checkOut } })
  const { args } = shard.machine.tasks.copyOf(shard.call('a', 'checkOut') as string)
  expect(Array.from(args)).toEqual([undefined, ['tea']])
})

test('an interruption is stored for one function, and is not taken for a record', async () => {
  const [shard, changed] = [new Shard(), new Set<unknown>()]
  shard.machine.onRecord((key) => changed.add(key))
  for (const id of ['a', 'b', 'a']) {
    const change = interruptionChange(shard.machine.timersOf(), id)
    shard.apply(
      { type: 'page', base: shard.machine.ledger!.revision },
      `${JSON.stringify([change])}\n`,
    )
  }
  await shard.deploy({})
  const found = ['a', 'b'].map((key) => wasInterruptedTwice(shard.machine.timersOf(), key))
  expect([found, changed.size]).toEqual([[true, false], 0])
})

test('timers and their failures belong to their key, also after a snapshot', async () => {
  const shard = new Shard()
  for (const key of 'abc') shard.call(key, 'plan', key === 'c' ? 'fail' : 'sign')
  shard.call('b', 'cancel')
  await shard.deploy({})
  shard.advance(10)
  expect([shard.query('a'), shard.query('b')]).toEqual([{ count: 0, by: 'a' }, { count: 0 }])
  expect(failedTimers(shard.machine.timersOf('c'))).toMatchObject([['id', { name: 'fail' }]])
  const cancel = (key?: string) =>
    shard.batch((batch) => batch.run({ type: 'cancel', id: 'id', key }))
  expect([undefined, 'x', 'c', 'c'].map((key) => parsed(cancel(key)))).toEqual([
    false,
    false,
    true,
    false,
  ])
})

test('new fields reach existing records and survive old code, and removed fields stay away', async () => {
  const older = { initial: { note: '', stats: { sum: 0 } } }
  const newer = { initial: { note: '', stats: { sum: 0, max: 0 }, count: 5 } }
  const shard = new Shard(older)
  shard.call('a', 'set', 'note', undefined)
  await shard.deploy(newer)
  expect(shard.query('a')).toEqual({ stats: { sum: 0, max: 0 }, count: 5 })
  expect(shard.call('a', 'add')).toBe(6)
  shard.call('a', 'set', 'count', undefined)
  await shard.deploy(older)
  shard.call('a', 'set', 'stats', { sum: 1 })
  await shard.deploy(newer)
  shard.migrate('a')
  expect(shard.machine.records.get('a')?.state).toEqual({ stats: { sum: 1, max: 0 } })
})

test('a record migrates once through all versions, which can set timers or delete it', async () => {
  const shard = new Shard()
  for (const key of 'ab') shard.call(key, 'add')
  function last(this: Context, state: State): void {
    state.count += 5
    this.schedule('id', 10, 'add')
    if (this.key === 'b') this.delete()
  }
  await shard.deploy({
    version: 4,
    initial: { count: 0, bonus: 5 },
    migrations: { 2: tenfold, 3: null, 4: last },
  })
  expect([shard.query('a'), shard.query('b', 'place')]).toEqual([
    { count: 15, bonus: 5 },
    ['b', 3, false],
  ])
  expect(shard.machine.records.countBehind(4)).toBe(2)
  expect([shard.call('a', 'add'), shard.call('b', 'where')]).toEqual([16, ['b', 3, false]])
  shard.advance(10)
  expect([shard.call('a', 'add'), shard.machine.records.size]).toEqual([18, 1])
})

test('the timers of an old record fire in order', async () => {
  const shard = new Shard()
  for (const name of ['plan', 'planRemoval']) shard.call('a', name)
  await shard.deploy({ version: 2 })
  shard.advance(20)
  expect(shard.query('a')).toEqual({ count: 1 })
})

test('a record that cannot migrate keeps its timers, until it is repaired or deleted', async () => {
  const shard = new Shard()
  for (const key of 'abc') {
    shard.call(key, 'set', 'bad', key !== 'c')
    for (const name of ['add', 'plan']) shard.call(key, name)
  }
  await shard.deploy({ version: 2, migrations: { 2: tenfold } })
  shard.advance(10)
  expect([shard.query('c'), shard.machine.records.failed.size]).toMatchObject([{ count: 11 }, 2])
  for (const name of ['add', 'cancel', 'removeUnlessUsed'])
    expect(() => shard.call('a', name)).toThrow(
      /cannot be migrated to version 2.*stores get.*stores put/,
    )
  expect(() => shard.query('a')).toThrow("(see the hosts' logs)")
  shard.call('b', 'remove')
  expect(shard.machine.records.failed).toMatchObject({ size: 1, example: { key: 'a' } })
  await shard.deploy({ version: 2, migrations: { 2: null } })
  shard.migrate('a')
  shard.advance(0)
  expect([shard.query('a'), shard.machine.records.failed.size]).toMatchObject([{ count: 2 }, 0])
})

test('a full host creates no record, postpones a growing migration, and still deletes', async () => {
  const shard = new Shard()
  for (const key of 'ab') shard.call(key, 'plan')
  await shard.deploy({ version: 2, initial: { count: 0, text: 'x'.repeat(9_000) } })
  shard.isFull = true
  expect(() => shard.call('c', 'add')).toThrow('full')
  shard.call('b', 'removeUnlessUsed')
  shard.advance(10)
  const { records } = shard.machine
  expect([shard.migrate('a'), records.size, records.failed.size]).toEqual([NOT_MIGRATED, 1, 0])
  shard.isFull = false
  shard.advance(5_000)
  expect([shard.migrate('a'), shard.query('a')]).toMatchObject([MIGRATED, { count: 1 }])
})

test.each([
  ['perKey', 'initial'],
  ['initial', 'perKey'],
] as const)(
  'a replica with %s stops at entries and snapshots of a store with %s',
  async (form, otherForm) => {
    const [shard, other] = [new Shard({ form }), { form: otherForm }]
    await expect(shard.deploy(other)).rejects.toThrow('belongs to a store with')
    expect(() => shard.apply(machineOf(other).declaration)).toThrow('belongs to a store with')
  },
)

test(`random commands on records do the same in one batch as one by one (SOAK_SEED=${seed})`, async () => {
  const [random, names] = [createRandom(seed), Object.keys(commands)]
  const [together, alone] = [new Shard(), new Shard()]
  for (let version = 2; version < 40; version++) {
    const calls = Array.from({ length: 12 }, () => {
      const name = names[random.below(names.length)]!
      return ['ab1'[random.below(3)], name, name === 'set' ? ['note'] : ['add']] as [
        string,
        string,
        string[],
      ]
    })
    expect(
      together.batch((batch) => calls.map((call) => batch.run(together.request(...call)))),
    ).toEqual(calls.map((call) => alone.batch((batch) => batch.run(alone.request(...call)))))
    for (const shard of [together, alone]) {
      shard.advance(6)
      const { records, tree, timers } = shard.machine
      await shard.deploy({ version, initial: { count: 0, note: '' } })
      expect(shard.machine).toMatchObject({
        records: { size: records.size },
        tree: { footprint: tree.footprint },
        timers: { nextAt: timers.nextAt },
      })
    }
    expect(JSON.stringify(together.machine.state)).toBe(JSON.stringify(alone.machine.state))
  }
})

test('one entry raises the version, but never lowers it or ends a claim', async () => {
  const machine = machineOf({})
  const raise = (version: number): Header => ({ type: 'raise', version, initial: {} })
  const claim: Header = { type: 'claim', host: '{}', version: 3, base: 0 }
  const headers = [machine.declaration, raise(3), raise(2), claim, raise(4)]
  const results = await machine.apply(
    headers.map((header, at) => ({ index: at + 1, payload: encodeEntry(header) })),
  )
  expect(results.map(([isApplied]) => isApplied)).toEqual([1, 1, 0, 1, 0])
  expect(machine.ledger).toMatchObject({ version: 3, migrator: '{}' })
})
