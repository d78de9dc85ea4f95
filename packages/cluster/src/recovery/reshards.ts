// What reshards mean for a recovery: which shards still count, and what the operator must check afterwards.
import type { ShardId } from '@quorate/core'
import type { Reshard } from '../protocol/reshard.ts'
import { isInLayout, isRunning, subjectOf } from '../protocol/reshard.ts'

/**
 * The role of a shard according to the recorded steps.
 *
 * - `filling`: a new shard whose step is not recorded. Its keys are still in old shards.
 * - `replaced`: an old shard whose step is recorded.
 * - `retired`: an old shard that has been deleted.
 */
export type ShardRole = 'serving' | 'filling' | 'replaced' | 'retired'

export function roleOf(reshards: readonly Reshard[], shard: ShardId): ShardRole {
  for (const { from, to, steps, floors, isRetired } of reshards.toReversed()) {
    const layout = [from, to].find((each) => isInLayout(each, shard))
    if (layout === undefined) continue
    const isRecorded = (shard - layout.first) * steps < floors.length * layout.shards
    if (layout === to) return isRecorded ? 'serving' : 'filling'
    if (isRetired === true) return 'retired'
    return isRecorded ? 'replaced' : 'serving'
  }
  return 'serving'
}

/** A warning for each reshard whose steps the recovered cluster may have to repeat. */
export function reshardWarnings(reshards: readonly Reshard[]): readonly string[] {
  return reshards
    .filter(({ isRetired }) => isRetired !== true)
    .map((reshard) => {
      const { store, from, to, steps, floors } = reshard
      const state = isRunning(reshard)
        ? `is running (${floors.length} of ${steps} steps done)`
        : 'has not retired its old shards yet'
      return `the reshard of ${subjectOf(store)} from ${from.shards} to ${to.shards} shards ${state}, and a survivor may have missed a part of it: start the survivors before their clients, wait until the reshard is complete, and check the data or restore a backup if a host logs the alarm reshard-loss`
    })
}
