// Real stops by the system clock, which can land anywhere in a command or in the code that records its changes.
import { createRandom, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { encodeEntry } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { programOf } from '../../src/program/program.ts'
import { timeLimitsOf } from '../../src/program/limits/time-limits.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const clock = systemClock()

test(`a batch is undone exactly wherever it is stopped (SOAK_SEED=${seed})`, async () => {
  const random = createRandom(seed)
  const initial = { rows: { k1: {}, k0: {} } as Record<string, object>, list: [{ n: 1 }, { n: 2 }] }
  function churn(this: { schedule(...args: unknown[]): void }, state: typeof initial): void {
    this.schedule('again', 0, 'churn')
    delete state.rows[`k${random.below(4)}`]
    state.rows[`k${random.below(4)}`] = { tags: [{}] }
    state.list.unshift({ n: state.list[1]!.n++ })
    state.list.length = 2
    if (random.below(3) === 0) throw new Error('refused')
  }
  const program = { ...programOf({ initial, commands: { churn } }), hasContext: true }
  const machine = new ProgramMachine(program, clock)
  await machine.apply([
    { index: 1, payload: encodeEntry({ type: 'declare', version: 1, initial }) },
  ])
  const session = machine.sessions.open(0)
  const dump = (): string => JSON.stringify(machine.tree.root, (_, value: unknown) => value ?? null)
  const before = dump()
  for (let round = 0; round < 200; round++) {
    const batch = new Batch({ machine }, 0)
    const hasFinished = clock.runWithin!(1, () => {
      for (let seq = 1; ; seq++) {
        batch.run({ type: 'call', session, seq, floor: 1, name: 'churn', args: [] })
        batch.fire('again')
      }
    })
    batch.undo()
    expect([hasFinished, dump()]).toEqual([false, before])
  }
})

test('an error passes through a limit, even if it looks like a stop', () => {
  const fail = (): never => {
    throw Object.assign(new Error('own'), { code: 'ERR_SCRIPT_EXECUTION_TIMEOUT' })
  }
  expect(() => clock.runWithin!(600_000, fail)).toThrow('own')
})

test('a time limit is an integer from 250, or Infinity', () => {
  for (const functionTimeoutMs of [0, 249, NaN, 2 ** 31])
    expect(() => timeLimitsOf({ functionTimeoutMs })).toThrow('functionTimeoutMs')
  expect(timeLimitsOf({ migrationTimeoutMs: Infinity }).migrationTimeoutMs).toBe(Infinity)
})
