// What a program's state machine, sessions and proposer refuse.
import { Readable } from 'node:stream'
import { QuorateError, createRandom, decodeUtf8, encodeUtf8, systemClock } from '@quorate/core'
import { expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { APPLIED, STALE, decodeEntry, encodeEntry } from '../../src/program/state/entries.ts'
import { notRun } from '../../src/program/batches/executor.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { EXPIRED } from '../../src/program/calls/messages.ts'
import { askPeer } from '../../src/program/replica/peers.ts'
import { programOf } from '../../src/program/program.ts'
import { proposeLines } from '../../src/program/batches/proposer.ts'
import { requestBatcher } from '../../src/program/calls/request-batcher.ts'
import { Sessions } from '../../src/program/state/sessions.ts'
import { snapshotPolicyOf } from '../../src/stored-formats/end-of-replay.ts'

const clock = systemClock()
const commands = {
  text: (_: object, length: number) => 'x'.repeat(length),
  promise: async () => {},
  plan(this: { schedule(...args: unknown[]): void }, _: object, ...args: unknown[]) {
    this.schedule(...args)
  },
}

function declared() {
  const machine = new ProgramMachine(
    { ...programOf({ initial: {}, commands }), hasContext: true },
    clock,
  )
  let index = 0
  const apply = (header: object, text?: string): unknown =>
    (
      machine.apply([
        { index: ++index, payload: encodeEntry(header as never, text) },
      ]) as Uint8Array[]
    )[0]
  apply({ type: 'declare', version: 1, initial: {} })
  return { machine, apply }
}

test('a call fails for an inherited name, too many arguments, a bad result or a bad timer', () => {
  const { machine } = declared()
  const session = machine.sessions.open(0)
  const run = (name: string, args: ArrayLike<unknown> = []): string =>
    new Batch({ machine }, 0).run({ type: 'call', session, seq: 1, floor: 1, name, args })
  expect(run('toString')).toMatch('NOT_SUPPORTED')
  expect(run('text', { length: 131_073 })).toMatch('LIMIT_EXCEEDED')
  expect(run('text', [2 ** 20]).slice(0, 200)).toMatch('LIMIT_EXCEEDED')
  expect(run('promise')).toMatch('synchronous')
  for (const args of [
    [1, 0, 'text'],
    ['id', '0', 'text'],
    ['id', 0, 'toString'],
  ])
    expect(run('plan', args)).toMatch('INVALID_ARGUMENT')
})

test('a program needs a container and functions', () => {
  expect(() => programOf({ initial: 1, commands })).toThrow('initial must')
  expect(() => programOf({ initial: {}, commands: { one: 1 as never } })).toThrow('commands must')
})

test('a batch skips a timer that is not due, and a session id that names its user', () => {
  const { machine } = declared()
  machine.tree.apply(['set', ['timers'], 'id', { at: 2, name: 'text', args: [] }])
  machine.sessions.open('0@ada@example')
  const batch = new Batch({ machine }, 1)
  batch.fire('id')
  const call = { type: 'call', seq: 1, floor: 1, name: 'text', args: [] } as const
  expect(batch.run({ ...call, session: '1-0@ada', user: 'example' })).toBe(EXPIRED)
  expect(batch.outcomes).toEqual([])
})

test('a claim or declaration is ignored if it is outdated or adds nothing', () => {
  const { apply } = declared()
  const claim = { type: 'claim', host: 'a', version: 1, base: 1 }
  expect([apply({ ...claim, version: 2 }), apply(claim), apply(claim)]).toEqual([
    STALE,
    APPLIED,
    STALE,
  ])
  expect(apply({ type: 'declare', version: 2, initial: { more: 0 } })).toBe(STALE)
  expect(apply({ type: 'declare', version: 1, initial: {} })).toBe(STALE)
})

test('a step or snapshot of a newer release stops the replica', async () => {
  const { machine, apply } = declared()
  expect(() => apply({ type: 'page', base: 1 }, '[["new"]]\n')).toThrow('newer release')
  const chunks = Array.from(machine.snapshot() as Iterable<Uint8Array>, (chunk) =>
    encodeUtf8(decodeUtf8(chunk).replace(/("format"\D+)2/, '$19')),
  )
  await expect(machine.restore(Readable.from(chunks))).rejects.toThrow('newer release')
})

test('sessions refuse acknowledged calls, and are evicted by the size of their responses', () => {
  const sessions = new Sessions()
  const [first, second] = [sessions.open(0), sessions.open(0)]
  sessions.record(first, 1, 1, '{}')
  sessions.record(first, 2, 2, '{}')
  expect([sessions.accepts(first, 1), sessions.responseTo(first, 1)]).toEqual([false, undefined])
  const response = 'x'.repeat(1_024)
  for (let seq = 1; seq <= 65_536; seq++) sessions.record(second, seq, 1, response)
  expect([sessions.accepts(first, 2), sessions.accepts(second, 2)]).toEqual([false, true])
})

test('pages keep surrogate pairs whole, and end at the first stale one', async () => {
  const pages: string[] = []
  const propose = async (entry: Uint8Array) =>
    pages.push(decodeEntry(entry)[1]) < 2 ? APPLIED : STALE
  const host = { clock, limits: { commandBytesMax: 0 } }
  const context = { host, replica: { propose }, random: createRandom(1), isLeader: () => true }
  expect(await proposeLines(context as never, [`x${'𝄞'.repeat(99)}`], 1, {})).toBe(false)
  expect(pages).toEqual([`x${'𝄞'.repeat(7)}`, '𝄞'.repeat(8)])
})

test('a message holds a bounded number and size of requests, all with the same options', async () => {
  const counts: number[] = []
  const send = requestBatcher(async (requests) => (counts.push(requests.length), requests), 9_000)
  await Promise.all([
    ...Array.from({ length: 257 }, () => send('{}', {})),
    send('{}', { timeoutMs: 1 }),
    ...[2, 3_000].map((length) => send('x'.repeat(length), {})),
    send('{}', {}),
    send('{}', { signal: new AbortController().signal }),
  ])
  expect(counts).toEqual([256, 1, 1, 1, 1, 1, 1])
})

test("a request that has not run is retryable after another entry's or replica's failure", async () => {
  expect(notRun(new QuorateError('OUTCOME_UNKNOWN', ''))).toMatchObject({ retryable: true })
  const context = {
    host: { reachable: () => true },
    ask: () => Promise.reject(new QuorateError('CLOSED', '')),
  }
  await expect(askPeer(context as never, 'b', 'query', STALE, {})).rejects.toMatchObject({
    code: 'UNAVAILABLE',
  })
})

test('a replayed command reaches the other commands through this, also in a custom store', async () => {
  const initial = { count: 0 }
  const counting = {
    add: (state: typeof initial): number => ++state.count,
    twice(state: typeof initial): number {
      this.add(state)
      return this.add(state)
    },
  }
  const program = { ...programOf({ initial, commands: counting }), hasContext: true }
  const machine = new ProgramMachine(program, clock)
  const replay = async (index: number, request: object): Promise<unknown> => {
    const [response] = await machine.apply([
      { index, payload: encodeUtf8(JSON.stringify(request)) },
    ])
    return (JSON.parse(decodeUtf8(response as Uint8Array)) as { value?: unknown }).value
  }
  const session = await replay(1, { type: 'open', nonce: 1, initial })
  await replay(2, { type: 'call', session, seq: 1, floor: 1, name: 'twice', args: [] })
  expect(machine.state).toEqual({ count: 2 })
})

test('a group that has replayed commands keeps none of them in its log', () => {
  expect(snapshotPolicyOf({ replayedUntil: 1 } as never, { keepEntries: 5 }).keepEntries).toBe(0)
})
