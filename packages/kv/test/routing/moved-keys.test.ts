// A call whose keys are between two ranges, while the host that is asked for the map does not respond.
import { KeysInTransitError } from '@quorate/cluster/internal'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { outcomeOf, settled } from '@quorate/test-support/time/outcome'
import { expect, test } from 'vitest'
import { retryIfKeysMoved } from '../../src/routing/moved-keys.ts'
import type { Router } from '../../src/routing/router.ts'
import { routeTable } from '../../src/routing/routes.ts'
import { plainValues } from '../../src/operations/entry.ts'
import { Operations } from '../../src/operations/operations.ts'
import { AskedRouter, refusal } from '../support/asked-router.ts'
import { TwoShards } from '../support/served-shards.ts'

test.each([
  ['its deadline', 500, false, 'TIMEOUT'],
  ['its signal', 20, true, 'ABORTED'],
])('a call for moved keys ends with %s', async (_, afterMs, aborts, code) => {
  const clock = new ManualClock()
  const { signal: closed } = new AbortController()
  const relearn = (): Promise<void> => new Promise(() => {})
  const router = { ranged: true, clock, closed, relearn } as unknown as Router
  const stop = new AbortController()
  let ended: unknown
  retryIfKeysMoved(router, { timeoutMs: 500, signal: stop.signal }, 'get', () =>
    Promise.reject(new KeysInTransitError()),
  ).catch((error: unknown) => (ended = error))
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left--) {
      clock.advance(1)
      await new Promise((resolve) => setImmediate(resolve))
    }
  }
  await pass(10)
  expect(ended).toBeUndefined()
  if (aborts) stop.abort()
  await pass(afterMs - 10)
  expect(ended).toMatchObject({ code })
})

/** The token of a watch at revision 1 of shard 1, which is not in the map yet. */
const IN_NEW_SHARD = '02010101'

test.each(['get', 'watch'])('a %s that waits for the map ends with the store', async (kind) => {
  const asked = new AskedRouter()
  const shards = [{ epoch: 2, leader: 'a', members: ['a'], range: { start: '', end: 'h' } }]
  const routes = routeTable({ version: 1, ranged: true, shards, addresses: new Map() })
  const router = asked.routerOf(routes)
  const origin = { cluster: 'c', store: 'kv' }
  const status = (): Promise<never> => Promise.reject(new Error('not used'))
  const store = new Operations(
    { router, newName: () => 'name', origin, status, commandBytesMax: 65_536 },
    plainValues,
  )
  const call = outcomeOf<unknown>(
    kind === 'get'
      ? store.get('k', { timeoutMs: Infinity })
      : store.watch({ after: IN_NEW_SHARD })[Symbol.asyncIterator]().next(),
  )
  await settled()
  router.close()
  for (let turn = 0; turn < 10; turn++) {
    for (const { reply } of asked.sent.splice(0)) reply(refusal('CLOSED'))
    await settled()
    asked.clock.advance(100)
  }
  expect([call.state, asked.clock.pending]).toEqual(['CLOSED', 0])
})

test('a page of a scan has one time limit, also where its range changes meanwhile', async () => {
  const store = await new TwoShards(true).fill('a')
  store.instead = () => refusal('UNAVAILABLE')
  const page = outcomeOf(store.kv.scan({ timeoutMs: 2_000 })[Symbol.asyncIterator]().next())
  await store.pass(1_500)
  store.router.routes.learn(0, 2, { start: '', end: 'h' })
  await store.pass(300)
  expect(page.state).toBe('waits')
  await store.pass(200)
  expect(page.state).toBe('TIMEOUT')
})
