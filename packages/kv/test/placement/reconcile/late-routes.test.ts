// How long a host without the map waits for the routes of another.
import { sleep } from '@quorate/core/internal'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { FallbackRoutes } from '../../../src/placement/reconcile/fallback-routes.ts'
import { storeOf } from '../../../src/create-kv.ts'
import { initialShardMap } from '../../../src/placement/map/initial-map.ts'

test('a host that was late gets more time until its routes come in time again', async () => {
  const still = new StillHosts('a', 'b')
  const store = storeOf(await still.store('a'))
  await still.store('b')
  const withoutMap = new FallbackRoutes({
    store,
    isOver: () => false,
    placement: () => initialShardMap(store.partitioner, ['a']),
    inTurn: (change) => change(),
    reopenReplica: () => Promise.resolve(),
  })
  const limits: number[] = []
  const ask = store.ask.bind(store)
  for (const delayMs of [4_000, 4_000, 4_000, 0, 0]) {
    store.ask = async (to, request) => {
      if (request.kind !== 'map') return ask(to, request)
      limits.push(request.timeoutMs)
      await sleep(still.clock, Math.min(delayMs, request.timeoutMs))
      if (delayMs < request.timeoutMs) return ask(to, request)
      const error = { message: '', leader: undefined, epoch: 0, retryable: true }
      return { ok: false, mapVersion: 0, error: { ...error, code: 'OUTCOME_UNKNOWN' } }
    }
    await still.run(withoutMap.look(['b']))
  }
  expect(limits).toEqual([3_000, 12_000, 12_000, 12_000, 3_000])
})
