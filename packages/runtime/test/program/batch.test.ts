// Batches on a program's state machine without consensus: revisions, pages, sessions, timers and messages.
import { Readable } from 'node:stream'
import { QuorateError, createRandom, defaultLimits, silentLogger, systemClock } from '@quorate/core'
import type { WatchedWork } from '@quorate/core'
import { expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { APPLIED, STALE, encodeEntry } from '../../src/program/state/entries.ts'
import type { Header } from '../../src/program/state/entries.ts'
import { Executor } from '../../src/program/batches/executor.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { NOT_REPLAYED } from '../../src/stored-formats/replay.ts'
import { EXPIRED, MIGRATED, NOT_MIGRATED } from '../../src/program/calls/messages.ts'
import type { Request } from '../../src/program/calls/messages.ts'
import { programOf } from '../../src/program/program.ts'
import { responsesOf, linesOf, requestBatcher } from '../../src/program/calls/request-batcher.ts'
import { SlowFunctions } from '../../src/program/limits/slow-functions.ts'
import { TimerQueue } from '../../src/program/store/timers/timers.ts'
import type { StoredTimer } from '../../src/program/store/timers/stored-timers.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const initial = { count: 0 }
const commands = {
  add: (state: typeof initial) => ++state.count,
  take: (state: typeof initial, list: number[]) => (state.count += list.pop() ?? 0),
  long: () => '€'.repeat(200_000),
  grow: (state: object) => void Object.assign(state, { text: 'x'.repeat(10_000) }),
  stamp(this: { now(): number }, state: typeof initial) {
    state.count++
    try {
      return this.now()
    } catch {
      return 0
    }
  },
}
const newMachine = (): ProgramMachine =>
  new ProgramMachine(
    { ...programOf({ initial, commands }), hasContext: true },
    { defer: (next) => void setImmediate(next) },
  )
const call = (seq: number, user = 'ada', name = 'add'): Request => ({
  type: 'call',
  session: '1-7',
  seq,
  floor: 1,
  name,
  args: [],
  user,
})

let index = 0
const apply = async (machine: ProgramMachine, header: Header, text?: string) =>
  (await machine.apply([{ index: ++index, payload: encodeEntry(header, text) }]))[0]

function run(machine: ProgramMachine, ...requests: Request[]) {
  const batch = new Batch({ machine }, undefined)
  const responses = requests.map((request) => batch.run(request))
  batch.undo()
  const header = { type: 'page', base: machine.ledger?.revision ?? 0 } as const
  const text = [...batch.lines()].join('')
  return { responses, header, text, commit: () => apply(machine, header, text) }
}

async function opened(): Promise<ProgramMachine> {
  const machine = newMachine()
  await apply(machine, { type: 'declare', version: 1, initial })
  await run(machine, { type: 'open', nonce: 7, user: 'ada' }).commit()
  return machine
}

function executorOf(context: { host: { clock: object }; [part: string]: unknown }): Executor {
  Object.assign(context.host.clock, { defer: setImmediate })
  const slow = new SlowFunctions(context.host as never)
  return new Executor({ ...context, slow, runOf: () => ({}), isLeader: () => true } as never, {
    isClaimed: false,
  })
}

test('of two batches that have read one revision, only the first is applied', async () => {
  const machine = await opened()
  const [first, second] = [run(machine, call(1), call(2)), run(machine, call(3))]
  expect(machine.state['count']).toBe(0)
  expect([await first.commit(), await second.commit(), await first.commit()]).toEqual([
    APPLIED,
    STALE,
    STALE,
  ])
  expect(machine.state['count']).toBe(2)
})

test('a retry gets the first response, in the same batch or a later one, and another user gets none', async () => {
  const machine = await opened()
  const batch = run(machine, call(1), call(1))
  await batch.commit()
  expect(batch.responses).toEqual(['{"value":1}', '{"value":1}'])
  expect(run(machine, call(1), call(1, 'bob'))).toMatchObject({
    responses: ['{"value":1}', EXPIRED],
    text: '',
  })
})

test('staged pages survive a snapshot and duplicates, and belong to one upload', async () => {
  const [leader, follower] = [await opened(), newMachine()]
  const { header, text } = run(leader, call(1))
  for (const _ of [1, 2])
    await apply(leader, { ...header, upload: 'u', more: true }, text.slice(0, 9))
  await follower.restore(
    (async function* () {
      yield* leader.snapshot()
    })(),
  )
  expect(await apply(follower, { ...header, upload: 'other', page: 1 }, text.slice(9))).toBe(STALE)
  expect(await apply(follower, { ...header, upload: 'u', page: 1 }, text.slice(9))).toBe(APPLIED)
  expect([leader.state['count'], follower.state['count']]).toEqual([0, 1])
})

test('a command that was proposed for replay is refused after the switch to effects', async () => {
  const machine = await opened()
  expect(linesOf((await apply(machine, call(1) as never))!)).toEqual([NOT_REPLAYED])
})

test('a command that needs an unknown time has no effect, even if it catches the error', async () => {
  const machine = await opened()
  expect(() => run(machine, call(1, 'ada', 'stamp'))).toThrow('agree on the time')
  expect(machine.state['count']).toBe(0)
})

test(`the timer queue lists due timers in order through replacements and cancellations (SOAK_SEED=${seed})`, () => {
  const [random, timers] = [createRandom(seed), {} as Record<string, StoredTimer>]
  const queue = new TimerQueue()
  for (let step = 1; step <= 6_000; step++) {
    const id = `t${random.below(40)}`
    if (timers[id]) queue.remove(timers[id])
    if (random.below(3) === 0) delete timers[id]
    else timers[id] = { at: random.below(100), name: '', args: [] }
    if (timers[id]) queue.add(timers[id], id)
    if (step % 50 > 0) continue
    const times = Object.values(timers)
      .map((timer) => timer.at)
      .sort((a, b) => a - b)
    expect(queue.due(30, 8).map((due) => timers[due.id]?.at)).toEqual(
      times.filter((at) => at <= 30).slice(0, 8),
    )
  }
})

test('requests without a response are sent again alone, and stay uncertain if they may have run', async () => {
  const counts: number[] = []
  const send = requestBatcher(async ({ length: count }) => {
    const dropped = new QuorateError('PROPOSAL_DROPPED', '')
    if (counts.push(count) === 4) return responsesOf([EXPIRED])
    if (count === 1) throw dropped
    return responsesOf([
      '{}',
      dropped,
      new QuorateError('OUTCOME_UNKNOWN', ''),
      'x'.repeat(300_000),
    ])
  }, 1_000)
  const results = [1, 2, 3, 4].map(() => send('{}', {}).catch(({ code }: QuorateError) => code))
  expect(await Promise.all(results)).toEqual([
    '{}',
    'PROPOSAL_DROPPED',
    'OUTCOME_UNKNOWN',
    'OUTCOME_UNKNOWN',
  ])
  expect(counts).toEqual([4, 1, 1, 1])
})

test('a stale batch runs again on the new state, with the original arguments', async () => {
  const machine = await opened()
  const rival = run(machine, call(1))
  const replica = {
    async propose(payload: Uint8Array) {
      await rival.commit()
      return (await machine.apply([{ index: ++index, payload }]))[0]
    },
  }
  const host = { clock: systemClock(), limits: defaultLimits }
  const executor = executorOf({ machine, replica, host })
  const request = JSON.stringify({ ...call(2, 'ada', 'take'), args: [[10]] })
  expect(await executor.run([request], 0, 60_000)).toEqual(['{"value":11}'])
})

test('a client that never acknowledges responses loses its session, and others keep theirs', async () => {
  const { sessions } = await opened()
  const id = sessions.open(0)
  for (let seq = 1; seq < 140_000; seq++) sessions.record(id, seq, 1, '{}')
  expect(sessions.save().list).toEqual([['1-7@ada', 0, []]])
})

test('a timer is postponed if its command is unknown, or needs space on a full host', async () => {
  const machine = await opened()
  const names = ['add', 'grow', 'unknown']
  for (const name of names) machine.tree.apply(['set', ['timers'], name, { at: 1, name, args: [] }])
  const checkGrowth = (): never => {
    throw new QuorateError('NO_SPACE', 'full')
  }
  const batch = new Batch({ machine, checkGrowth }, 1)
  for (const name of names) batch.fire(name)
  batch.undo()
  await apply(
    machine,
    { type: 'page', base: machine.ledger!.revision },
    [...batch.lines()].join(''),
  )
  expect([machine.state, machine.timers.nextAt]).toEqual([{ count: 1 }, 5_001])
  expect(Object.keys(machine.tree.root['timers'] as object)).toEqual(['grow', 'unknown'])
})

test('a user who fills the queue with slow commands neither keeps out nor outlasts another', async () => {
  const machine = await opened()
  const propose = async (payload: Uint8Array) =>
    (await machine.apply([{ index: ++index, payload }]))[0]
  let nowMs = 0
  const host = {
    clock: { now: () => (nowMs += 30) },
    limits: { ...defaultLimits, pendingCallsMax: 50 },
  }
  const executor = executorOf({ machine, replica: { propose }, host })
  const flood = Array.from({ length: 50 }, (_, at) => JSON.stringify(call(at + 1)))
  const flooding = executor.run(flood, 0, 60_000)
  expect(() => executor.run(flood, 0, 60_000)).toThrow('too many commands')
  const open = JSON.stringify({ type: 'open', nonce: 0, user: 'bob' })
  expect(await executor.run([open], 0, 500)).toEqual(['{"value":"2-0"}'])
  expect((await flooding).at(-1)).toBe('{"value":50}')
})

test('a response that exceeds its message is kept only by the session, also in a snapshot', async () => {
  const machine = await opened()
  const propose = async (payload: Uint8Array) =>
    (await machine.apply([{ index: ++index, payload }]))[0]
  const host = { clock: systemClock(), limits: defaultLimits }
  const context = {
    machine,
    replica: { propose },
    host,
    random: createRandom(1),
  }
  const requests = [1, 2].map((seq) => JSON.stringify(call(seq, 'ada', 'long')))
  const results = await executorOf(context).run(requests, 0, 60_000)
  const response = JSON.stringify({ value: commands.long() })
  expect(results).toMatchObject([response, { code: 'OUTCOME_UNKNOWN' }])
  const restored = newMachine()
  await restored.restore(Readable.from(machine.snapshot()))
  expect(run(restored, call(2)).responses).toEqual([response])
})

test('requests that arrive in one turn of the event loop share a batch', async () => {
  const machine = await opened()
  const counts: unknown[] = []
  const propose = async (payload: Uint8Array) => {
    const [result] = await machine.apply([{ index: ++index, payload }])
    counts.push(machine.state['count'])
    return result
  }
  const host = { clock: { now: () => 0 }, limits: defaultLimits }
  const executor = executorOf({ machine, replica: { propose }, host })
  const arrive = (seq: number) =>
    new Promise((resolve) =>
      setImmediate(() => resolve(executor.run([JSON.stringify(call(seq))], 0, 60_000))),
    )
  await Promise.all([1, 2, 3].map(arrive))
  expect(counts).toEqual([3])
})

test('a request behind a full batch does not start after its deadline', async () => {
  const machine = await opened()
  let nowMs = 0
  const propose = async (payload: Uint8Array) => {
    nowMs += 1_000
    return (await machine.apply([{ index: ++index, payload }]))[0]
  }
  const host = { clock: { now: () => (nowMs += 30) }, limits: defaultLimits }
  const requests = [1, 2].map((seq) => JSON.stringify(call(seq)))
  const results = await executorOf({ machine, replica: { propose }, host }).run(requests, 0, 500)
  expect(results).toMatchObject(['{"value":1}', { code: 'PROPOSAL_DROPPED' }])
})

test('a command does not wait behind the background migration of records', async () => {
  const machine = await opened()
  const replica = {
    propose: async (payload: Uint8Array) => (await machine.apply([{ index: ++index, payload }]))[0],
  }
  let nowMs = 0
  const host = { clock: { now: () => ++nowMs }, limits: defaultLimits }
  const executor = executorOf({ machine, replica, host })
  const requests = Array.from({ length: 100 }, () => '{"type":"migrate","key":"k"}')
  const sweep = executor.run(requests, 0, 60_000)
  expect(await executor.run([JSON.stringify(call(1))], 0, 50)).toEqual(['{"value":1}'])
  expect(new Set(await sweep)).toEqual(new Set([MIGRATED, NOT_MIGRATED]))
})

test('slow timers and commands take turns, each under a limit of its own', async () => {
  const machine = await opened()
  const timers = ['a', 'b'].map((id) => ['set', ['timers'], id, { at: 0, name: 'add', args: [] }])
  const header = { type: 'page', base: machine.requireLedger().revision } as const
  await apply(machine, header, `${JSON.stringify(timers)}\n`)
  const counts: unknown[] = []
  const propose = async (payload: Uint8Array) => {
    const [result] = await machine.apply([{ index: ++index, payload }])
    counts.push(machine.state['count'])
    return result
  }
  const host = { clock: { now: () => 100 * Number(machine.state['count']) }, limits: defaultLimits }
  const executor = executorOf({ machine, replica: { propose }, host, timeMs: () => 1 })
  expect(await executor.run([JSON.stringify(call(1))], 0, 60_000)).toEqual(['{"value":2}'])
  expect(counts).toEqual([1, 2])
})

test('a stop that lands between two functions counts only for the first', async () => {
  const watch = (work: WatchedWork): void => {
    work.run((label) => {
      if (label.includes('second')) throw new Error('stopped')
    })
    work.end(false)
  }
  const slow = new SlowFunctions({ clock: { now: () => 0, watch }, logger: silentLogger } as never)
  const runs = [{ id: 'first' }, { id: 'second' }] as never[]
  await slow.run(250, (begin) => runs.forEach((each) => begin(each)))
  expect(runs.map((each) => slow.wasStopped(each))).toEqual([true, false])
})
