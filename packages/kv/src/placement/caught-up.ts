// The leader of a shard knows only the log of a new replica, which is complete once it has stored a snapshot. The restore
// may take long or fail, and a voter serves nothing before its end.
import type { NodeId, ShardId } from '@quorate/core'
import { pause } from '../pause.ts'
import type { Store } from '../store/store.ts'
import type { AdminRequest } from './admin.ts'
import type { ShardMap } from './shard-map.ts'

/** The other moves wait for the answer. */
const WAIT_MAX_MS = 1_000
const LOOK_EVERY_MS = 50

/**
 * Whether this host has the replica for a move. A learner also has to have restored its snapshot. If every majority will need a
 * replica, or it is to lead, it has to apply soon all that it now knows to be committed. No other one waits for that: under
 * load a backlog may never shrink.
 */
export async function isReady(
  store: Store,
  { shards }: ShardMap,
  { shard, isLearner = false, isSuccessor = false }: AdminRequest & { readonly op: 'prepare' },
): Promise<boolean> {
  const served = store.replica(shard)
  if (served === undefined || !(isLearner || isSuccessor)) return served !== undefined
  const { replica } = served
  const { commitIndex, firstIndex } = replica.consensus()
  const isNeeded = isSuccessor || (shards[shard]?.move?.to.length ?? 0) <= 2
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

/** Those of some hosts that could lead a shard at once. A leader with a backlog answers nothing until it has applied it. */
export async function withoutBacklog(
  shard: ShardId,
  hosts: readonly NodeId[],
  ask: (id: NodeId, request: AdminRequest) => Promise<unknown>,
): Promise<readonly NodeId[]> {
  const request = { op: 'prepare', shard, isSuccessor: true } as const
  const answers = await Promise.allSettled(hosts.map((id) => ask(id, request)))
  return hosts.filter((_, at) => answers[at]?.status === 'fulfilled')
}
