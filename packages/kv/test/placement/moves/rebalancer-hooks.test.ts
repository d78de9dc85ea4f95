// The store's hooks for the rebalancer: measuring ranges, and fencing a shard at the end of a move.
import type { RebalancerHooks, RebalancerTools } from '@quorate/cluster/internal'
import { silentLogger } from '@quorate/core'
import { expect, test } from 'vitest'
import { mapWith } from '../../../../cluster/test/support/maps.ts'
import type { MoverOptions } from '../../../src/placement/managed-options.ts'
import { rebalancerHooks } from '../../../src/placement/rebalancer-hooks.ts'
import { decodeAdmin } from '../../../src/protocol/admin.ts'
import type { Store } from '../../../src/replica/store.ts'
import { ManualClock } from '../../support/manual-clock.ts'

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
