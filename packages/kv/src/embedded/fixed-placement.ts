// Starts the replicas of an unmanaged store, whose shards stay where the partitioner has placed them.
import type { HostIdentity } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import { shardsOf } from '../replica/initial-placement.ts'
import type { Store } from '../replica/store.ts'

/** Starts every replica that the partitioner places on this host. */
export async function startFixedPlacement(
  store: Store,
  identity: HostIdentity,
  start: (shard: ShardId, members: readonly NodeId[] | undefined) => Promise<void>,
): Promise<void> {
  const { host, partitioner } = store
  const { state, layout } = identity.record
  const stored = new Set(host.stored())
  const shards = shardsOf(partitioner).map(({ owners }, shard) => {
    return { shard, owners, isStored: stored.has(store.group(shard)) }
  })
  const mine = shards.filter(({ owners }) => owners.includes(host.id))
  // A member may have voted in a group that it lacks, which matters if the group has other voters.
  const bootstraps = (owners: readonly NodeId[]): boolean =>
    state === 'bootstrapping' || (state === 'member' && owners.length === 1)
  const startEach = async (areStored: boolean): Promise<void> => {
    const started = await Promise.allSettled(
      mine
        .filter(({ isStored }) => isStored === areStored)
        .map(({ shard, owners }) => start(shard, bootstraps(owners) ? owners : undefined)),
    )
    const failed = started.find((outcome) => outcome.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }
  await startEach(true)
  // If the host record has no layout, the groups themselves are the evidence.
  const matches = shards.every(({ shard, owners, isStored }) =>
    owners.includes(host.id)
      ? store.replica(shard)?.replica.consensus().membership.voters.toSorted().join() ===
        owners.toSorted().join()
      : !isStored,
  )
  if (layout === undefined && state !== 'joining' && host.mayLackGroups !== true) {
    if (shards.some(({ owners, isStored }) => isStored !== owners.includes(host.id)))
      checkOwners(store)
    checkShardCount(store, mine.at(-1)?.shard ?? -1)
  }
  await startEach(false)
  // On a full disk the record is written later.
  await identity.complete(matches && mine.length > 0).catch(() => undefined)
}

/** Refuses a partitioner with more or fewer shards than the stored groups show: keys would map to other shards. */
function checkShardCount(store: Store, lastOwned: ShardId): void {
  const { host, name, partitioner } = store
  const ofShard = new RegExp(`^${name}-(\\d+)$`)
  const last = host
    .stored()
    .reduce((most, group) => Math.max(most, Number(ofShard.exec(group)?.[1] ?? -1)), -1)
  const hasWrites = store.replicas().some((replica) => replica.consensus().lastIndex > 1)
  if (last < store.routes.all.length && (last >= lastOwned || !hasWrites)) return
  const message =
    `the partitioner has ${partitioner.shards} shards and ends at shard ${lastOwned} on host ${host.id}, but the stored data ends at shard ${last}: ` +
    'use the partitioner that the store was created with, or rejoin if this is that partitioner'
  throw new QuorateError('INVALID_OPTIONS', message)
}

/** Refuses a partitioner whose new owners of a shard could bootstrap it again, without its keys. */
function checkOwners(store: Store): void {
  for (const [shard, { owners }] of shardsOf(store.partitioner).entries()) {
    const membership = store.replica(shard)?.replica.consensus().membership
    // Only the first membership comes from the partitioner: recovery from a lost majority leaves one voter.
    if (membership?.version !== 1) continue
    const { voters } = membership
    if (owners.filter((id) => voters.includes(id)).length * 2 >= owners.length) continue
    const message =
      `the partitioner places shard ${shard} on ${owners.join(', ')}, but it is stored on ${voters.join(', ')}: ` +
      'an unmanaged store must keep the members and replicas that it was created with'
    throw new QuorateError('INVALID_OPTIONS', message)
  }
}
