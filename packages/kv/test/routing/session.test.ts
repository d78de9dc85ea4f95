// Writes that wait for a place in a session: more of them than its window has, or until it is opened.
import { KeysMovedError } from '@quorate/cluster/internal'
import { outcomeOf, pass, settled } from '@quorate/test-support/time/outcome'
import type { Outcome } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { errorResult } from '../../src/machine/result.ts'
import type { Router } from '../../src/routing/router.ts'
import { routeTable } from '../../src/routing/routes.ts'
import { AskedRouter, command, ok, refusal, result } from '../support/asked-router.ts'
import { put } from '../support/machine.ts'

const WRITES = 20_000
const BODY = { comparisons: [], success: [put('k', 'v')], failure: [] }

function writeMany(router: Router): readonly Outcome<unknown>[] {
  return Array.from({ length: WRITES }, () => outcomeOf(router.transact(0, BODY, {}, 'put')))
}

test('any number of waiting writes learn that their keys have moved', async () => {
  const asked = new AskedRouter()
  const shard = { leader: 'a', members: ['a', 'b', 'c'] }
  const map = { ranged: true, addresses: new Map() }
  const all = { ...shard, epoch: 1, range: { start: '', end: undefined } }
  const routes = routeTable({ ...map, version: 1, shards: [all] })
  const writes = writeMany(asked.routerOf(routes, {}))
  asked.next().reply(result(100))
  const sent = asked.sent.length
  const left = { ...shard, epoch: 2, range: { start: '', end: 'h' } }
  const right = { ...shard, epoch: 2, range: { start: 'h', end: undefined } }
  routes.install({ ...map, version: 2, shards: [left, right] })
  for (const { reply } of asked.sent.splice(0)) reply(result(101))
  await settled()
  expect(writes.filter(({ error }) => error instanceof KeysMovedError).length).toBe(WRITES - sent)
})

test('any number of waiting writes end at one deadline', async () => {
  const asked = new AskedRouter()
  const router = asked.routerOf(asked.routes, {})
  const writes = writeMany(router)
  asked.next().reply(result(100))
  // The process was paused.
  asked.clock.time += 10_000
  asked.clock.advance(0)
  await settled()
  expect(new Set(writes.map(({ state }) => state))).toEqual(new Set(['OUTCOME_UNKNOWN', 'TIMEOUT']))
  expect([router.calls, asked.clock.pending]).toEqual([0, 0])
})

test('a write with enough time gets a session from a shard that needs three seconds to commit', async () => {
  const { router, clock, sent } = new AskedRouter()
  const write = outcomeOf(router.transact(0, BODY, { timeoutMs: 60_000 }, 'put'))
  for (let index = 1; write.state === 'waits'; index++) {
    for (const one of sent.splice(0)) {
      const { timeoutMs } = one.request
      const reply = timeoutMs > 3_000 ? result(index) : refusal('OUTCOME_UNKNOWN')
      clock.setTimer(Math.min(timeoutMs, 3_000), () => one.reply(reply))
    }
    await pass(clock, 100)
  }
  expect(write.state).toBe('done')
})

test('a write that may still be applied stays in a full session while an earlier one is open', async () => {
  const asked = new AskedRouter()
  asked.write()
  asked.write().first.reply(refusal('OUTCOME_UNKNOWN'))
  const types = new Set<string>()
  for (let passedMs = 0; passedMs < 4_000; passedMs += 100) {
    for (const one of asked.sent.splice(0)) {
      const sent = command(one)
      types.add(sent.type)
      if (sent.type === 'transaction' && sent.seq === 2) {
        one.reply(ok(errorResult('CONFLICT', 'full', 1)))
      }
    }
    await pass(asked.clock, 100)
  }
  expect([...types]).toEqual(['transaction'])
})
