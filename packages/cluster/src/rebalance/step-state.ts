// How far a step of a reshard has come, according to its shards and the map.
import type { ShardId } from '@quorate/core'
import type { ShardStage } from '../protocol/record-handover.ts'
import { shardsIn } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import { forEvery } from './handover.ts'

export interface StepState {
  /**
   * - `serving`: all old shards serve, and no new shard has served.
   * - `sealed`: an old shard is sealed, and no new shard has served.
   * - `opened`: a new shard serves, or has served before a forced recovery.
   */
  readonly phase: 'serving' | 'sealed' | 'opened'
  /** The old shards that still have their data. */
  readonly sources: readonly ShardId[]
  /** The new shards that are not open. */
  readonly targets: readonly ShardId[]
  /** Whether the step has been complete, so that old shards may have deleted their data. */
  readonly wasComplete: boolean
  /** Whether a forced recovery has undone a seal or an opening. */
  readonly isUndone: boolean
}

export async function stepState(
  stageOf: (shard: ShardId) => Promise<ShardStage>,
  reshard: Reshard,
  step: number,
): Promise<StepState> {
  const old = shardsIn(reshard.from, reshard, step)
  const added = shardsIn(reshard.to, reshard, step)
  // Another leader may be running the same step. In this order, its progress cannot look like a lost entry.
  const isCleared = (await forEvery(old, stageOf)).includes('cleared')
  const addedStages = await forEvery(added, stageOf)
  const oldStages = await forEvery(old, stageOf)

  const targets = added.filter((_, at) => addedStages[at] === 'filling')
  const wasComplete = isCleared || step < reshard.floors.length
  const wasOpened = wasComplete || targets.length < added.length
  const isServing = oldStages.every((stage) => stage === 'serving')
  const hasLostSeal = wasOpened && oldStages.includes('serving')
  const hasLostOpening = wasComplete && targets.length > 0
  return {
    phase: wasOpened ? 'opened' : isServing ? 'serving' : 'sealed',
    sources: old.filter((_, at) => oldStages[at] !== 'cleared'),
    targets,
    wasComplete,
    isUndone: hasLostSeal || hasLostOpening,
  }
}
