// Where a watch continues after a reshard. Its positions name the shards whose seals it has not passed yet. It enters the
// new shards of a step only after passing all old ones, since each new shard may have keys of several old ones.
import type { Reshard } from '@quorate/cluster'
import { isInLayout, shardsIn, tableOf } from '@quorate/cluster/internal'
import type { Layouts } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import type { ShardId } from '@quorate/core'
import type { Positions } from './watch-token.ts'

/** One step of a reshard. */
export interface Step {
  readonly reshard: Reshard
  readonly number: number
}

type Tables = Readonly<Record<'from' | 'to', ReturnType<typeof tableOf>>>

const tablesOf = new WeakMap<Reshard, Tables>()

/** The step that has a shard among its old (`from`) or new (`to`) shards. */
export function stepOf(
  layouts: Layouts | undefined,
  side: 'from' | 'to',
  shard: ShardId,
): Step | undefined {
  const reshard = layouts?.reshards.find((each) => isInLayout(each[side], shard))
  if (reshard === undefined) return undefined
  const { first, shards } = reshard[side]
  return { reshard, number: Math.floor(((shard - first) * reshard.steps) / shards) }
}

/** The revision after which the changes of a step's new shards begin; `undefined` until the step is recorded. */
export function floorOf(step: Step | undefined): number | undefined {
  return step?.reshard.floors[step.number]
}

/** Adds positions for the new shards of a recorded step, and returns the shards that had none. */
export function enterStep(positions: Positions, step: Step | undefined): ShardId[] {
  const floor = floorOf(step)
  if (step === undefined || floor === undefined)
    throw new QuorateError('INVALID_ARGUMENT', 'the watch token has no position for this key')
  const added = shardsIn(step.reshard.to, step.reshard, step.number).filter(
    (shard) => !positions.has(shard),
  )
  for (const shard of added) positions.set(shard, floor)
  return added
}

/** Returns a test of whether positions have passed the seals of a step and of all steps that lead to it. */
export function passedBy(
  layouts: Layouts,
  positions: Positions,
): (step: Step | undefined) => boolean {
  const known = new Map<ShardId, boolean>()
  const hasPassed = (step: Step | undefined): boolean => {
    if (step === undefined) return true
    const { reshard, number } = step
    const name = reshard.from.first + number
    const isPassed =
      known.get(name) ??
      shardsIn(reshard.from, reshard, number).every(
        (shard) => !positions.has(shard) && hasPassed(stepOf(layouts, 'to', shard)),
      )
    known.set(name, isPassed)
    return isPassed
  }
  return hasPassed
}

/** The shard that has the next changes of a key. If the positions lack it, they wait for other seals of its step. */
export function shardAt(layouts: Layouts, positions: Positions, key: Uint8Array): ShardId {
  const first = layouts.reshards[0] as Reshard
  const shards = [
    first.from.first + tablesFor(first).from.shardOf(key),
    ...layouts.reshards.map((reshard) => successorOf(reshard, key)),
  ]
  const hasPassed = passedBy(layouts, positions)
  return (
    shards.find((shard) => positions.has(shard)) ??
    shards.find((shard) => !hasPassed(stepOf(layouts, 'to', shard))) ??
    layouts.shardOf(key)
  )
}

/** The shard in which a reshard puts a key. */
export function successorOf(reshard: Reshard, key: Uint8Array): ShardId {
  return reshard.to.first + tablesFor(reshard).to.shardOf(key)
}

function tablesFor(reshard: Reshard): Tables {
  let tables = tablesOf.get(reshard)
  if (tables === undefined) {
    const { hash, from, to } = reshard
    tablesOf.set(
      reshard,
      (tables = { from: tableOf(hash, from.shards), to: tableOf(hash, to.shards) }),
    )
  }
  return tables
}
