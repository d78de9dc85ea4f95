// The shared client layer with a minimal codec, against a mock host.
import { ByteReader, QuorateError, createRandom, silentLogger, systemClock } from '@quorate/core'
import type { CallOptions, ClientDialer } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { okReply, replyError } from '../src/protocol/reply.ts'
import {
  FrameBuilder,
  Pool,
  RoutedCalls,
  eachRecord,
  eachReply,
  retryOperation,
} from '../src/rpc/index.ts'
import type { Attempts, HostWelcome, TimedRequest } from '../src/rpc/index.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const pass = (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms)
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: unknown) => (error as QuorateError).code,
  )

class Writer extends FrameBuilder {
  request(id: number): void {
    this.record((writer) => writer.varint(id))
  }
}

async function connected() {
  const host = {
    received: [] as number[],
    isFull: false,
    drain() {},
    disconnect() {},
    respond(_id: number) {},
  }
  const dial: ClientDialer['dial'] = async (_, handlers) => {
    host.disconnect = () => handlers.onClose('lost')
    host.respond = (id) => {
      const out = new Writer()
      out.reply(id, okReply(1, new Uint8Array(0)))
      handlers.onFrame(out.take())
    }
    return {
      close() {},
      mustWait(_bytes, drain) {
        host.drain = drain
        return host.isFull
      },
      send(frame) {
        if (frame.length === 0) host.respond(0)
        else eachRecord(frame, (record) => host.received.push(new ByteReader(record).varint()))
        return 'queued'
      },
    }
  }
  const context = { clock: systemClock(), random: createRandom(1) }
  const pool = new Pool<TimedRequest, HostWelcome>({
    ...context,
    addresses: ['a'],
    dialer: { dial },
    logger: silentLogger,
    discovery: { timeoutMs: 1_000 },
    onDiscovery() {},
    codec: {
      hello: () => new Uint8Array(0),
      readWelcome: () => ({ host: 'a', commandBytesMax: 1_000 }),
      writer: () => new Writer(),
      read: eachReply,
      sizeOf: () => 0,
      isSame: () => true,
    },
  })
  await pool.connect({})
  onTestFinished(() => pool.close())
  const calls = new RoutedCalls({ ...context, exchange: pool })
  const spec = {
    route: { shard: 0, epoch: 1, leader: 'a', members: ['a'] },
    what: 'the write',
    write: true,
    anyReplica: false,
    request: (timeoutMs: number) => ({ timeoutMs }),
    read: (value: Uint8Array) => ({ value }),
  }
  const write = (options: CallOptions = {}, once = false): Promise<string> =>
    codeOf(calls.run({ ...spec, once }, options))
  return { host, pool, write }
}

test.each([
  [false, 'ok', [1, 1]],
  [true, 'OUTCOME_UNKNOWN', [1]],
])('a write on a lost connection, with once: %s, ends as %s', async (once, code, received) => {
  const { host, write } = await connected()
  const outcome = write({}, once)
  await pass(1)
  host.disconnect()
  await pass(500)
  host.respond(1)
  expect([await outcome, host.received]).toEqual([code, received])
})

test('a full connection does not send the request of a call that was aborted meanwhile', async () => {
  const { host, write } = await connected()
  const stop = new AbortController()
  host.isFull = true
  const [, second] = [write({ signal: stop.signal }), write()]
  stop.abort()
  host.isFull = false
  host.drain()
  await pass(1)
  host.respond(2)
  expect([await second, host.received]).toEqual(['ok', [2]])
})

test('a connection times out only requests outside a call, and forgets those of ended calls', async () => {
  const { pool } = await connected()
  const attempts: Attempts = { untilMs: Infinity, hasEnded: false, unanswered: [] }
  const responses: string[] = []
  pool.send('a', { timeoutMs: 100 }, () => responses.push('call'), attempts)
  pool.send('a', { timeoutMs: 100 }, () => responses.push('alone'))
  await pass(5_000)
  expect(responses).toEqual(['alone'])
  attempts.hasEnded = true
  await pass(1_000)
  expect([attempts.unanswered, vi.getTimerCount()]).toEqual([[], 0])
})

test.each(['TIMEOUT', 'ABORTED', 'CLOSED'])(
  '%s does not hide the unknown outcome of a nested call, and ends its retries',
  async (code) => {
    const clock = systemClock()
    const [stop, closing] = [new AbortController(), new AbortController()]
    const outcomes = (['OUTCOME_UNKNOWN', 'UNAVAILABLE'] as const).map((nested) => {
      const error = new QuorateError(nested, 'nested')
      const operation = {
        clock,
        closed: closing.signal,
        what: 'put',
        write: false,
        nestedSinceMs: clock.now(),
        attempt: () => sleep(clock, 101).then(() => Promise.reject(error)),
        failureOf: () => (error.retryable ? replyError(error) : undefined),
      }
      return codeOf(
        retryOperation(operation, {
          signal: stop.signal,
          timeoutMs: code === 'TIMEOUT' ? 100 : Infinity,
        }),
      )
    })
    if (code === 'ABORTED') stop.abort()
    if (code === 'CLOSED') closing.abort()
    await pass(101)
    expect([await Promise.all(outcomes), vi.getTimerCount()]).toEqual([
      ['OUTCOME_UNKNOWN', code],
      0,
    ])
  },
)

test.each([
  ['the target', 'a', 1],
  ['a gateway', undefined, 2],
])(
  'only the target ends its silence: %s responds to anyHost calls',
  async (_, direct, attempts) => {
    let reads = 0
    const calls = new RoutedCalls<boolean>({
      clock: systemClock(),
      exchange: {
        nearest: () => direct,
        send(_to, anyHost, respond) {
          if (anyHost || ++reads > 1) respond(okReply(1, new Uint8Array(0)))
        },
      },
    })
    onTestFinished(() => calls.close())
    const route = { shard: 0, epoch: 1, leader: 'a', members: ['a'] }
    const spec = {
      route,
      what: 'the call',
      write: false,
      anyReplica: false,
      read: () => ({ value: 0 }),
    }
    void codeOf(calls.run({ ...spec, request: () => false }, { timeoutMs: 60_000 }))
    for (let round = 0; round < 25; round++) {
      await calls.run({ ...spec, anyHost: true, request: () => true }, {})
      await pass(200)
    }
    expect(reads).toBe(attempts)
  },
)
