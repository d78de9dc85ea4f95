// Reads the progress of rebuilds, moves, reshards, migrations and index builds from the replicas of this host.
import type { Replica, ShardId } from '@quorate/core'
import { snapshotProgressOf } from '@quorate/runtime/internal'
import type { OperationStatus } from '../api/status.ts'
import { isSetShard } from '../map/shards.ts'
import { isRunning, shardsIn, subjectOf } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { placedGroups } from '../sets/jobs.ts'
import type { ReconcilerContext } from './context.ts'
import { replicaOf } from './replica-progress.ts'

/** A copy whose size is only estimated stays at this progress until it ends. */
const NEARLY_DONE = 0.99

/** All operations that this host knows of, with their remaining time. */
export function localOperations(
  context: ReconcilerContext,
  placement: ShardMap,
): readonly OperationStatus[] {
  const { store, sets } = context
  const host = store.host.id
  const [voting, incoming]: [Replica[], Replica[]] = [[], []]
  for (const [shard, { voters }] of placedGroups(placement)) {
    const replica = replicaOf(context, shard)
    if (replica?.status !== 'open') continue
    if (voters.includes(host)) voting.push(replica)
    else if (snapshotProgressOf(replica) !== undefined) incoming.push(replica)
  }
  const own = [
    ...copyOf('rebuild', voting),
    ...copyOf('move', incoming),
    ...[...sets.stores].flatMap((monitor) => monitor.operations()),
  ]
  return sets.operations.observe([
    ...own.map((operation) => ({ ...operation, host })),
    ...(placement.reshards ?? []).filter(isRunning).map((reshard) => {
      // A paused reshard completes its running step, whose pace says nothing about its end.
      const running = placement.paused ? 0 : stepProgress(context, reshard)
      return {
        kind: 'reshard' as const,
        subject: subjectOf(reshard.store),
        step: placement.paused ? 'paused' : 'copying',
        progress: (reshard.floors.length + running) / reshard.steps,
      }
    }),
  ])
}

/** Copying and loading differ in pace, so each is a step. Replicas count alike, because a size is unknown until its copy begins. */
function copyOf(kind: 'rebuild' | 'move', replicas: readonly Replica[]): OperationStatus[] {
  if (!replicas.some(snapshotProgressOf)) return []
  const parts = replicas.map((replica) => {
    const snapshot = snapshotProgressOf(replica)
    if (snapshot === undefined) {
      const { appliedIndex, isJoining, membership } = replica.consensus()
      const waits = appliedIndex === 0 && (isJoining === true || membership.voters.length === 0)
      return { copied: waits ? 0 : 1, loaded: waits ? 0 : 1 }
    }
    const part = Math.min(NEARLY_DONE, snapshot.bytes / Math.max(1, snapshot.sizeBytes))
    return snapshot.isLoading ? { copied: 1, loaded: part } : { copied: part, loaded: 0 }
  })
  const isCopying = parts.some(({ copied }) => copied < 1)
  const progress = mean(parts.map(({ copied, loaded }) => (isCopying ? copied : loaded)))
  return [{ kind, subject: 'replicas', step: isCopying ? 'copying' : 'loading', progress }]
}

/** Compares the new shards of the running step with old ones, as far as this host has replicas of both. */
function stepProgress({ store, sets }: ReconcilerContext, reshard: Reshard): number {
  const { from, to, steps, floors } = reshard
  const bytesOf = (shard: ShardId): number | undefined =>
    isSetShard(shard) ? sets.running(shard)?.bytes?.() : store.replica(shard)?.machine?.info().bytes
  const meanBytes = (shards: readonly ShardId[]): number =>
    mean(shards.flatMap((shard) => bytesOf(shard) ?? []))
  const oldBytes =
    meanBytes(shardsIn(from, reshard, floors.length)) ||
    meanBytes(shardsIn(from, reshard, floors.length, steps))
  const newBytes = meanBytes(shardsIn(to, reshard, floors.length))
  return oldBytes && Math.min(NEARLY_DONE, (newBytes * to.shards) / (oldBytes * from.shards))
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length)
}
