// Adds versions, activity and deployment problems to the status of a custom store's set.
import { compareIds } from '@quorate/core'
import type { NodeId, ShardId } from '@quorate/core'
import type { SetStatus, StoreHostStatus, StoreShardStatus, StoreStatus } from '../api/status.ts'
import { holdersOf } from '../map/shards.ts'
import type { PlacedSet } from '../protocol/shard-map.ts'
import { indexStatus, pausedBuilds } from './index-status.ts'
import { recordStatus } from './record-status.ts'
import { byPosition, wholeSet } from './resharded-sets.ts'
import type { ShownSet } from './resharded-sets.ts'
import type { StoreReport } from './store-report.ts'

const LISTED_MAX = 8

interface HostReport {
  readonly kinds: readonly string[]
  readonly leads: ReadonlyMap<ShardId, number>
  readonly stores?: readonly StoreReport[] | undefined
}

/** @param hasUsers - every user may read the status, and the error of a migration may quote the state */
export function withStoreStatus(
  status: SetStatus,
  set: PlacedSet,
  reports: ReadonlyMap<NodeId, HostReport>,
  hasUsers: boolean,
  shown: ShownSet = wholeSet(set),
): SetStatus {
  const running = [...reports]
    .filter(([, { kinds }]) => kinds.includes(set.kind))
    .sort(([a], [b]) => compareIds(a, b))
    .flatMap(([id, { stores }]) => {
      const report = stores?.find(({ name }) => name === set.name)
      return report ? { id, ...(shown.resharded ? byPosition(report, shown.shards) : report) } : []
    })
  const hosts = running.map(({ id, version, commands, queries, errors }) => ({
    id,
    version,
    commands,
    queries,
    errors,
  }))
  const shards = shardsOf(shown, reports, running)
  const stranded = shown.shards.flatMap(([, held], shard) => {
    const version = shards[shard]?.version
    const runs = (host: StoreHostStatus): boolean =>
      host.version === version && holdersOf(held).includes(host.id)
    return version === undefined || hosts.some(runs) ? [] : shard
  })
  const problems = running.flatMap(({ id, version, failure }) => {
    if (failure === undefined) return []
    const cause = hasUsers
      ? `the migration to version ${version} has failed; see the host's log`
      : failure.cause
    return `${listed(failure.shards)} on host ${id}: ${cause}`
  })
  for (const version of new Set(stranded.map((shard) => shards[shard]?.version))) {
    const affected = listed(stranded.filter((shard) => shards[shard]?.version === version))
    problems.push(
      `no reachable replica of ${affected} runs version ${version} of the state; deploy that version, or let a later one finish its migration`,
    )
  }
  const { problem, ...records } = recordStatus(shards, running, hasUsers)
  if (problem !== undefined) problems.push(problem)
  problems.push(...unimplementedTasks(shown, running))
  const indexes = indexStatus(shards.length, running)
  problems.push(...indexes.flatMap(pausedBuilds))
  const idempotencyBytes = idempotencyBytesOf(shards, running)
  return {
    ...status,
    bytes: shards.reduce((sum, { bytes }) => sum + bytes, 0),
    unavailable: [...new Set([...status.unavailable, ...stranded])].sort((a, b) => a - b),
    store: {
      hosts,
      shards,
      problems,
      ...records,
      ...(indexes.length > 0 && { indexes }),
      ...timersAndTasksOf(shards, running),
      ...(idempotencyBytes > 0 && { idempotencyBytes }),
    },
  }
}

/** Each shard as its leader reports it, or else as any replica does. */
function shardsOf(
  shown: ShownSet,
  reports: ReadonlyMap<NodeId, HostReport>,
  running: readonly (StoreReport & { readonly id: NodeId })[],
): readonly StoreShardStatus[] {
  const shards = shown.shards.map(([number, held]): StoreShardStatus => {
    const leader = holdersOf(held).find((id) => reports.get(id)?.leads.has(number))
    return { group: shown.groupOf(number), leader, voters: held.voters, bytes: 0 }
  })
  for (const { id, replicas } of running)
    for (const [shard, version, bytes] of replicas) {
      const known = shards[shard]
      if (known && (known.leader === id || known.version === undefined))
        shards[shard] = { ...known, version: version || undefined, bytes }
    }
  return shards
}

/** Counts each shard once: as its leader reports it, or else as any replica does. */
function timersAndTasksOf(
  shards: readonly StoreShardStatus[],
  running: readonly (StoreReport & { readonly id: NodeId })[],
): Pick<StoreStatus, 'failedTimers' | 'tasks'> {
  const reporting = new Set(running.flatMap(({ id, failedTimers }) => (failedTimers ? id : [])))
  const sources = shards.map(({ leader = '' }) => (reporting.has(leader) ? leader : undefined))
  const counts = new Map<string, number>()
  for (const { id, failedTimers = [] } of running)
    for (const [shard, command, count] of failedTimers)
      if ((sources[shard] ??= id) === id) counts.set(command, (counts.get(command) ?? 0) + count)
  const totals = new Map<string, Record<'pending' | 'failed', number>>()
  for (const { id, tasks = [] } of running)
    for (const [shard, name, pending, failed] of tasks) {
      if ((sources[shard] ??= id) !== id) continue
      const total = totals.get(name) ?? { pending: 0, failed: 0 }
      totals.set(name, { pending: total.pending + pending, failed: total.failed + failed })
    }
  return {
    ...(counts.size > 0 && { failedTimers: Object.fromEntries(counts) }),
    ...(totals.size > 0 && { tasks: Object.fromEntries(totals) }),
  }
}

/** Counts each shard once, preferably as its leader reports it. */
function idempotencyBytesOf(
  shards: readonly StoreShardStatus[],
  running: readonly (StoreReport & { readonly id: NodeId })[],
): number {
  const sizes = new Map<ShardId, number>()
  for (const { id, receipts = [] } of running)
    for (const [shard, bytes] of receipts)
      if (!sizes.has(shard) || shards[shard]?.leader === id) sizes.set(shard, bytes)
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0)
}

function unimplementedTasks(
  { shards }: ShownSet,
  running: readonly (StoreReport & { readonly id: NodeId })[],
): readonly string[] {
  const names = new Set<string>()
  for (const [shard, name, pending] of running.flatMap(({ tasks = [] }) => tasks)) {
    const holders = shards.slice(shard, shard + 1).flatMap(([, held]) => holdersOf(held))
    const canRun = running.some(
      ({ id, implemented = [] }) => holders.includes(id) && implemented.includes(name),
    )
    if (pending > 0 && !canRun) names.add(name)
  }
  return [...names].map(
    (name) =>
      `tasks named ${JSON.stringify(name)} are waiting, because no reachable replica implements them; give the hosts that function through withTasks`,
  )
}

function listed(shards: readonly ShardId[]): string {
  const more = shards.length > LISTED_MAX ? ` and ${shards.length - LISTED_MAX} more` : ''
  return `${shards.length === 1 ? 'shard' : 'shards'} ${shards.slice(0, LISTED_MAX).join(', ')}${more}`
}
