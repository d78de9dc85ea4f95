// Kinds and sets in the shard map. A deleted set stays, without voters, until every host has deleted its data.
import { compareIds, isId } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { SetChange } from '../protocol/map-changes.ts'
import type { PlacedSet, ShardMap } from '../protocol/shard-map.ts'
import { canonicalSet } from './canonical-map.ts'
import {
  groupsOf,
  isHolder,
  isSetShard,
  liveSets,
  placementOf,
  registrationOf,
  setShards,
  withSet,
  withShard,
} from './shards.ts'

/** The most shards of all sets together. Part of the replicated format. */
export const SET_SHARDS_MAX = 8_192

type Change<Type> = SetChange & { readonly type: Type }

export function isSetChange(change: { readonly type: unknown }): change is SetChange {
  return typeof change.type === 'string' && change.type.startsWith('set-')
}

/** Whether a parsed change is known and complete. */
export function isWholeSetChange(change: SetChange): boolean {
  switch (change.type) {
    case 'set-register':
      return isId(change.kind) && isId(change.host) && typeof change.disk === 'string'
    case 'set-create': {
      const { set, voters } = change
      return (
        [set?.kind, set?.name, set?.group].every((text) => typeof text === 'string') &&
        areVoterLists(voters)
      )
    }
    case 'set-update':
    case 'set-delete':
    case 'set-dropped':
      return Number.isSafeInteger(change.set)
    case 'set-discard':
      return Number.isSafeInteger(change.shard) && isSetShard(change.shard) && isId(change.host)
    case 'set-configure':
    case 'set-forget':
      return isId(change.kind)
    default:
      return false
  }
}

/** Whether a value lists at least one host for each shard. */
export function areVoterLists(value: unknown): boolean {
  return (
    Array.isArray(value) &&
    value.every((ids) => Array.isArray(ids) && ids.length > 0 && ids.every(isId))
  )
}

/** The map after a change, or why the change does not apply. */
export function setChanged(before: ShardMap, change: SetChange, index: number): ShardMap | string {
  const map = { ...before, version: before.version + 1 }
  switch (change.type) {
    case 'set-register':
      return registered(map, change, index)
    case 'set-create':
      return created(map, change, index)
    case 'set-update': {
      const set = liveSets(map).find(({ id }) => id === change.set)
      if (set === undefined) return `set ${change.set} does not exist`
      return (
        unexpected(set.settings, change.expected) ??
        withSet(map, { ...set, settings: change.settings })
      )
    }
    case 'set-configure': {
      const kind = map.kinds?.find(({ name }) => name === change.kind)
      if (kind === undefined) return `kind "${change.kind}" is not registered`
      const kinds = map.kinds?.map((each) =>
        each === kind ? { ...kind, settings: change.settings } : each,
      )
      return unexpected(kind.settings, change.expected) ?? { ...map, kinds }
    }
    case 'set-delete':
      return deleted(map, ({ id }) => id === change.set)
    case 'set-dropped': {
      const set = map.sets?.find(({ id }) => id === change.set)
      const deletedFrom = set?.deletedFrom?.filter((id) => id !== change.host)
      return set && deletedFrom ? pruned(withSet(map, { ...set, deletedFrom })) : before
    }
    case 'set-discard': {
      const held = placementOf(map, change.shard)
      const left = [...new Set([...(held?.left ?? []), change.host])].sort(compareIds)
      return held ? withShard(map, change.shard, { ...held, left }) : before
    }
    case 'set-forget': {
      const kinds = map.kinds?.filter(({ name }) => name !== change.kind)
      const reshards = map.reshards?.filter(
        ({ store }) => store === undefined || `store-${store}` !== change.kind,
      )
      return {
        ...deleted(map, ({ kind }) => kind === change.kind),
        kinds,
        ...(reshards && { reshards }),
      }
    }
  }
}

