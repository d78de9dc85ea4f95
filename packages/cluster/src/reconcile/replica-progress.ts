// Tells the leader of the shard map whether this host's replicas make progress, so that no move relies on one that does not.
import type { LogIndex, Replica, ShardId } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { JobReport } from '../hosts/administration.ts'
import { isSetShard, placementOf } from '../map/shards.ts'
import { THE_MAP } from '../protocol/admin.ts'
import type { FailedReplicas, PlacementRequest, ReplicaProgress } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { placedGroups } from '../sets/jobs.ts'
import { isVoting } from '../sets/status.ts'
import type { ReconcilerContext } from './context.ts'

/** The other moves wait for the answer. */
const WAIT_MAX_MS = 1_000
const LOOK_EVERY_MS = 50

/** The verdict on this host, for its report. `incoming`: the groups that are moving here. */
export function hostProgress(
  context: ReconcilerContext,
  incoming: () => readonly ShardId[],
): Pick<FailedReplicas, 'verdict' | 'applied'> {
  const verdict = context.store.host.health().progress?.verdict
  if (verdict !== 'stalled') return verdict === 'slow' ? { verdict } : {}
  const indexOf = (shard: ShardId): LogIndex =>
    replicaOf(context, shard)?.consensus().appliedIndex ?? 0
  return { verdict, applied: incoming().map((shard) => [shard, indexOf(shard)]) }
}

/** This host's part in the running jobs, for the status. */
export function jobReport(context: ReconcilerContext, placement: ShardMap): JobReport {
  const applied: [number, LogIndex][] = []
  const counts = { replicas: 0, rebuilding: 0 }
  for (const [shard, { voters, move }] of placedGroups(placement)) {
    const replica = replicaOf(context, shard)
    const status = replica?.status === 'open' ? replica.consensus() : undefined
    if (move && status) applied.push([move.id, status.appliedIndex])
    if (!voters.includes(context.store.host.id)) continue
    counts.replicas++
    if (status?.isJoining === true || status?.membership.voters.length === 0) counts.rebuilding++
  }
  const { copied = [], stuck = [] } = context.map()?.rebalancer?.jobs ?? {}
  const services = [...context.sets.services.values()].flatMap((service) => {
    const cause = service.stuck?.()
    return cause === undefined ? [] : [[service.name, cause] as const]
  })
  return {
    applied,
    ...counts,
    copied,
    stuck: [...stuck, ...services],
    leaderZone: context.leaderZone,
  }
}

/** Whether a replica would count in the next membership of its group. */
export async function replicaProgress(
  context: ReconcilerContext,
  { shard, appliedIndex, isVoter }: PlacementRequest & { readonly op: 'progress' },
): Promise<ReplicaProgress> {
  if (context.store.host.health().progress?.verdict === 'stalled') return { problem: 'stalled' }
  const replica = replicaOf(context, shard)
  // A learner is admitted by its promotion.
  if (replica?.status !== 'open' || (isVoter && !isVoting(replica))) return { problem: 'joining' }
  return (await appliesSoon(context, shard, replica, appliedIndex)) ? {} : { problem: 'behind' }
}

/**
 * Whether this host has the replica for a move. One that may vote next must also have restored its snapshot, which its leader
 * cannot see. If every majority will need it, it must soon apply all that it now knows to be committed.
 */
export async function isReady(
  context: ReconcilerContext,
  placement: ShardMap,
  { shard, mayVoteNext }: PlacementRequest & { readonly op: 'prepare' },
): Promise<boolean> {
  const replica = replicaOf(context, shard)
  if (replica === undefined || mayVoteNext !== true) return replica !== undefined
  const { commitIndex, firstIndex } = replica.consensus()
  const isNeeded = (placementOf(placement, shard)?.move?.to.length ?? 0) <= 2
  return appliesSoon(context, shard, replica, isNeeded ? commitIndex : firstIndex - 1)
}

async function appliesSoon(
  context: ReconcilerContext,
  shard: ShardId,
  replica: Replica,
  index: LogIndex,
): Promise<boolean> {
  for (let waitedMs = 0; replica.consensus().appliedIndex < index; waitedMs += LOOK_EVERY_MS) {
    if (waitedMs >= WAIT_MAX_MS) return false
    await sleep(context.store.host.clock, LOOK_EVERY_MS)
    if (replicaOf(context, shard) !== replica) return false
  }
  return true
}

/** This host's replica of a shard, or of {@link THE_MAP}. */
export function replicaOf(context: ReconcilerContext, shard: ShardId): Replica | undefined {
  if (shard === THE_MAP) return context.map()?.replica
  return (isSetShard(shard) ? context.sets.running(shard) : context.store.replica(shard))?.replica
}
