// Reshards in the shard map. One entry adds all new shards, one entry per step routes keys to them, and a last entry
// deletes the old shards.
import { compareIds, isId } from '@quorate/core'
import type { ReshardChange } from '../protocol/map-changes.ts'
import { isInLayout, isRunning, reshardsOf, stepCount, subjectOf } from '../protocol/reshard.ts'
import type { Reshard, ShardLayout } from '../protocol/reshard.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { canonicalSet } from './canonical-map.ts'
import { areVoterLists, setChanged, shardLimitError } from './set-changes.ts'
import { liveSets, setOf, shardNumber } from './shards.ts'

type Beginning = ReshardChange & { readonly type: 'reshard' }

export function isReshardChange(change: { readonly type: unknown }): change is ReshardChange {
  return typeof change.type === 'string' && change.type.startsWith('reshard')
}

/** Whether a parsed change is known and complete. */
export function isWholeReshardChange(change: ReshardChange): boolean {
  if (change.type === 'reshard')
    return isId(change.store ?? 'keys') && areVoterLists(change.voters) && change.voters.length > 0
  if (change.type === 'reshard-step')
    return [change.id, change.step, change.floor].every(Number.isSafeInteger)
  return change.type === 'reshard-retire' && Number.isSafeInteger(change.id)
}

/** The names of the custom stores that hosts run. */
export function customStores({ kinds = [] }: ShardMap): string[] {
  return kinds.flatMap(({ name }) => (name.startsWith('store-') ? name.slice('store-'.length) : []))
}

/** The newest shards of a custom store or of the keys; `undefined` if there are none. */
export function newestLayout(map: ShardMap, store: string | undefined): ShardLayout | undefined {
  const last = reshardsOf(map, store).at(-1)
  if (last !== undefined) return last.to
  if (store === undefined)
    return map.shards.length > 0 ? { first: 0, shards: map.shards.length } : undefined
  const set = liveSets(map, `store-${store}`).find(({ name }) => name === store)
  return set && { first: shardNumber(set.id, 0), shards: set.shards.length }
}

/** The map after a change, or why the change does not apply. */
export function reshardChanged(
  before: ShardMap,
  change: ReshardChange,
  index: number,
): ShardMap | string {
  const map = { ...before, version: before.version + 1 }
  if (change.type === 'reshard') return begun(map, change, index)
  const reshard = map.reshards?.find(({ id }) => id === change.id)
  if (reshard === undefined) return `reshard ${change.id} does not exist`
  const withReshard = (next: Reshard): ShardMap => ({
    ...map,
    reshards: map.reshards?.map((each) => (each === reshard ? next : each)),
  })
  if (change.type === 'reshard-step') {
    if (change.step < reshard.floors.length) return before
    if (change.step > reshard.floors.length || !isRunning(reshard))
      return `step ${change.step} is not next`
    return withReshard({ ...reshard, floors: [...reshard.floors, change.floor] })
  }
  if (isRunning(reshard)) return `reshard ${change.id} is still running`
  return retired(withReshard({ ...reshard, isRetired: true }), reshard.from, index)
}

/** Makes the next leader check every step again, because a recovered replica may have missed a seal or an opening. */
export function withRecoveredReshards(map: ShardMap): ShardMap {
  const reshards = map.reshards?.map((reshard): Reshard => {
    const { isRetired: _, ...unretired } = reshard
    return unretired
  })
  return reshards === undefined ? map : { ...map, reshards }
}

function begun(map: ShardMap, change: Beginning, id: number): ShardMap | string {
  const { store, hash, voters } = change
  const from = newestLayout(map, store)
  if (from?.first !== change.from || reshardsOf(map, store).some(isRunning))
    return `the shards of ${subjectOf(store)} have changed meanwhile: retry`
  const gone = voters.flat().find((host) => map.hosts[host] === undefined)
  if (gone !== undefined) return `host ${gone} has left the cluster meanwhile: retry`
  const shards = voters.map((ids) => ({ epoch: 1, voters: [...new Set(ids)].sort(compareIds) }))
  const set = setOf(map, from.first)
  const to = { first: set ? shardNumber(id, 0) : map.shards.length, shards: shards.length }
  const steps = stepCount(from.shards, to.shards)
  const reshard = { id, ...(set && { store }), hash, from, to, steps, floors: [] }
  const next = { ...map, reshards: [...(map.reshards ?? []), reshard] }
  if (set === undefined)
    return {
      ...next,
      shards: [...map.shards, ...shards.map((held) => ({ ...held, founders: held.voters }))],
    }
  const { kind, name, replicas } = set
  const group = change.group.replace('{set}', String(id))
  const added = canonicalSet({ id, kind, name, replicas, settings: change.settings, group, shards })
  return shardLimitError(map, shards.length) ?? { ...next, sets: [...(map.sets ?? []), added] }
}

function retired(map: ShardMap, layout: ShardLayout, index: number): ShardMap | string {
  const set = setOf(map, layout.first)
  if (set !== undefined) return setChanged(map, { type: 'set-delete', set: set.id }, index)
  const shards = map.shards.map((held, shard) =>
    isInLayout(layout, shard) && held.voters.length > 0
      ? { epoch: held.epoch + 1, voters: [] }
      : held,
  )
  return { ...map, shards }
}
