// A busy client keeps its writes to several shards together, but never delays a lone write or waits long.
import { createRandom } from '@quorate/core'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { encodeCommand } from '../../src/machine/command.ts'
import { okReply } from '../../src/protocol/wire.ts'
import type { KvReply } from '../../src/protocol/wire.ts'
import { RequestBatcher } from '../../src/routing/request-batcher.ts'
import { createRouter } from '../../src/routing/router.ts'
import { routeTable } from '../../src/routing/routes.ts'

const EMPTY = {
  timeMs: 0,
  epoch: 1,
  session: 1,
  seq: 1,
  floor: 1,
  comparisons: [],
  success: [],
  failure: [],
}

/** A batcher with an unanswered write to each of `shards` shards. */
function inFlight(shards: number) {
  const clock = new ManualClock()
  const sent: ((reply: KvReply) => void)[] = []
  const batcher = new RequestBatcher({
    clock,
    commandBytesMax: 65_536,
    exchange: { send: (_to, _request, respond) => void sent.push(respond), nearest: () => 'a' },
  })
  const write = (...targets: number[]): void => {
    for (const shard of targets) {
      const payload = encodeCommand({ ...EMPTY, type: 'transaction', shard })
      const attempts = { untilMs: 1_000, isRetry: false, unanswered: [] }
      batcher.send('a', { kind: 'command', timeoutMs: 1_000, payload }, () => {}, attempts)
    }
    clock.advance(0)
  }
  write(...Array.from({ length: shards }).keys())
  const routes = routeTable({ version: 1, ranged: false, shards: [], addresses: new Map() })
  const router = createRouter({
    clock,
    random: createRandom(1),
    exchange: batcher,
    routes,
    shardOf: () => 0,
    refresh() {},
  })
  return { clock, close: () => router.close(), write, earlier: sent.splice(0), sent }
}

test.each(['the last response', '5 ms', 'close'])(
  'writes of several turns leave as one request per shard after %s',
  (cause) => {
    const { clock, close, write, earlier, sent } = inFlight(16)
    const reply = okReply(1, new Uint8Array(1))
    for (const respond of earlier.slice(1)) {
      respond(reply)
      write(0, 1)
    }
    expect(sent).toHaveLength(0)
    if (cause === '5 ms') clock.advance(5)
    else if (cause === 'close') close()
    else earlier[0]?.(reply)
    clock.advance(0)
    expect(sent).toHaveLength(2)
  },
)

test.each([
  [2, 5],
  [12, 12],
  [500, 20],
])('after a round has lasted %i ms, the next writes wait up to %i ms', (ageMs, waitMs) => {
  const { clock, write, sent } = inFlight(16)
  clock.advance(ageMs)
  write(0, 1)
  clock.advance(waitMs - 1)
  expect(sent).toHaveLength(0)
  clock.advance(1)
  clock.advance(0)
  expect(sent).toHaveLength(2)
})

test('a lone write of a busy client leaves in its turn', () => {
  const { write, sent } = inFlight(16)
  write(0)
  expect(sent).toHaveLength(1)
})

test('a client with few calls never waits', () => {
  const { write, sent } = inFlight(4)
  write(0, 1, 2, 3)
  expect(sent).toHaveLength(4)
})
