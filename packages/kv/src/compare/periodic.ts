// Compares the replicas of the shards that this host leads from time to time, and restores those that differ,
// so that a defect or damage in memory does not stay until that replica leads.
import { isQuorateError } from '@quorate/core'
import type { Timer, Unsubscribe } from '@quorate/core'
import type { ShardReplica } from '../replica/shard-replica.ts'
import type { Store } from '../replica/store.ts'
import { compareReplicas } from './comparison.ts'
import { differingReplicas } from './differences.ts'
import type { ShardComparison } from '../protocol/compare.ts'

/** How long the comparison of one shard may take. */
const TIMEOUT_MS = 300_000

/** Compares every `everyMs` milliseconds, until the returned function is called. */
export function comparePeriodically(store: Store, everyMs: number): Unsubscribe {
  const { clock, logger } = store.host
  // An alert sees the first increase only of a counter that was at 0 before.
  differingReplicas(store)
  /** Where each shard was equal: without a command since then it still is. */
  const equalAt = new WeakMap<ShardReplica, number>()
  let timer: Timer
  let isClosed = false
  const compare = async (served: ShardReplica): Promise<void> => {
    const { machine, replica } = served
    if (replica.consensus().role !== 'leader' || equalAt.get(served) === machine.revision) return
    try {
      const found = await compareReplicas(store, served, true, TIMEOUT_MS)
      if (isEqual(found)) equalAt.set(served, found.revision)
    } catch (error) {
      // It leads no longer, or has no quorum: the next leader compares, or the next round.
      if (!isQuorateError(error)) throw error
      logger.debug({ error, shard: machine.shard }, 'replicas are not compared')
    }
  }
  const round = async (): Promise<void> => {
    for (const served of store.served()) {
      if (isClosed) return
      await compare(served)
    }
  }
  const again = (): void => {
    if (isClosed) return
    timer = clock.setTimer(everyMs, () => void round().finally(again))
  }
  again()
  return () => {
    isClosed = true
    timer.cancel()
  }
}

/** Whether all replicas were compared, and none differed. */
function isEqual({ replicas }: ShardComparison): boolean {
  return replicas.every(({ result }) => result === 'equal')
}
