// The idempotency keys of tasks when a snapshot is restored, and its timers and outcomes run again.
import { createHash } from 'node:crypto'
import { createRandom, systemClock } from '@quorate/core'
import { describe, expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { encodeEntry, lineOf } from '../../src/program/state/entries.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import { derivedIdentities } from '../../src/program/store/tasks/identities.ts'
import { sha256 } from '../../src/program/store/tasks/sha256.ts'

type Self = Record<'task' | 'schedule' | 'now' | 'delete', (...args: unknown[]) => unknown>
type State = { customers: string[] }

const commands = {
  set: (state: State, ...customers: string[]) => (state.customers = customers),
  plan(this: Self, _: State, command: string) {
    this.schedule('t', 0, command, 'bill', this.now())
  },
  tick(this: Self) {
    this.schedule('t', 0, 'tick')
  },
  bill(this: Self, state: State) {
    for (const customer of state.customers) this.task('work', [customer], { done: 'mail' })
    this.schedule('t', 0, 'plan', 'bill', this.now())
  },
  mail(this: Self) {
    this.task('work', ['mail'], { id: `${this.now() as number}` })
  },
  remove(this: Self) {
    this.delete()
  },
}

/** One shard. `seed` is also its first time, and with `perKey` its number. */
function shardOf(isPerKey: boolean, seed: number, changes: Partial<Program> = {}) {
  const base = programOf({ initial: { customers: ['ann'] }, commands })
  const form = isPerKey ? 'perKey' : 'initial'
  const program: Program = { ...base, hasContext: true, form, ...changes }
  const shard = isPerKey ? seed : 0
  const machine = new ProgramMachine(program, systemClock(), { shard, shardOf: () => shard })
  machine.random = createRandom(seed)
  void machine.apply([{ index: 1, payload: encodeEntry(machine.declaration) }])
  const context = { machine, store: 'shop', nowMs: seed, checkGrowth(): void {} }
  /** @param isOld - whether to store timers as release 0.3.0 does */
  const commit = (fill: (batch: Batch) => unknown, isOld = false): void => {
    const batch = new Batch(context, context.nowMs)
    fill(batch)
    batch.undo()
    const lines = [...batch.lines()].join('')
    const { revision } = machine.ledger!
    const text = isOld ? lines.replaceAll(/,"identity":"[^"]+"/g, '') : lines
    const payload = encodeEntry({ type: 'page', base: revision }, text)
    void machine.apply([{ index: revision + 1, payload }])
  }
  return {
    context,
    call(name: string, args: string[] = [], isOld = false): void {
      const session = machine.sessions.open(0)
      const call = { type: 'call', session, seq: 1, floor: 1, key: 'k', name, args } as const
      commit((batch) => batch.run(call), isOld)
    },
    /** Fires the due timers and completes the tasks in each round. Returns the idempotency keys. */
    run(rounds: number): string[] {
      return Array.from({ length: rounds }, () => {
        for (const { id, key } of machine.timers.due(context.nowMs, Infinity))
          commit((batch) => batch.fire(id, key))
        const keys = machine.tasks.due('work', context.nowMs, Infinity)
        for (const idempotencyKey of keys)
          commit((batch) => batch.run({ type: 'task', step: 'succeed', idempotencyKey, lease: '' }))
        return keys.toSorted()
      }).flat()
    },
    async restored(next?: Partial<Program>) {
      const copy = shardOf(isPerKey, seed + 1, next)
      await copy.context.machine.restore(
        streamOf([...(machine.snapshot() as Iterable<Uint8Array>)]),
      )
      return copy
    },
  }
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* chunks
}

function full(): never {
  throw new Error('full')
}

describe.each([true, false])('with perKey: %s', (isPerKey) => {
  test.each([0, 1, 2, 3])(
    'a restore after %i steps repeats the keys of a chain of timers, tasks and outcomes',
    async (steps) => {
      const shard = shardOf(isPerKey, 1)
      shard.call('plan', ['plan'])
      shard.run(steps)
      const copy = await shard.restored()
      const keys = shard.run(8)
      expect(new Set(keys).size).toBe(steps === 0 ? 7 : 8)
      expect(copy.run(8)).toEqual(keys)
    },
  )

  test('a restored timer that sees other customers repeats only the keys of equal tasks', async () => {
    const shard = shardOf(isPerKey, 1)
    shard.call('plan', ['bill'])
    const copy = await shard.restored()
    shard.call('set', ['ann', 'bob', 'bob'])
    copy.call('set', ['bob', 'bob', 'eve'])
    const [before, after] = [shard.run(1), copy.run(1)]
    expect([before.length, after.length, new Set([...before, ...after]).size]).toEqual([3, 3, 4])
  })

  test('an equal timer gets new keys when scheduled again, after a restore and in a new store', async () => {
    const shard = shardOf(isPerKey, 1)
    const keys = [shard, shard, await shard.restored(), shardOf(isPerKey, 3)].flatMap((each) => {
      each.context.nowMs = 10
      if (isPerKey) each.call('remove')
      each.call('plan', ['bill'])
      return each.run(2)
    })
    expect(new Set(keys).size).toBe(8)
  })

  test('a timer of release 0.3.0 repeats its keys, also if postponed, but not in another store', async () => {
    const shard = shardOf(isPerKey, 1)
    shard.call('plan', ['bill'], true)
    const [copy, other] = [await shard.restored(), await shard.restored()]
    other.context.store = 'other'
    copy.context.checkGrowth = full
    expect(copy.run(1)).toEqual([])
    Object.assign(copy.context, { nowMs: 9_000, checkGrowth() {} })
    const keys = shard.run(3)
    expect(copy.run(3)).toEqual(keys)
    expect(new Set([...keys, ...other.run(3)]).size).toBe(6)
  })

  test('a repeating timer of release 0.3.0 continues on a full host', () => {
    const { call, run, context } = shardOf(isPerKey, 1)
    call('tick', [], true)
    Object.assign(context, { nowMs: 2, checkGrowth: full })
    run(2)
    expect(context.machine.timers.nextAt).toBe(2)
  })
})

test('a restored timer that a migration schedules again repeats its keys', async () => {
  function reschedule(this: Self): void {
    this.schedule('t', 0, 'bill')
  }
  const shard = shardOf(true, 1)
  shard.call('plan', ['bill'])
  const copy = await shard.restored({ version: 2, migrations: { 2: reschedule } })
  const { machine } = copy.context
  const { revision, initial } = machine.ledger!
  const line = lineOf([JSON.stringify(['version', 2, initial])])
  const payload = encodeEntry({ type: 'page', base: revision }, line)
  await machine.apply([{ index: revision + 1, payload }])
  copy.call('set', ['ann'])
  expect(machine.timersOf('k')['t']).toHaveProperty('at', 2)
  expect(copy.run(1)).toEqual([shard.run(1)[0]])
})

test('derived identities stay the same across releases', () => {
  const { ofTimer, ofTask } = derivedIdentities('parent')
  const args = { 0: 'ā', length: 1 }
  expect([ofTimer('t'), ofTask!('work', args), ofTask!('work', args)]).toMatchInlineSnapshot(`
    [
      "dba72c36-c995-87bc-88d1-2eeb55902219",
      "3726f20c-246c-8392-8aef-6150acc1f2fb",
      "ec6dc32e-564f-8ec8-8583-c1884178e1fc",
    ]
  `)
})

test('sha256 equals the digest of Node at every length of up to three blocks', () => {
  for (let length = 0; length <= 192; length++) {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 37 + length)
    expect(sha256(bytes)).toBe(createHash('sha256').update(bytes).digest('hex'))
  }
})
