// Starts the replicas of an unmanaged store, whose shards stay where the partitioner has placed them.
import { QuorateError } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { HostIdentity } from '../identity/host-identity.ts'
import { shardsOf } from '../replica/store.ts'
import type { Store } from '../replica/store.ts'

/** Starts every replica that the partitioner places on this host. */
export async function startFixedPlacement(
  store: Store,
  identity: HostIdentity,
  start: (shard: ShardId, members: readonly NodeId[] | undefined) => Promise<void>,
): Promise<void> {
  const { host, partitioner } = store
  const { state, layout } = identity.record
  const stored = new Set(host.stored?.())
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
  // Data of release 0.1.0 has no stored layout: the groups themselves are the evidence.
  const matches =
    shards.every(({ owners, isStored }) => isStored === owners.includes(host.id)) &&
    !stored.has(store.group(shards.length))
  if (layout === undefined && !matches) checkOwners(store)
  await startEach(false)
  // On a full disk the record is written later.
  await identity.complete(matches && mine.length > 0).catch(() => undefined)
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
