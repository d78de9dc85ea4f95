// Which shards have no quorum. The leader that replicas name does not show that: a hibernating shard keeps its
// leader, however many of its hosts are frozen.
import type { KvStatus, ShardStatus } from '@quorate/kv'

/** The voters of a shard; those of the shard map if none of its replicas answered. */
export function votersOf({ voters, owners }: ShardStatus): readonly string[] {
  return voters.length > 0 ? voters : owners
}

function silentVoters({ hosts }: KvStatus, shard: ShardStatus): readonly string[] {
  return votersOf(shard).filter((id) =>
    hosts.some(
      ({ id: host, reachable, progress }) =>
        host === id &&
        (!reachable ||
          (progress?.verdict === 'stalled' && (progress.group ?? shard.group) === shard.group)),
    ),
  )
}

/** Whether at least half of the voters of a shard did not answer or have stalled. */
export function lacksQuorum(status: KvStatus, shard: ShardStatus): boolean {
  const { length } = silentVoters(status, shard)
  return length > 0 && length * 2 >= votersOf(shard).length
}

/** Which of some shards have no quorum, and which hosts they lack; `undefined` if all have one. */
export function missingQuorums(
  status: KvStatus,
  among: readonly ShardStatus[] = status.shards,
): string | undefined {
  const lost = among.filter((shard) => lacksQuorum(status, shard))
  if (lost.length === 0) return undefined
  const silent = [...new Set(lost.flatMap((shard) => silentVoters(status, shard)))].toSorted()
  const shards = shardList(lost.map(({ shard }) => shard))
  const hasStalled = status.hosts.some(({ id, reachable }) => reachable && silent.includes(id))
  return `no quorum in ${shards}: ${silent.join(', ')} ${hasStalled ? 'stalled or ' : ''}did not answer`
}

/** What the hosts wait for, if none that responds has started, as before the bootstrap. That is no loss of a quorum. */
export function awaitedStart({ hosts }: KvStatus): string | undefined {
  const reasons = hosts.filter(({ reachable }) => reachable).map(({ notStarted }) => notStarted)
  return reasons.includes(undefined) ? undefined : reasons[0]
}

/** `shard 1`, or `shards 1, 2`. */
export function shardList(shards: readonly number[]): string {
  return `${shards.length === 1 ? 'shard' : 'shards'} ${shards.join(', ')}`
}

/** Whether at least half of the voters of the shard map are unavailable. */
export function mapLacksQuorum({ map }: Pick<KvStatus, 'map'>): boolean {
  return map !== undefined && map.available.length * 2 <= map.voters.length
}

/** Whether the status is that of a composed store, all of whose shards belong to sets. */
export function isKeyless({ shards }: KvStatus): boolean {
  return shards.length === 0
}
