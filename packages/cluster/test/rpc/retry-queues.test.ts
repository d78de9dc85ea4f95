// Calls wait, instead of retrying, while nobody serves their group.
import { QuorateError } from '@quorate/core'
import { replayNotice } from '@quorate/runtime/internal'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { errorReply, okReply } from '../../src/protocol/reply.ts'
import { RoutedCalls } from '../../src/rpc/routed-calls.ts'

const LOADING = replayNotice('a', 'g', 'loading the data')

/** Starts 1,000 writes, whose requests are their numbers. */
function started(timeoutMs: number, reason = 'no leader') {
  const refusal = errorReply(1, new QuorateError('NOT_LEADER', reason))
  const clock = new ManualClock()
  const host = { requests: 0, answer: (_call: number): 'refuse' | 'hold' | 'serve' => 'refuse' }
  const calls = new RoutedCalls<number>({
    clock,
    exchange: {
      nearest: () => 'a',
      send(_to, call, respond) {
        host.requests++
        const answer = host.answer(call)
        if (answer !== 'hold') respond(answer === 'serve' ? okReply(1, new Uint8Array(0)) : refusal)
      },
    },
  })
  const route = { shard: 0, epoch: 1, leader: undefined, members: ['a', 'b', 'c'] }
  const spec = {
    route,
    what: 'a write',
    write: true,
    anyReplica: false,
    read: () => ({ value: 0 }),
  }
  const outcomes = Array.from({ length: 1_000 }, (_, call) =>
    calls.run({ ...spec, request: () => call }, { timeoutMs }).then(
      () => 'done',
      (error: QuorateError) =>
        error.code + (error.message.includes(LOADING) ? ' while loading' : ''),
    ),
  )
  return { clock, host, calls, outcomes }
}

test('few calls retry while a group is unavailable, and all continue once it responds', async () => {
  const { clock, host, outcomes } = started(10_000)
  clock.advance(4_000)
  expect(host.requests).toBeLessThan(2_500)
  host.answer = () => 'serve'
  clock.advance(500)
  expect(new Set(await Promise.all(outcomes))).toEqual(new Set(['done']))
})

test('calls to a loading shard wait without a first attempt, and a timeout gives the reason', async () => {
  const [served, late] = [started(10_000, LOADING), started(1_000, LOADING)]
  expect(served.host.requests).toBe(4)
  served.host.answer = () => 'serve'
  served.clock.advance(20)
  expect(new Set(await Promise.all(served.outcomes))).toEqual(new Set(['done']))
  late.clock.advance(1_000)
  expect(new Set(await Promise.all(late.outcomes))).toEqual(new Set(['TIMEOUT while loading']))
})

test('waiting writes time out with a known outcome, and end when the client closes', async () => {
  const [late, closed] = [started(2_000), started(10_000)]
  late.clock.advance(2_000)
  closed.calls.close()
  expect(new Set(await Promise.all(late.outcomes))).toEqual(new Set(['TIMEOUT']))
  expect(new Set(await Promise.all(closed.outcomes))).toEqual(new Set(['CLOSED']))
  closed.clock.advance(20_000)
  expect(closed.host.requests).toBe(1_000)
})

test.each([
  ['refuses', 'refuse', 5_000],
  ['holds', 'hold', 800],
] as const)('a call continues although the host %s all others', async (_, others, withinMs) => {
  const { clock, host, outcomes } = started(10_000)
  host.answer = (call) => (call === 999 ? 'serve' : others)
  clock.advance(withinMs)
  expect(await outcomes[999]).toBe('done')
})

test.each([
  { lastMs: 600, cause: 'wrong address' },
  { lastMs: 1_900, cause: 'no answer' },
])(
  'a timeout whose last attempt has under $lastMs of 2000 ms names the cause $cause',
  async ({ lastMs, cause }) => {
    const clock = new ManualClock()
    const calls = new RoutedCalls<number>({
      clock,
      exchange: {
        nearest: () => 'a',
        send(_to, timeoutMs, respond) {
          const isShort = timeoutMs < lastMs
          const error = isShort
            ? new QuorateError('OUTCOME_UNKNOWN', 'no answer')
            : new QuorateError('UNAVAILABLE', 'wrong address')
          clock.setTimer(isShort ? 1_999 - clock.now() : 400, () => respond(errorReply(1, error)))
        },
      },
    })
    const route = { shard: 0, epoch: 1, leader: 'a', members: ['a'] }
    const spec = {
      route,
      what: 'a join',
      write: false,
      anyReplica: false,
      attemptMs: 2_000,
      read: () => ({ value: 0 }),
    }
    const call = calls.run({ ...spec, request: () => 2_000 - clock.now() }, { timeoutMs: 2_000 })
    clock.advance(2_100)
    await expect(call).rejects.toThrow(`was not done within 2000 ms: ${cause}`)
  },
)
