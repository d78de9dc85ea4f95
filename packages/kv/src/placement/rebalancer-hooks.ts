// What a store adds to the cluster's rebalancer: splits, merges and reshards, and the fence that ends a move.
import { REPLACE_AFTER_MS, obstacleOf } from '@quorate/cluster/internal'
import type { RebalancerHooks, RebalancerTools } from '@quorate/cluster/internal'
import type { CallOptions, ShardId } from '@quorate/core'
import { encodeAdmin } from '../protocol/admin.ts'
import type { ShardMapChange } from '../protocol/map-changes.ts'
import { decodeFeedPage } from '../protocol/range-feed.ts'
import type { Store } from '../replica/store.ts'
import type { MoverOptions } from './managed-options.ts'
import { RangeWeights } from './range-weights.ts'
import { mayFence } from './ranges/ownership-checks.ts'
import { SPLIT_BYTES } from './ranges/range-planner.ts'
import { StalledSplits } from './ranges/range-transfer.ts'
import type { RangeTransferContext } from './ranges/range-transfer.ts'
import { Ranges } from './ranges/ranges.ts'
import { RangeTransfers } from './ranges/transfer-scheduler.ts'
import { KeyHandovers } from './reshard/key-handovers.ts'

/** The hooks of a store, for one rebalancer. */
export function rebalancerHooks(
  store: Store,
  options: MoverOptions,
  tools: RebalancerTools,
): RebalancerHooks {
  const { host, router, routes } = store
  const weights =
    routes.ranged && options.ranges !== false
      ? new RangeWeights(options.ranges?.splitBytes ?? SPLIT_BYTES)
      : undefined
  const ranges = new Ranges({
    store,
    options: options.ranges ?? {},
    change: tools.change,
    fits: tools.fits,
    onStatus: (placement, status) => weights?.update(placement, status),
  })
  const stalled = new StalledSplits(host.clock, options.replaceAfterMs ?? REPLACE_AFTER_MS)
  const context = transferContext(store, tools, stalled)
  const transfers = new RangeTransfers(context, host.logger)
  return {
    handovers: new KeyHandovers(context, store.quota),
    reset() {
      stalled.reset()
      ranges.reset()
      weights?.reset()
    },
    resume: (placement) => transfers.resume(placement),
    plan: (placement) => ranges.look(placement),
    measure: async (placement) => weights?.update(placement, await store.keyStatus(tools.step)),
    weights: () => weights?.current,
    addObstacles(placement, obstacles) {
      for (const [shard, cause] of placement.paused ? [] : ranges.postponed)
        obstacles.set(`split of shard ${shard}`, { cause })
      for (const [shard, { handover, forgetting }] of placement.shards.entries()) {
        if ((handover ?? forgetting) === undefined) continue
        const error = transfers.lastError(shard)
        if (error !== undefined)
          obstacles.set(`shard ${shard}`, { ...obstacleOf(error), isCopying: true })
      }
    },
    async beforeComplete(shard, held) {
      if (!(await mayFence(store, shard, held, tools.step))) return
      const fence = encodeAdmin({ op: 'fence', shard, epoch: held.epoch + 1 })
      await router.admin(routes.route(shard), fence, tools.step, `fence of shard ${shard}`)
    },
    copied: () => [...transfers.copied],
    idle: () => transfers.idle(),
  }
}

function transferContext(
  store: Store,
  tools: RebalancerTools,
  stalled: StalledSplits,
): RangeTransferContext {
  return {
    router: store.router,
    timeMs: () => store.timeMs(),
    isTimeAgreed: () => store.isTimeAgreed(),
    aheadMs: async (shard: ShardId, within: CallOptions) =>
      (await tools.group(shard, within)).aheadMs,
    readFeed: async (request, within) =>
      decodeFeedPage(
        await store.router.admin(
          store.routes.route(request.shard),
          encodeAdmin(request),
          within,
          'copying changed keys',
        ),
      ),
    commandBytesMax: store.commandBytesMax,
    limitRate: async (bytes: number, isUrgent: boolean) => {
      if (isUrgent) tools.limiter.owe(bytes)
      else await tools.limiter.wait(bytes, tools.signal)
      tools.copied.add(bytes)
    },
    stalled,
    change: async (command: ShardMapChange) => {
      await tools.change(command)
      if (command.type !== 'abandoned') return
      const message = 'a split was abandoned, since its new shard had no leader; split again'
      store.host.logger.warn({ shard: command.shard }, message)
    },
    isStopped: () => tools.signal.aborted,
    signal: tools.signal,
  }
}