/** Removes what the map records of hosts that have left, and deleted sets whose data is gone. */
export function pruned(map: ShardMap): ShardMap {
  if (map.kinds === undefined) return map
  const isListed = (id: NodeId): boolean => map.hosts[id] !== undefined
  const kinds = map.kinds.map((kind) => ({
    ...kind,
    hosts: kind.hosts.filter(({ id }) => isListed(id)),
  }))
  return {
    ...map,
    kinds,
    sets: map.sets?.filter(({ deletedFrom }) => deletedFrom?.some(isListed) ?? true),
  }
}

/** Why the map has no room for more shards; `undefined` if it has. */
export function shardLimitError(map: ShardMap, added: number): string | undefined {
  const used = liveSets(map).reduce((sum, { shards }) => sum + shards.length, 0)
  if (setShards(map).length - used > SET_SHARDS_MAX) {
    const hosts = new Set(map.sets?.flatMap(({ deletedFrom = [] }) => deletedFrom))
    return `too many deleted sets still have data on ${[...hosts].join(', ')}: start those hosts with all their stores, or remove them`
  }
  if (used + added <= SET_SHARDS_MAX) return undefined
  return `all sets together have at most ${SET_SHARDS_MAX} shards, and ${used} are in use: use fewer than ${added}, or delete a set`
}

function unexpected(current: unknown, expected: unknown): string | undefined {
  const matches =
    expected === undefined || JSON.stringify(current ?? null) === JSON.stringify(expected)
  return matches ? undefined : 'the settings have changed meanwhile: read them again'
}

function registered(
  map: ShardMap,
  { kind: name, isService, host: id, disk }: Change<'set-register'>,
  index: number,
): ShardMap | string {
  if (map.hosts[id] === undefined) return `host ${id} has not joined the cluster`
  const { kinds = [] } = map
  const kind = kinds.find((each) => each.name === name) ?? { name, isService, hosts: [] }
  if (kind.isService !== isService) return `"${name}" must not name both a kind and a service`
  const known = registrationOf(map, name, id)
  if (known?.disk === disk) return map
  const hosts = [
    ...kind.hosts.filter((host) => host !== known),
    { id, disk, since: known ? index : 0 },
  ]
  const all = [...kinds.filter((each) => each !== kind), { ...kind, hosts }]
  return { ...map, kinds: all.sort((a, b) => compareIds(a.name, b.name)) }
}

function created(
  map: ShardMap,
  { set, voters }: Change<'set-create'>,
  id: number,
): ShardMap | string {
  if (liveSets(map, set.kind).some(({ name }) => name === set.name)) return map
  if (!map.kinds?.some(({ name }) => name === set.kind))
    return `kind "${set.kind}" is not registered`
  const gone = set.isAdopted
    ? undefined
    : voters.flat().find((host) => map.hosts[host] === undefined)
  if (gone !== undefined) return `host ${gone} has left the cluster meanwhile: retry`
  const shards = voters.map((ids) => ({ epoch: 1, voters: [...new Set(ids)].sort(compareIds) }))
  // A spread alone gives each set its own hidden class in V8, which slows every scan of the sets.
  const placed = canonicalSet({ ...set, id, group: set.group.replace('{set}', String(id)), shards })
  const groups = groupsOf(placed)
  const { sets = [] } = map
  const other = sets.find((each) => {
    for (const group of groupsOf(each)) if (groups.has(group)) return true
    return false
  })
  if (other !== undefined)
    return `set ${JSON.stringify(other.name)} uses the groups "${other.group}": choose other names`
  return shardLimitError(map, shards.length) ?? { ...map, sets: [...sets, placed] }
}

function deleted(map: ShardMap, matches: (set: PlacedSet) => boolean): ShardMap {
  const sets = map.sets?.map((set) => {
    if (!matches(set) || set.deletedFrom !== undefined) return set
    const deletedFrom = Object.keys(map.hosts).filter(
      (id) =>
        registrationOf(map, set.kind, id) !== undefined ||
        set.shards.some((held) => isHolder(held, id)),
    )
    return { ...set, deletedFrom, shards: set.shards.map(({ epoch }) => ({ epoch, voters: [] })) }
  })
  return pruned({ ...map, sets })
}
