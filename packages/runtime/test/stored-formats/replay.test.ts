// The replay of a log that holds commands: rollback, snapshots, and retries after lost responses.
import { QuorateError, createRandom, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { StateDefinition, StateFunctions } from '@quorate/runtime'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { watch } from '@quorate/test-support/runtime/world'
import { expect, test } from 'vitest'
import { SessionClient } from '../../src/program/calls/session-client.ts'
import { programOf } from '../../src/program/program.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'

const initial = { count: 0, list: [{ n: 2 }, { n: 1 }], map: { a: 1 } as Record<string, unknown> }
type State = typeof initial

const machineOf = (definition: StateDefinition<State>): ProgramMachine =>
  new ProgramMachine(programOf(definition), { defer: (next) => queueMicrotask(next) })

/** Logs each request of a client, in the format of release 0.2.0. */
function group(more: StateFunctions<State> = {}) {
  const commands = { add: (state: State, by = 1) => (state.count += by), ...more }
  const definition = { initial, commands, queries: { count: (state: State) => state.count } }
  const clock = settlingClock()
  const self = {
    clock,
    machine: machineOf(definition),
    log: [] as Uint8Array[],
    losesResponses: false,
    state: () => self.machine.read((state: State) => state),
    apply: (payload: Uint8Array): Uint8Array =>
      (self.machine.apply([{ index: 1, payload }]) as [Uint8Array])[0],
    /** Replaces the machine by one that is restored from its snapshot. */
    async restart(chunkBytes = 7): Promise<void> {
      const bytes = Buffer.concat(self.machine.snapshot() as Uint8Array[])
      async function* chunks(): AsyncGenerator<Uint8Array> {
        for (let at = 0; at < bytes.length; at += chunkBytes)
          yield bytes.subarray(at, at + chunkBytes)
      }
      self.machine = machineOf(definition)
      await self.machine.restore(chunks())
    },
  }
  const client = new SessionClient({
    clock,
    random: createRandom(1),
    query: async (text) => decodeUtf8(self.machine.query(encodeUtf8(text))),
    async send(text) {
      const request = JSON.parse(text) as { readonly type: string }
      const payload = encodeUtf8(
        request.type === 'open' ? JSON.stringify({ ...request, initial }) : text,
      )
      self.log.push(payload)
      const response = self.apply(payload)
      if (self.losesResponses) throw new QuorateError('OUTCOME_UNKNOWN', 'lost')
      return decodeUtf8(response)
    },
  })
  return Object.assign(self, { client })
}

test.each<[string, (state: State) => unknown]>([
  [
    'sold out',
    () => {
      throw new Error('sold out')
    },
  ],
  ['(Date)', (state) => void (state.map['at'] = { deep: new Date(0) })],
  ['(NaN)', (state) => void (state.count = Number.NaN)],
  ['circular', (state) => void (state.map['self'] = state)],
  ['index 1', (state) => void (state.list[5] = { n: 0 })],
  ['property -1', (state) => void (state.list[-1] = { n: 0 })],
  ['100 levels', () => JSON.parse('['.repeat(101) + ']'.repeat(101)) as unknown],
  ['the result (Set)', () => new Set()],
  ['at most 1048576', () => 'x'.repeat(1_048_576)],
  ['synchronous', (state) => Promise.resolve().then(() => state.count++)],
])('a command that fails with "%s" changes nothing', async (message, fail) => {
  const { client, state } = group({
    run(draft) {
      draft.count++
      delete draft.map['a']
      for (const item of draft.list) item.n++
      draft.list.length = 0
      draft.list.push({ n: 9 })
      return fail(draft)
    },
  })
  await expect(client.call('run', [])).rejects.toThrow(message)
  expect(state()).toEqual(initial)
})

test.each([false, true])(
  'shared objects and special keys behave alike, restored: %s',
  async (restores) => {
    const one = group({
      share(state) {
        const added = (state.map['__proto__'] ??= []) as unknown[]
        added.push(state.list.sort((a, b) => a.n - b.n)[0])
        state.map['a'] = undefined
      },
      change(state) {
        for (const item of state.list) item.n *= 10
        return [Object.keys(state.map), 'constructor' in state.map]
      },
    })
    await one.client.call('share', [])
    if (restores) await one.restart()
    expect(await one.client.call('change', [])).toEqual([['__proto__'], false])
    expect(JSON.stringify(one.state())).toBe(
      '{"count":0,"list":[{"n":10},{"n":20}],"map":{"__proto__":[{"n":1}]}}',
    )
  },
)

test('a large state is written in bounded lines and restored from any chunks', async () => {
  const rows = Array.from({ length: 3_000 }, (_, n) => ({ n, text: 'é\n😀'.repeat(30) }))
  const one = group({ fill: (state) => void (state.map = { rows, last: { rows } }) })
  await one.client.call('fill', [])
  const lines = one.machine.snapshot() as Uint8Array[]
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(200_000)
  await one.restart(1_001)
  expect(JSON.stringify(one.state().map)).toBe(JSON.stringify({ rows, last: { rows } }))
})

test('retries across a snapshot and late duplicates run a command once', async () => {
  const one = group()
  await one.client.call('add', [undefined])
  one.losesResponses = true
  const calls = Promise.all([one.client.call('add', [10]), one.client.call('add', [100])])
  await one.clock.advance(20)
  await one.restart()
  one.losesResponses = false
  await one.clock.advance(100)
  expect(await calls).toEqual([11, 111])
  await one.client.call('add', [])
  one.log.forEach(one.apply)
  expect(await one.client.query('count', [])).toBe(112)
})

test('an evicted session is reopened, but not for a call that may have run', async () => {
  const one = group()
  await one.client.call('add', [])
  one.losesResponses = true
  const uncertain = watch(one.client.call('add', []))
  for (let n = 0; n < 4_096; n++) one.apply(one.log[0] as Uint8Array)
  one.losesResponses = false
  const fresh = watch(one.client.call('add', []))
  await one.clock.advance(100)
  expect([uncertain.state, fresh.value, one.state().count]).toEqual(['OUTCOME_UNKNOWN', 3, 3])
})

test('a timeout is OUTCOME_UNKNOWN only if the command was sent', async () => {
  const one = group()
  for (const code of ['TIMEOUT', 'OUTCOME_UNKNOWN']) {
    one.losesResponses = true
    const call = watch(one.client.call('add', [], { timeoutMs: 50 }))
    await one.clock.advance(50)
    expect([call.state, one.clock.timers]).toEqual([code, 0])
    one.losesResponses = false
    await one.client.call('add', [])
  }
})

test('the initial state comes from the log, reads cannot write, and unknown entries stop the replica', async () => {
  const one = group()
  await one.client.call('add', [])
  const [open, add] = one.log as [Uint8Array, Uint8Array]
  one.machine = machineOf({ initial: { ...initial, count: 7 }, commands: {} })
  one.apply(open)
  expect(() => one.machine.read((state: State) => state.list.pop())).toThrow(
    'only a running command',
  )
  expect(one.state()).toEqual(initial)
  expect(() => one.apply(add)).toThrow('"add" is not defined on this host')
  expect(() => one.apply(encodeUtf8('{}'))).toThrow('another state machine')
})
