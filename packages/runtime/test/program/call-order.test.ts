// The order of one client's commands, over a channel that loses, delays and repeats messages.
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { EARLY, EXPIRED } from '../../src/program/calls/messages.ts'
import { requestBatcher } from '../../src/program/calls/request-batcher.ts'
import type { SendRequests } from '../../src/program/calls/request-batcher.ts'
import { SessionClient } from '../../src/program/calls/session-client.ts'
import { programOf } from '../../src/program/program.ts'
import { LocalProgram } from '../../src/program/store/local-program.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const commands = { push: (state: number[], value: number) => state.push(value) }

function setUp(send: (deliver: () => string[]) => ReturnType<SendRequests>) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const [clock, random] = [
    { ...systemClock(), now: () => Date.now(), setTimer },
    createRandom(seed),
  ]
  const placement = { shard: 0, shardOf: () => 0 }
  const context = { clock, random, placement, onChange() {}, onFailure() {} }
  const local = new LocalProgram(programOf({ initial: [], commands }), context)
  const run = (lines: readonly string[]) => lines.map((line) => local.run(line))
  const batched = requestBatcher((message) => send(() => run(message)), 1_000_000)
  const client = new SessionClient({ clock, random, send: batched })
  return { local, client, applied: () => local.machine.state as unknown as number[] }
}

function setTimer(delayMs: number, run: () => void) {
  // The timers are fake, so no real time passes.
  const timer = setTimeout(run, delayMs)
  return { cancel: () => clearTimeout(timer) }
}

const pass = (ms: number) => new Promise<void>((resolve) => void setTimer(ms, resolve))
const lost = () => new QuorateError('OUTCOME_UNKNOWN', 'lost')

test(`commands to a key apply once and in call order, also after some were given up (SOAK_SEED=${seed})`, async () => {
  const random = createRandom(seed)
  const { client, applied } = setUp(async (deliver) => {
    if (random.below(6) > 0) return pass(random.below(20)).then(deliver)
    setTimer(random.below(200), deliver)
    throw lost()
  })
  const calls: Promise<string>[] = []
  for (let n = 0; n < 900; n++) {
    const options = { timeoutMs: random.below(3) === 0 ? 1 + random.below(10) : 60_000 }
    const failed = ({ code }: QuorateError) => (options.timeoutMs === 60_000 ? 'stuck' : code)
    calls.push(client.call('push', [n], options, `k${n % 3}`).then(() => 'ok', failed))
    await vi.advanceTimersByTimeAsync(random.below(12))
  }
  await vi.runAllTimersAsync()
  const outcomes = await Promise.all(calls)
  expect(new Set(outcomes)).toEqual(new Set(['ok', 'OUTCOME_UNKNOWN', 'TIMEOUT']))
  const expected = outcomes.flatMap((outcome, n) =>
    outcome === 'ok' || (outcome === 'OUTCOME_UNKNOWN' && applied().includes(n)) ? [n] : [],
  )
  for (const key of [0, 1, 2])
    expect(applied().filter((n) => n % 3 === key)).toEqual(expected.filter((n) => n % 3 === key))
})

test('the commands behind a lost one are sent again together, and other keys do not wait', async () => {
  let messages = 0
  const { client, applied } = setUp(async (deliver) => {
    if (++messages !== 2) return deliver()
    await pass(1_000)
    throw lost()
  })
  const calls = [client.call('push', [0], {}, 'k')]
  await vi.advanceTimersByTimeAsync(1)
  for (let n = 1; n < 100; n++) calls.push(client.call('push', [n], {}, 'k'))
  expect(await client.call('push', [-1], {}, 'other')).toBe(1)
  await Promise.all([...calls, vi.runAllTimersAsync()])
  expect(applied()).toEqual(Array.from({ length: 101 }, (_, at) => at - 1))
  expect(messages).toBe(4)
})

test('commands that are refused together are resent in one message', async () => {
  let messages = 0
  const { client, applied } = setUp(async (deliver) => {
    if (++messages > 1 && messages <= 6) throw new QuorateError('UNAVAILABLE', 'no leader')
    return deliver()
  })
  const calls = Array.from({ length: 100 }, (_, n) => client.call('push', [n], {}, `k${n}`))
  await Promise.all([...calls, vi.runAllTimersAsync()])
  expect([applied().length, messages]).toEqual([100, 7])
})

test('a batch refuses a command before its predecessor, and an abandoned one after its successor', () => {
  const { local } = setUp(async (deliver) => deliver())
  local.run('{"type":"open","nonce":7}')
  const batch = new Batch(local, 0)
  const run = (seq: number, floor: number, after?: number) =>
    batch.run({ type: 'call', session: '1-7', seq, floor, after, name: 'push', args: [seq] })
  expect([run(2, 1, 1), run(2, 2), run(1, 1), run(3, 2, 2)]).toEqual([
    EARLY,
    '{"value":1}',
    EXPIRED,
    '{"value":2}',
  ])
})

test('a command closes the gaps before it, once the command before those has run', () => {
  const { local, applied } = setUp(async (deliver) => deliver())
  local.run('{"type":"open","nonce":7}')
  const run = (seq: number, order: object = {}) =>
    local.run(
      JSON.stringify({
        type: 'call',
        session: '1-7',
        seq,
        floor: 1,
        name: 'push',
        args: [seq],
        ...order,
      }),
    )
  const last = { after: 4, skips: [3, 4], follows: 2 }
  expect([run(5, last), run(2), run(3, { after: 2 }), run(5, last), run(4, { after: 3 })]).toEqual([
    EARLY,
    '{"value":1}',
    '{"value":2}',
    '{"value":3}',
    EXPIRED,
  ])
  expect(applied()).toEqual([2, 3, 5])
})

test('a command whose response was lost stays unknown if its retry is early', async () => {
  const send = requestBatcher(
    async (lines) => (lines.join() === 'b' ? [EARLY] : ['{}', '?']),
    1_000,
  )
  await expect(Promise.all([send('a', {}), send('b', {})])).rejects.toMatchObject({
    code: 'OUTCOME_UNKNOWN',
  })
})
