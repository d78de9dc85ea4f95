// The bounds on a program's background jobs, calls, stacks and error data.
import { QuorateError, createRandom } from '@quorate/core'
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { expect, test, vi } from 'vitest'
import { Tree } from '../../src/json/tree.ts'
import { ApplicationError } from '../../src/program/calls/application-error.ts'
import { BackgroundJob } from '../../src/program/replica/background.ts'
import { interruptionChange, wasInterruptedTwice } from '../../src/program/limits/interruptions.ts'
import { ProgramMachine } from '../../src/program/state/machine.ts'
import { errorResponse } from '../../src/program/calls/messages.ts'
import { ProgramReplica } from '../../src/program/replica/program-replica.ts'
import { programOf } from '../../src/program/program.ts'
import { SessionClient } from '../../src/program/calls/session-client.ts'
import { logFailure, stackOf, withStack } from '../../src/program/calls/stacks.ts'
import { retry } from '../../src/time/retry.ts'

const program = programOf({ initial: {}, commands: {} })
const REFUSAL = errorResponse(new Error('taken'))

function jobDueIn(dueInMs: number) {
  const clock = settlingClock()
  const runs: ((pauseMs: number) => void)[] = []
  const work = { dueInMs: () => dueInMs, run: () => new Promise<number>((end) => runs.push(end)) }
  const job = new BackgroundJob(clock, work)
  const runsAfter = async (ms: number): Promise<number> => {
    await clock.settle()
    job.update()
    await clock.advance(ms)
    return runs.length
  }
  return { clock, job, work, runs, runsAfter }
}

test('a job never overlaps itself, pauses between runs, and stays closed', async () => {
  const { job, runs, runsAfter } = jobDueIn(0)
  expect([await runsAfter(1), await runsAfter(10_000)]).toEqual([1, 1])
  runs[0]!(500)
  expect([await runsAfter(499), await runsAfter(1)]).toEqual([1, 2])
  job.close()
  runs[1]!(0)
  expect(await runsAfter(10_000)).toBe(2)
})

test('a job checks every five seconds whether it is due, however often it is updated', async () => {
  const { clock, work, runs, runsAfter } = jobDueIn(60_000)
  expect([await runsAfter(9_000), await runsAfter(0)]).toEqual([0, 0])
  work.dueInMs = () => 0
  await clock.advance(1_000)
  expect(runs).toHaveLength(1)
})

test('a job leaves no timer when it is closed', () => {
  const { clock, job } = jobDueIn(100)
  job.update()
  job.close()
  expect(clock.timers).toBe(0)
})

test('a client refuses a call beyond 65,536 in flight', async () => {
  let response = Promise.resolve('{"value":"1-1"}')
  const send = (): Promise<string> => response
  const client = new SessionClient({
    clock: settlingClock(),
    random: createRandom(1),
    send,
  })
  await client.call('add', [])
  response = new Promise(() => {})
  for (let count = 0; count < 65_536; count++) void client.call('add', [])
  response = Promise.resolve('{}')
  await expect(client.call('add', [])).rejects.toMatchObject({
    code: 'LIMIT_EXCEEDED',
    retryable: true,
  })
})

test('a block of the host during an attempt only doubles the timeout of the next', async () => {
  const clock = settlingClock()
  let blockedMs = 0
  const blocking = { ...clock, now: () => clock.now() + blockedMs }
  const next = retry(blocking, 'a call', { timeoutMs: 600_000 }, async ({ timeoutMs }) => {
    if (blockedMs > 0) return timeoutMs
    blockedMs = 60_000
    throw new QuorateError('TIMEOUT', 'no response')
  })
  await clock.settle()
  await clock.advance(200)
  expect(await next).toBe(4_000)
})

test('a leader refuses an oversized command before running it', async () => {
  const [clock, limits] = [settlingClock(), { commandBytesMax: 8 }]
  const host = { id: 'a', clock, limits, random: createRandom(1), serve() {} }
  const replica = { on() {}, consensus: () => ({ leader: 'a' }) }
  const leader = new ProgramReplica(
    { host } as never,
    new ProgramMachine(program, clock),
    replica as never,
  )
  await expect(leader.submit(['€€€'], {})).rejects.toThrow('9 bytes, the limit is 8')
})

test('a shard remembers its last 32 interruptions', () => {
  const [tree, timers] = [new Tree(), {}]
  tree.put(tree.root, 'timers', timers)
  for (let at = 0; at < 35; at++) tree.apply(interruptionChange(timers, `${at >> 1}`))
  expect(['1', '2', '16', '17'].filter((id) => wasInterruptedTwice(timers, id))).toEqual([
    '2',
    '16',
  ])
})

test('a stack is a bounded string, and a refusal has none', () => {
  expect(stackOf(new Error('x'.repeat(9_000)))).toHaveLength(4_096)
  expect([stackOf(null), stackOf({ stack: [] })]).toEqual([undefined, undefined])
  expect(withStack(REFUSAL, { name: '', args: [], isFromHost: true }, new Error('taken'))).toBe(
    REFUSAL,
  )
})

test('the log gets one line for all unknown names, and a refusal is an error only in a timer', () => {
  const logger = { debug: vi.fn<() => void>(), error: vi.fn<() => void>() }
  const context = { host: { clock: settlingClock(), logger }, machine: { program } }
  for (const kind of ['command', 'timer'] as const)
    for (const name of ['one', 'two'])
      logFailure(context as never, { kind, name, failure: REFUSAL })
  expect(logger.debug).toHaveBeenCalledExactlyOnceWith(expect.anything(), 'a command has failed')
  expect(logger.error).toHaveBeenCalledOnce()
})

test('an ApplicationError has a bounded copy of JSON data, and is told from other errors', () => {
  class Taken extends ApplicationError {}
  const details = { free: ['1A'] }
  const error = new ApplicationError('taken', { details })
  details.free.pop()
  expect(error.details).toEqual({ free: ['1A'] })
  expect(() => new Taken('', { code: 'x'.repeat(4_096) })).toThrow(RangeError)
  expect(() => new Taken('', { details: new Map() })).toThrow(TypeError)
  expect([error instanceof Taken, new Error('other') instanceof ApplicationError]).toEqual([
    false,
    false,
  ])
})
