// Splits and merges in the map: keys are planned to go from one shard to another, and from one
// entry on they are there. A shard's number is never used for another.
import type { ShardMap, ShardPlacement } from '@quorate/cluster'
import { inNextEpoch, isBusy, isRangeJson } from '@quorate/cluster/internal'
import type { ShardId } from '@quorate/core'
import { joined, rangeFromJson, rangeJson, without } from '../../machine/key-range.ts'
import type { KeyRange, RangeJson } from '../../machine/key-range.ts'
import type { RangeChange } from '../../protocol/map-changes.ts'

/** Most shard numbers that a store of ranges can ever use. */
export const SHARD_NUMBERS_MAX = 65_536

const TYPES: readonly string[] = ['split', 'merge', 'handed', 'forgotten', 'abandoned', 'retire']

/** Whether a change is one of these. */
export function isRangeChange(change: { readonly type: string }): change is RangeChange {
  return TYPES.includes(change.type)
}

/** Whether a change that was read has all that it must have. */
export function isWholeChange(change: RangeChange): boolean {
  const whole = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0
  if (!whole(change.shard)) return false
  if (change.type === 'handed' || change.type === 'forgotten' || change.type === 'abandoned')
    return whole(change.handover)
  if (!whole(change.epoch)) return false
  return change.type !== 'split' || (isRangeJson({ start: change.at }) && change.at.length > 0)
}

/** The epoch of a shard that has kept the keys of a split: above the one that a late `yield` of that split names. */
export function epochAfterKeep({ epoch }: ShardPlacement): number {
  return epoch + 2
}

/** The placement after a change, or in words why it does not apply. */
export function rangeChanged(
  placement: ShardMap,
  change: RangeChange,
  index: number,
): ShardMap | string {
  const { shard } = change
  const held = placement.shards[shard]
  if (held === undefined) return `there is no shard ${shard}`
  if (change.type === 'handed' || change.type === 'forgotten') {
    return ended(placement, change, held)
  }
  if (change.type === 'abandoned') return abandoned(placement, change, held)
  if (isBusy(held)) return `shard ${shard} is being changed already`
  if (held.epoch !== change.epoch) return `shard ${shard} has epoch ${held.epoch}`
  if (change.type === 'retire') {
    if (held.range !== undefined) return `shard ${shard} has keys`
    return withShards(placement, [[shard, { epoch: held.epoch, voters: [] }]])
  }
  if (held.range === undefined) return `shard ${shard} has no range of keys`
  return change.type === 'split'
    ? split(placement, change, held, held.range, index)
    : merged(placement, shard, held, held.range, index)
}

function split(
  placement: ShardMap,
  { shard, at }: RangeChange & { readonly type: 'split' },
  held: ShardPlacement,
  range: RangeJson,
  index: number,
): ShardMap | string {
  if (at <= range.start || (range.end !== undefined && at >= range.end)) {
    return `shard ${shard} cannot be split at a key that is not inside of it`
  }
  const to = placement.shards.length
  if (to >= SHARD_NUMBERS_MAX) return `there have been ${SHARD_NUMBERS_MAX} shards already`
  const { voters } = held
  const handover = { id: index, to, ...rangeJson({ ...rangeFromJson(range), start: rawOf(at) }) }
  return withShards(placement, [
    [shard, { ...held, handover }],
    [to, { epoch: 1, voters, founders: voters, receiving: index }],
  ])
}

function merged(
  placement: ShardMap,
  shard: ShardId,
  held: ShardPlacement,
  range: RangeJson,
  index: number,
): ShardMap | string {
  const to = placement.shards.findIndex((one) => one.range?.end === range.start)
  const before = placement.shards[to]
  if (before === undefined || range.start === '') return `no shard is before shard ${shard}`
  if (isBusy(before)) return `shard ${to} is being changed already`
  return withShards(placement, [
    [shard, { ...held, handover: { id: index, to, ...range } }],
    [to, { ...before, receiving: index }],
  ])
}

function ended(
  placement: ShardMap,
  change: RangeChange & { readonly type: 'handed' | 'forgotten' },
  held: ShardPlacement,
): ShardMap | string {
  const { shard } = change
  const id = change.handover
  if (change.type === 'forgotten') {
    if (held.forgetting !== id) return `shard ${shard} has nothing to forget`
    const { forgetting: _, ...rest } = held
    return withShards(placement, [[shard, rest]])
  }
  const { handover, range: before, ...rest } = held
  if (handover?.id !== id || before === undefined) return `handover ${id} is not under way`
  const given = rangeFromJson(handover)
  const left = without(rangeFromJson(before), given)
  const receiver = placement.shards[handover.to]
  if (left === 'none' || receiver?.receiving !== id) return `handover ${id} is not under way`
  const { receiving: _, ...taker } = receiver
  const own = taker.range && rangeFromJson(taker.range)
  const all = joined(own, given)
  if (all === undefined) return `handover ${id} is not between adjacent ranges`
  const giver = { ...inNextEpoch(rest), forgetting: id, ...ranged(left) }
  return withShards(placement, [
    [shard, giver],
    [handover.to, { ...inNextEpoch(taker), ...ranged(all) }],
  ])
}

function abandoned(
  placement: ShardMap,
  { shard, handover: id }: RangeChange & { readonly type: 'abandoned' },
  held: ShardPlacement,
): ShardMap | string {
  const { handover, ...rest } = held
  if (handover?.id !== id) return `handover ${id} is not under way`
  const receiver = placement.shards[handover.to]
  if (receiver === undefined || receiver.range !== undefined) return `handover ${id} is no split`
  return withShards(placement, [
    [shard, { ...inNextEpoch(rest), epoch: epochAfterKeep(held) }],
    [handover.to, { epoch: receiver.epoch, voters: [] }],
  ])
}

function ranged(range: KeyRange | undefined): { readonly range?: RangeJson } {
  return range === undefined ? {} : { range: rangeJson(range) }
}

function rawOf(digits: string): string {
  return rangeFromJson({ start: digits }).start
}

function withShards(
  placement: ShardMap,
  entries: readonly (readonly [ShardId, ShardPlacement])[],
): ShardMap {
  const shards = [...placement.shards]
  for (const [shard, held] of entries) shards[shard] = held
  return { ...placement, version: placement.version + 1, shards }
}
