// Streams over a request channel that a test can delay, duplicate and break.
import { QuorateError, createRandom, systemClock } from '@quorate/core'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { errorReply } from '../src/protocol/reply.ts'
import type { Reply } from '../src/protocol/reply.ts'
import { SharedTimers } from '../src/streams/shared-timers.ts'
import { StreamClient } from '../src/streams/stream-client.ts'
import { StreamServer } from '../src/streams/stream-server.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const take = (queue: number[]): Uint8Array => Uint8Array.from(queue.splice(0, 1))

/** A host that echoes each byte, and clients for it. */
function echoHost() {
  const clock = systemClock()
  const host = { open: 0, pulls: 0, received: [] as number[], timers: 0 }
  const server = new StreamServer({
    clock: {
      ...clock,
      setTimer(delayMs, run) {
        host.timers++
        return clock.setTimer(delayMs, run)
      },
    },
    random: createRandom(1),
    mapVersion: () => 1,
    accept(stream) {
      const queue: number[] = []
      host.open++
      return {
        onMessage(message) {
          queue.push(...message)
          host.received.push(...message)
          stream.notify()
        },
        pull() {
          host.pulls++
          if (queue.length > 1) stream.notify()
          return take(queue)
        },
        onClose: () => void host.open--,
      }
    },
  })
  const connect = async (delayMs = 1, connection = 'c') => {
    const link = { connection, owner: 'u', delayMs, copies: 1, isBusy: false }
    const [outbox, seen]: [number[], unknown[]] = [[], []]
    const stream = new StreamClient({
      clock,
      request(payload, timeoutMs, respond) {
        if (link.isBusy)
          return respond(
            errorReply(1, new QuorateError('LIMIT_EXCEEDED', 'busy', { retryable: true })),
          )
        const waiting = [respond]
        const reply = (value: Reply, afterMs = link.delayMs): void =>
          void clock.setTimer(afterMs, () => waiting.pop()?.(value))
        reply(errorReply(0, new QuorateError('OUTCOME_UNKNOWN', 'no response')), timeoutMs)
        try {
          for (let copy = 0; copy < link.copies; copy++) server.handle(payload, link, reply)
        } catch (error) {
          reply(errorReply(1, error))
        }
      },
      onOpen() {},
      pull: () => take(outbox),
      onMessage: (message) => void seen.push(...message),
      onError: ({ code }) => void seen.push(code),
    })
    const send = async (...bytes: number[]): Promise<void> => {
      outbox.push(...bytes)
      stream.notify()
      await vi.advanceTimersByTimeAsync(100)
    }
    stream.open()
    await send()
    return { stream, link, seen, send }
  }
  return { host, connect }
}

test('a stream delivers messages in order, and survives idle time and a busy connection', async () => {
  const { link, seen, send } = await echoHost().connect()
  await send(1, 2)
  await vi.advanceTimersByTimeAsync(100_000)
  link.isBusy = true
  await send(3)
  link.isBusy = false
  await send(4)
  expect(seen).toEqual([1, 2, 3, 4])
})

test('a host builds no message without credit, and drops the stream of a vanished client', async () => {
  const { host, connect } = echoHost()
  const { link } = await connect()
  link.copies = 0
  await vi.advanceTimersByTimeAsync(40_000)
  expect(host).toMatchObject({ open: 0, pulls: 1 })
})

test('idle streams share their timers, and each gets a heartbeat every 1.5 s', async () => {
  const { host, connect } = echoHost()
  for (let at = 0; at < 60; at++) await connect(1, `c${at}`)
  Object.assign(host, { timers: 0, pulls: 0 })
  await vi.advanceTimersByTimeAsync(10 * 1_501)
  expect(host).toMatchObject({ open: 60, pulls: 600 })
  expect(host.timers).toBeLessThanOrEqual(4 * 10)
})

test('shared timers fire at most a quarter early, never late, and not after being cancelled', () => {
  const timers = new SharedTimers(systemClock())
  const delays: number[] = []
  for (let at = 0; at < 300; at++) {
    const setMs = Date.now()
    const timer = timers.setTimer(1_000, () => delays.push(Date.now() - setMs))
    if (at % 3 === 0) timer.cancel()
    vi.advanceTimersByTime(7)
  }
  vi.runAllTimers()
  expect([delays.length, Math.max(...delays)]).toEqual([200, 1_000])
  expect(Math.min(...delays)).toBeGreaterThanOrEqual(750)
})

test('shared timers form batches of 256, which end with their last member', () => {
  const timers = new SharedTimers(systemClock())
  const all = Array.from({ length: 1_000 }, () => timers.setTimer(1_000, () => {}))
  expect(vi.getTimerCount()).toBe(4)
  for (const timer of all) timer.cancel()
  expect(vi.getTimerCount()).toBe(0)
})

test('a duplicated request ends the stream instead of repeating its message', async () => {
  const { host, connect } = echoHost()
  const { link, seen, send } = await connect()
  link.copies = 2
  await send(1)
  expect([host.received, seen]).toEqual([[1], ['UNAVAILABLE']])
})

test('another user can neither use nor close a stream', async () => {
  const { host, connect } = echoHost()
  const { link, send } = await connect()
  link.owner = 'other'
  await send(1)
  expect(host).toMatchObject({ open: 1, received: [] })
})

test('a new stream replaces the previous stream of its connection', async () => {
  const { host, connect } = echoHost()
  const [first, second] = [await connect(), await connect()]
  expect([host.open, first.seen, second.seen]).toEqual([1, ['UNAVAILABLE'], []])
})

test('the timeout grows on a slow link, and returns to 3.5 s on a fast one', async () => {
  const { stream, link, seen } = await echoHost().connect(5_000)
  await vi.advanceTimersByTimeAsync(4_000)
  stream.open()
  await vi.advanceTimersByTimeAsync(60_000)
  link.delayMs = 1
  await vi.advanceTimersByTimeAsync(20_000)
  expect([seen, stream.isOpen]).toEqual([['OUTCOME_UNKNOWN'], true])
  link.delayMs = 60_000
  await vi.advanceTimersByTimeAsync(3_510)
  expect(stream.isOpen).toBe(false)
})
