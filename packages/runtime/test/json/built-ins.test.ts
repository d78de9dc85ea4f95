// No key from a caller makes a command, timer, query or migration change a built-in object.
import { expect, test } from 'vitest'
import { beginSeries, endSeries, guardingBuiltIns } from '../../src/json/built-ins.ts'
import { Batch } from '../../src/program/batches/batch.ts'
import type { ProgramContext } from '../../src/program/replica/context.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { migrationSteps } from '../../src/program/store/migrations/migration.ts'
import { programOf } from '../../src/program/program.ts'
import { Queries } from '../../src/program/replica/queries.ts'
import { SlowFunctions } from '../../src/program/limits/slow-functions.ts'
import type { Untyped } from './trees.ts'

const initial = { count: 0, list: [], text: '' }

function set(state: Untyped, path: string): void {
  const keys = path.split('.')
  const last = keys.pop()!
  keys.reduce((object, key) => object[key], { ...state, own: {} })[last] = { mark: 1 }
}
const commands = {
  add: (state: Untyped) => (state.last = { count: ++state.count }).count,
  set: (state: Untyped, path: string) => set((state.count++, state), path),
}

async function opened(storedPath: string = ''): Promise<ProgramMachine> {
  const program = programOf({ initial, commands, queries: { set } })
  const migrations = { 2: (state: unknown) => set(state, storedPath) }
  const machine = new ProgramMachine(
    { ...program, migrations, hasContext: true },
    { defer: (next) => void setImmediate(next) },
  )
  await machine.apply([
    { index: 1, payload: encodeEntry({ type: 'declare', version: 1, initial }) },
  ])
  machine.sessions.open(7)
  machine.tree.apply(['set', ['timers'], 'due', { at: 0, name: 'set', args: [storedPath] }])
  return machine
}

function unlimited(work: () => void): boolean {
  work()
  return true
}

function runBatch(machine: ProgramMachine, names: string[], path: string): string[] {
  const batch = new Batch({ machine }, 0)
  try {
    return names.map((name, at) =>
      batch.run({ type: 'call', session: '1-7', seq: at + 1, floor: 1, name, args: [path] }),
    )
  } finally {
    batch.undo()
  }
}

test.for<[string, () => unknown]>([
  ['own.__proto__.mark', () => 'mark' in {}],
  ['own.__proto__.return', () => 'return' in {}],
  ['own.__proto__.get', () => 'get' in {}],
  ['own.constructor.prototype.toLocaleString', () => typeof {}.toLocaleString],
  ['own.constructor.getPrototypeOf', () => Object.getPrototypeOf],
  ['list.constructor.isArray', () => Array.isArray],
  ['list.constructor.prototype.push', () => typeof [].push],
  ['list.map.mark', () => 'mark' in [].map],
  ['text.link.__proto__', () => 'mark' in Reflect.get(String.prototype, 'link')],
  ['count.constructor.mark', () => 'mark' in Number],
])('a function that writes to %s fails alone, and changes nothing', async ([path, observe]) => {
  const [machine, before] = [await opened(path), observe()]
  const refusal = expect.stringContaining('must not change the built-in')
  expect(machine.answer({ name: 'set', args: [path] })).toEqual(refusal)
  expect(() => [
    ...migrationSteps({ machine } as ProgramContext, machine.ledger!, unlimited),
  ]).toThrow('built-in')
  const timers = new Batch({ machine }, 0)
  timers.run({ type: 'call', session: '1-7', seq: 1, floor: 1, name: 'add', args: [] })
  timers.fire('due')
  timers.undo()
  expect(timers.outcomes[1]?.failure).toEqual(refusal)
  expect(runBatch(machine, ['set'], path)).toEqual([refusal])
  const names = ['add', 'set', 'add']
  expect(runBatch(machine, names, path)).toEqual(['{"value":1}', refusal, '{"value":2}'])
  expect([machine.state, observe()]).toEqual([initial, before])
})

test('in a page of queries, only the one that changes a built-in object fails', async () => {
  const host = { clock: { now: () => 0 } }
  const [machine, slow] = [await opened(), new SlowFunctions(host as never)]
  const queries = new Queries({
    machine,
    host,
    slow,
    replica: {},
    runOf: () => ({ name: 'set', call: '' }),
  } as never)
  const page = ['count.constructor.mark', 'list.map.mark', 'own.mark'].map((path) =>
    JSON.stringify({ name: 'set', args: [path] }),
  )
  expect(await queries.runPage(page, {})).toEqual([
    expect.stringContaining('built-in Number'),
    expect.stringContaining('built-in Array.prototype.map'),
    '{}',
  ])
  expect('mark' in Number).toBe(false)
})

