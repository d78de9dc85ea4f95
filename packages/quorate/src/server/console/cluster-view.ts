// The state of a whole cluster for the console: shards from the store, and processes from each host.
import type { KvStatus } from '@quorate/kv'
import { lacksQuorum } from '../../membership/availability.ts'
import type { ClusterOverview } from '../../membership/overview-types.ts'
import { storeLimitShare } from '../../membership/stores.ts'
import { findingsOf } from './findings.ts'
import type { HostReport } from './host-reports.ts'
import type { ClusterView, HostView, ShardSummary, ShardView } from './view.ts'

type Settings = Pick<ClusterView, 'consensus' | 'storage'> & {
  readonly replaceAfterMs?: number | undefined
}

/** Combines what the hosts have reported. The summary and the rows derive from the same replicas, so they agree. */
export function clusterViewOf(
  { status, overview }: { readonly status: KvStatus; readonly overview: ClusterOverview },
  reports: ReadonlyMap<string, HostReport>,
  { replaceAfterMs, ...choice }: Settings,
  stores: ClusterView['stores'] = [],
): ClusterView {
  const replicasOf = new Map(overview.hosts.map(({ id }): [string, ShardView[]] => [id, []]))
  const shards = status.shards.map((one): ShardSummary => {
    const { shard, term, algorithm, keys, bytes, replicas } = one
    for (const { host, role, commitIndex, appliedIndex } of replicas)
      replicasOf.get(host)?.push({ shard, role, epoch: term, commitIndex, appliedIndex, keys })
    const hasQuorum = !lacksQuorum(status, one)
    // The followers of a hibernating shard still name a frozen host as their leader.
    const leader =
      hasQuorum && replicas.some(({ host }) => host === one.leader) ? one.leader : undefined
    const commitIndex = Math.max(0, ...replicas.map((replica) => replica.commitIndex))
    return { shard, leader, hasQuorum, term, algorithm, keys, bytes, commitIndex }
  })
  const hosts = overview.hosts.map(({ id, state, reachable, address, shards: holds }): HostView => {
    const { pid = 0, upSeconds = 0, memoryBytes = 0, activity } = reports.get(id) ?? {}
    const known = status.hosts.find((host) => host.id === id)
    const { usedBytes, quotaBytes } = known ?? {}
    const { diskBytes, diskFreeBytes } = activity ?? {}
    const usage = { memoryBytes, usedBytes, quotaBytes, diskBytes, diskFreeBytes }
    return {
      id,
      state,
      reachable,
      verdict: known?.progress?.verdict,
      address,
      shards: replicasOf.get(id) ?? [],
      holds,
      pid,
      upSeconds,
      ...usage,
      stores: known && storeLimitShare(known) !== undefined ? known.stores : undefined,
    }
  })
  const { underReplicated, moves, jobs, paused, mapError } = overview
  const { cluster, replicationFactor, failuresTolerated } = status
  const leaderless = shards.filter(({ leader }) => leader === undefined).map(({ shard }) => shard)
  const redundancy = { replicationFactor, failuresTolerated, underReplicated, leaderless }
  const view = {
    cluster,
    ...choice,
    consensus: status.consensus?.algorithm ?? choice.consensus,
    hosts,
    shards,
    stores,
    ...redundancy,
    moves,
    jobs,
    paused,
    mapError,
  }
  return { ...view, findings: findingsOf(view, status, replaceAfterMs) }
}
