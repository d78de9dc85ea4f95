// The store's hooks for the rebalancer: measuring ranges, reporting failed transfers, and fencing a shard at the end of a move.
import { setImmediate } from 'node:timers/promises'
import type { RebalancerHooks, RebalancerTools } from '@quorate/cluster/internal'
import { silentLogger } from '@quorate/core'
import { mapWith } from '@quorate/test-support/cluster/maps'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { expect, test } from 'vitest'
import { RECOVERY_HANDOVER } from '../../../src/machine/ownership.ts'
import type { MoverOptions } from '../../../src/placement/managed-options.ts'
import { rebalancerHooks } from '../../../src/placement/rebalancer-hooks.ts'
import { decodeAdmin } from '../../../src/protocol/admin.ts'
import type { Store } from '../../../src/replica/store.ts'

function hooksWith(options: MoverOptions): { hooks: RebalancerHooks; calls: unknown[] } {
  const calls: unknown[] = []
  const store = {
    host: { clock: new ManualClock(), logger: silentLogger },
    keyStatus: async () => (calls.push('status'), { shards: [] }),
    routes: { ranged: true, route: (shard: number) => ({ shard }) },
    router: {
      admin: async (_: unknown, payload: Uint8Array) => calls.push(decodeAdmin(payload)),
      query: async () => ({ ownership: {} }),
    },
  }
  return {
    hooks: rebalancerHooks(store as unknown as Store, options, {} as RebalancerTools),
    calls,
  }
}

test.each([
  [undefined, ['status']],
  [false, []],
] as const)('planning with ranges: %s makes the calls %j', async (ranges, expected) => {
  const { hooks, calls } = hooksWith({ ranges })
  await hooks.plan(mapWith({}))
  expect(calls).toEqual(expected)
})

test('a shard is fenced at its next epoch before a move completes', async () => {
  const { hooks, calls } = hooksWith({})
  await hooks.beforeComplete(0, { epoch: 1, voters: ['a'] })
  expect(calls).toEqual([{ op: 'fence', shard: 0, epoch: 2 }])
})

test.each([
  ['a transfer', { handover: { id: 7, to: 0, start: '80' } }],
  ['the cleanup after a transfer', { forgetting: 7 }],
  ['the cleanup after a recovery', { forgetting: RECOVERY_HANDOVER }],
])('%s has an obstacle while it fails, but not during a long retry', async (_, work) => {
  let nowMs = 0
  let fail: ((error: Error) => void) | undefined
  const call = (): Promise<never> => new Promise((_resolve, reject) => (fail = reject))
  const clock = { now: () => nowMs }
  const routes = { route: () => ({}) }
  const router = { clock, routes, query: call, propose: call }
  const store = { host: { clock, logger: silentLogger }, routes, router }
  const tools = { signal: new AbortController().signal } as RebalancerTools
  const hooks = rebalancerHooks(store as unknown as Store, {}, tools)
  const shards = [{ epoch: 1, voters: ['a'], range: { start: '' }, ...work }]
  const map = { ...mapWith({}), shards }
  const checkAfter = (ms: number): unknown => {
    nowMs += ms
    const obstacles = new Map<string, { cause: string }>()
    hooks.resume(map)
    hooks.addObstacles(map, obstacles)
    return obstacles.get('shard 0')
  }
  expect(checkAfter(0)).toBeUndefined()
  for (let attempt = 0; attempt < 4; attempt++) {
    await setImmediate()
    fail?.(new Error('no quorum'))
    await hooks.idle()
    for (const ms of [1_000, 60_000])
      expect(checkAfter(ms)).toEqual({ cause: 'no quorum', isCopying: true })
  }
  expect(checkAfter(120_000)).toBeUndefined()
})