test('a query that throws after changing a built-in object changes nothing', () => {
  const fail = (state: unknown, ...paths: string[]): void =>
    paths.forEach((path) => set(state, path))
  const machine = new ProgramMachine(programOf({ initial, commands, queries: { fail } }), {
    defer: (next) => void setImmediate(next),
  })
  expect(machine.answer({ name: 'fail', args: ['count.constructor.mark', 'no.such'] })).toContain(
    'built-in Number',
  )
  expect('mark' in Number).toBe(false)
})

test('a method does not get another function as its prototype', () => {
  const method: unknown = Reflect.get(String.prototype, 'link')
  expect(() => guardingBuiltIns(() => Object.setPrototypeOf(method, Number))).toThrow('built-in')
  expect(Object.getPrototypeOf(method)).toBe(Function.prototype)
})

test('a polyfill that the application installs between calls stays', async ({ onTestFinished }) => {
  const machine = await opened()
  runBatch(machine, ['add'], '')
  onTestFinished(() =>
    ['assigned', 'defined'].forEach((key) => Reflect.deleteProperty(Number, key)),
  )
  Object.assign(Number, { assigned: () => 1 })
  expect(runBatch(machine, ['add'], '')).toEqual(['{"value":1}'])
  Object.defineProperty(Number, 'defined', { value: () => 1, configurable: true })
  machine.answer({ name: 'set', args: ['count.constructor.mark'] })
  expect(['assigned', 'defined', 'mark'].map((key) => key in Number)).toEqual([true, true, false])
})

test('a property that the application adds to a method between batches stays', ({
  onTestFinished,
}) => {
  onTestFinished(() => void Reflect.deleteProperty(Array.of, 'own'))
  guardingBuiltIns(() => 1)
  Object.assign(Array.of, { own: true })
  beginSeries()
  guardingBuiltIns(() => 1, true)
  expect([endSeries(false), 'own' in Array.of]).toEqual([false, true])
})

const PATH = 'count.constructor.mark'

test.for<[string, unknown, (state: Untyped, argument: Untyped) => string]>([
  ['a nested key', [{ [PATH]: 1 }], (_state, [patch]) => Object.keys(patch)[0]!],
  ['upper case', PATH.toUpperCase(), (_state, path) => path.toLowerCase()],
  ['a URL escape', 'count.%63onstructor.mark', (_state, path) => decodeURIComponent(path)],
  ['a JSON escape', '"count.\\u0063onstructor.mark"', (_state, path) => JSON.parse(path)],
  ['a long argument', PATH.padStart(5_000), (_state, path) => path.trim()],
  ['pieces', PATH.split(''), (_state, letters) => letters.join('')],
  ['base64', btoa(PATH), (_state, path) => atob(path)],
  ['a stored value', 0, ({ stored }) => stored.path],
  ['a stored key', 0, ({ stored }) => Object.keys(stored)[1]!],
])('a path that arrives in %s changes no built-in object', ([, argument, pathOf]) => {
  const write = (state: unknown, given: unknown): void => set(state, pathOf(state, given))
  const stored = { path: PATH, [PATH]: 1 }
  const program = programOf({ initial: { count: 0, stored }, commands, queries: { write } })
  const machine = new ProgramMachine(program, { defer: (next) => void setImmediate(next) })
  expect(machine.answer({ name: 'write', args: [argument] })).toContain('must not change')
  expect('mark' in Number).toBe(false)
})

test('a polyfill that a function installs on first use stays', ({ onTestFinished }) => {
  onTestFinished(() => void Reflect.deleteProperty(Number, 'lazy'))
  const use = (): number => ((Number as Untyped).lazy ??= () => 7)()
  expect(guardingBuiltIns(use)).toBe(7)
  expect('lazy' in Number).toBe(true)
})

test('neither a copied built-in method nor a function that all objects inherit counts as a polyfill', () => {
  for (const [target, mark] of [
    [Number, Array.isArray],
    [Object.prototype, () => 1],
  ] as const)
    expect(() => guardingBuiltIns(() => Object.assign(target, { mark }))).toThrow('built-in')
  expect('mark' in Number).toBe(false)
})
