// A replica that an operator has made the whole group may have missed the end of a move. Its shard then has an older
// epoch than the map, and refuses all writes. Any other shard gets an epoch before the map does.
import type { CallOptions, ShardId } from '@quorate/core'
import { rangeFromJson, sameRange } from '../machine/key-range.ts'
import type { ShardReplica } from '../store/shard-replica.ts'
import type { Store } from '../store/store.ts'
import { answerForGroup } from './group-requests.ts'
import type { ShardMap, ShardPlacement } from './shard-map.ts'

const TIMEOUT_MS = 5_000

/** Gives the epoch of the map to each shard that this host leads and that has missed it. */
export function raiseEpochs(store: Store, { shards }: ShardMap): void {
  for (const [shard, held] of shards.entries()) {
    // A group on other hosts than those of the map may be a second one, which its old epoch keeps from taking writes.
    if (!held.voters.includes(store.host.id)) continue
    const served = store.replica(shard)
    if (served === undefined || !lacksOnlyEpoch(store, served, held)) continue
    const raise = async (): Promise<void> => {
      // A new leader may not have applied its log yet.
      await served.replica.readBarrier('quorum', { timeoutMs: TIMEOUT_MS })
      if (!lacksOnlyEpoch(store, served, held)) return
      await answerForGroup(store, { op: 'fence', shard, epoch: held.epoch }, TIMEOUT_MS)
    }
    raise().catch((error: unknown) => {
      store.host.logger.debug({ shard, error }, 'a shard does not have the epoch of the map yet')
    })
  }
}

/**
 * Whether a shard serves keys although the map has merged it into another. Hosts would route them to it if it got an epoch
 * before the map. A missed split does no such harm: a key is routed to the range that begins last.
 */
export async function hasMissedMerge(
  { routes, router }: Store,
  shard: ShardId,
  { range }: ShardPlacement,
  options: CallOptions,
): Promise<boolean> {
  if (!routes.ranged || range !== undefined) return false
  const info = await router.query(shard, { type: 'info' }, options, 'the range of a shard')
  return info.ownership.owned !== undefined
}

/** An epoch stands for a range too: a shard that has missed a split or merge would claim the wrong keys with it. */
function lacksOnlyEpoch(
  { routes }: Store,
  { machine, replica }: ShardReplica,
  { epoch, range }: ShardPlacement,
): boolean {
  if (machine.epoch >= epoch || replica.consensus().role !== 'leader') return false
  if (!routes.ranged) return true
  const own = machine.range
  return own !== undefined && range !== undefined && sameRange(own, rangeFromJson(range))
}
