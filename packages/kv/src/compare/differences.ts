// Reports replicas that differ in the log and in a metric, whether the comparison was periodic or requested.
import type { Counter } from '@quorate/core'
import type { Store } from '../replica/store.ts'
import type { ShardComparison } from '../protocol/compare.ts'

const counters = new WeakMap<Store, Counter>()

/** The counter of a store, which the first call registers. */
export function differingReplicas(store: Store): Counter {
  const counter =
    counters.get(store) ??
    store.host.metrics.counter(
      'kv_replicas_differing_total',
      'replicas whose state differed from the majority of their shard',
      { store: store.name },
    )
  counters.set(store, counter)
  return counter
}

/** Logs and counts what a comparison has found. */
export function reportDifferences(store: Store, found: ShardComparison): void {
  const { logger } = store.host
  const { shard, revision, replicas } = found
  logger.debug({ store: store.name, shard, revision, replicas }, 'replicas are compared')
  for (const { host, result, error } of replicas) {
    if (result === 'equal' || result === 'unknown') continue
    differingReplicas(store).add(1)
    const fields = { store: store.name, shard, revision, host }
    if (result === 'restored') logger.warn(fields, 'a replica differed and was restored')
    else logger.error({ ...fields, reason: error }, 'a replica differs from the others')
  }
}
