// A replica that an operator has made the whole group may have missed steps that the map has recorded as done. If it has
// the range of the map, its leader repeats them: it takes the epoch, without which it refuses writes, and deletes given keys.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import type { ShardId } from '@quorate/core'
import { encodeCommand } from '../../machine/command.ts'
import { holds } from '../../machine/key-range.ts'
import { decodeResult } from '../../machine/result.ts'
import type { ShardReplica } from '../../replica/shard-replica.ts'
import type { Store } from '../../replica/store.ts'
import { hasMappedRange } from '../ranges/ownership-checks.ts'
import { answerForGroup } from './group-requests.ts'
import { FORGET_MAX } from '../copy/key-copy.ts'

const TIMEOUT_MS = 5_000

/** Repeats the missed steps of each shard that this host leads. Any other shard takes a step before the map records it. */
export function repeatMissedSteps(store: Store, { shards }: ShardMap): void {
  for (const [shard, held] of shards.entries()) {
    // A group on other hosts than those of the map may be a second one, which its old epoch keeps from taking writes.
    if (!held.voters.includes(store.host.id)) continue
    const served = store.replica(shard)
    if (served === undefined) continue
    if (!lacksEpoch(store, served, held) && unforgotten(store, served, held) === undefined) continue
    repeat(store, shard, served, held).catch((error: unknown) => {
      store.host.logger.debug({ shard, error }, 'a shard has not caught up with the map yet')
    })
  }
}

async function repeat(
  store: Store,
  shard: ShardId,
  served: ShardReplica,
  held: ShardPlacement,
): Promise<void> {
  // A new leader may not have applied its log yet.
  await served.replica.readBarrier('quorum', { timeoutMs: TIMEOUT_MS })
  if (lacksEpoch(store, served, held)) {
    await answerForGroup(store, { op: 'fence', shard, epoch: held.epoch }, TIMEOUT_MS)
  }
  for (;;) {
    const handover = unforgotten(store, served, held)
    if (handover === undefined) return
    const forget = { type: 'forget', handover, max: FORGET_MAX } as const
    const payload = encodeCommand({ ...forget, shard, epoch: held.epoch, timeMs: 0 })
    // Into its own log, with no wait since the check: it precedes the pieces of any merge that brings the keys back.
    if (!decodeResult(await served.replica.propose(payload, { timeoutMs: TIMEOUT_MS })).ok) return
  }
}

function lacksEpoch(
  { routes }: Store,
  { machine, replica }: ShardReplica,
  held: ShardPlacement,
): boolean {
  if (machine.epoch >= held.epoch || replica.consensus().role !== 'leader') return false
  if (!routes.ranged) return true
  return hasMappedRange(machine.info().ownership, held)
}

/** The transfer whose keys a leader still has although the map has recorded their deletion. */
function unforgotten(
  { routes }: Store,
  { machine, replica }: ShardReplica,
  held: ShardPlacement,
): number | undefined {
  if (!routes.ranged || held.forgetting !== undefined) return undefined
  // With a greater epoch, the shard may have yielded keys in a transfer that this map does not know.
  if (machine.epoch > held.epoch || replica.consensus().role !== 'leader') return undefined
  const { ownership } = machine.info()
  const { owned, outgoing, incoming } = ownership
  if (outgoing === undefined || !hasMappedRange(ownership, held)) return undefined
  // A stored shard may have received the keys back without this step, and `forget` would delete them then.
  return incoming !== undefined || holds(owned, outgoing.start) ? undefined : outgoing.handover
}
