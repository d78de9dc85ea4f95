// The leader of a shard knows only the log of a new replica, which is complete once it has stored a snapshot. The restore
// may take long or fail, and a voter serves nothing before its end.
import { pause } from '../../pause.ts'
import type { Store } from '../../replica/store.ts'
import type { AdminRequest } from '../../protocol/admin.ts'
import type { ShardMap } from '../../protocol/shard-map.ts'

/** The other moves wait for the answer. */
const WAIT_MAX_MS = 1_000
const LOOK_EVERY_MS = 50

/**
 * Whether this host has the replica for a move. One that may vote next also has to have restored its snapshot. If every majority
 * will need it, it has to apply soon all that it now knows to be committed. No repair waits for that: under load a backlog may never
 * shrink.
 */
export async function isReady(
  store: Store,
  { shards }: ShardMap,
  { shard, mayVoteNext }: AdminRequest & { readonly op: 'prepare' },
): Promise<boolean> {
  const served = store.replica(shard)
  if (served === undefined || mayVoteNext !== true) return served !== undefined
  const { replica } = served
  const { commitIndex, firstIndex } = replica.consensus()
  const isNeeded = (shards[shard]?.move?.to.length ?? 0) <= 2
  const neededIndex = isNeeded ? commitIndex : firstIndex - 1
  for (
    let waitedMs = 0;
    replica.consensus().appliedIndex < neededIndex;
    waitedMs += LOOK_EVERY_MS
  ) {
    if (waitedMs >= WAIT_MAX_MS) return false
    await pause(store.host.clock, LOOK_EVERY_MS)
    if (store.replica(shard) !== served) return false
  }
  return true
}
