// Copies reshards, and changes of the replication factor and the consensus algorithm, to the address table. The next start
// checks its options against that table, before it can read the shard map.
import { confirmedReshards, named, reshardsOf } from '@quorate/cluster/internal'
import type { Closeable } from '@quorate/core'
import type { ClusterPlan } from '../membership/host-table.ts'
import type { HostParts } from './host-parts.ts'

const FOLLOW_MS = 1_000

/**
 * The plan with the changes that the store knows of. A host on an empty disk may also have learnt the initial algorithm
 * and number of shards.
 */
export function currentPlan(plan: ClusterPlan, kv: HostParts['kv']): ClusterPlan {
  const { algorithms = plan.algorithms } = kv.identity.status()
  const { replicasOverride = plan.replicasOverride } = kv
  const known = confirmedReshards(kv.cluster) ?? plan.reshards
  const reshards = known?.length === 0 ? undefined : known
  const consensus = algorithms?.[0] ?? plan.consensus
  const shards = reshardsOf({ reshards }, undefined)[0]?.from.shards ?? plan.shards
  return { ...plan, consensus, shards, algorithms, replicasOverride, reshards }
}

/** Calls `save` whenever the plan has changed, one call at a time. A failed call is repeated. */
export function followPlan(
  { host, kv }: Pick<HostParts, 'host' | 'kv'>,
  initial: ClusterPlan,
  save: (plan: ClusterPlan) => void | Promise<void>,
): Pick<Closeable, 'close'> {
  let saved = initial
  let lane = Promise.resolve()
  const saveChanges = async (): Promise<void> => {
    const plan = currentPlan(saved, kv)
    if (JSON.stringify(plan) === JSON.stringify(saved)) return
    await save(plan)
    saved = plan
  }
  const update = (): void => {
    lane = lane
      .then(saveChanges)
      .catch((error: unknown) => host.logger.debug({ error }, 'the address table is not saved yet'))
  }
  const poll = (): void => {
    update()
    if (host.status === 'open') timer = host.clock.setTimer(FOLLOW_MS, poll)
  }
  let timer = host.clock.setTimer(FOLLOW_MS, poll)
  const unsubscribe = kv.cluster?.onChange(update)
  return named('the address table', {
    close() {
      timer.cancel()
      unsubscribe?.()
      update()
      return lane
    },
  })
}
