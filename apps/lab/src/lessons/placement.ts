// What the lessons on sharding, failover and scaling ask about the placement of shards.
import type { NodeId } from '@quorate/core'
import { hashRing } from '@quorate/ring'
import type { HostView, LabState } from '../engine/lab.ts'

/** The key that the reader writes. */
export const KEY = 'apple'
/** The shards of these lessons' stores. */
export const SHARDS = 12
/** The replicas of each shard. */
export const REPLICAS = 3

/** The shard of the key that is written. */
export function shardOfKey(): number {
  return hashRing({ members: ['a'], shards: SHARDS, replicas: 1 }).shardOf(KEY)
}

/** Whether every shard has a leader that is up. */
export function areLed({ shards }: LabState): boolean {
  return shards.every(({ leader }) => leader !== undefined)
}

function upHosts({ hosts }: LabState): readonly NodeId[] {
  return hosts.filter((host) => host.state !== 'down').map(({ id }) => id)
}

/** Whether each shard has a leader and all its replicas, on hosts that are up. */
export function isRepaired(state: LabState): boolean {
  const up = upHosts(state)
  return (
    areLed(state) &&
    state.shards.every(
      ({ members }) => members.length === REPLICAS && members.every((host) => up.includes(host)),
    )
  )
}

/** Whether, besides, all hosts hold and lead about equally many shards. */
export function isBalanced(state: LabState): boolean {
  if (!isRepaired(state)) return false
  const leads = state.hosts.flatMap((host) => (host.state === 'down' ? [] : [host.leads]))
  return spread(upHosts(state).map((host) => held(state, host))) < 2 && spread(leads) < 2
}

/** How many replicas a host has. */
export function held({ shards }: LabState, host: NodeId): number {
  return shards.filter(({ members }) => members.includes(host)).length
}

/** The hosts that got replicas, once for each. */
export function movedSince(state: LabState, start: LabState): readonly NodeId[] {
  return state.shards.flatMap(({ members }, shard) =>
    members.filter((host) => start.shards[shard]?.members.includes(host) === false),
  )
}

/** Whether no other host got replicas. */
export function allMovedTo(added: NodeId, state: LabState, start: LabState): boolean {
  return movedSince(state, start).every((host) => host === added)
}

/** The host that leads the most shards. */
export function busiest({ hosts }: LabState): NodeId {
  const most = (best: HostView, each: HostView): HostView => (each.leads > best.leads ? each : best)
  return hosts.reduce(most).id
}

function spread(counts: readonly number[]): number {
  return Math.max(...counts) - Math.min(...counts)
}

/** How long a step took, in simulated seconds. */
export function seconds(state: LabState, start: LabState): string {
  return ((state.nowMs - start.nowMs) / 1_000).toFixed(1)
}

/** The hosts that hold the key. */
export function holders({ shards }: LabState): readonly NodeId[] {
  return shards[shardOfKey()]?.members ?? []
}

/** A host that does not hold the key. */
export function outsider(state: LabState): NodeId {
  return state.hosts.find(({ id }) => !holders(state).includes(id))?.id ?? '?'
}

/** The largest number of keys that the last search found in one shard. */
export function fullest({ search, shards }: LabState): number {
  const keys = search?.keys ?? []
  return Math.max(...shards.map(({ shard }) => keys.filter((key) => key.shard === shard).length))
}
