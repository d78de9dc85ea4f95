// Lists the long-running work of a cluster in one shape, from the shard map and the reports of the hosts.
import type { LogIndex, NodeId, ShardId } from '@quorate/core'
import type { JobStatus, ServiceStatus } from '../api/status.ts'
import type { JobReport } from '../hosts/administration.ts'
import { allShards, shardName } from '../map/shards.ts'
import { THE_MAP } from '../protocol/admin.ts'
import { isRunning, subjectOf } from '../protocol/reshard.ts'
import type { Reshard } from '../protocol/reshard.ts'
import type { ShardMap, ShardMove, ShardPlacement } from '../protocol/shard-map.ts'

/** The progress of a job in its last step. */
const NEARLY_DONE = 0.95

/** What is known besides the map. */
export interface JobFacts {
  /** The hosts that have responded. One without a running shard map reports no jobs. */
  readonly reports: ReadonlyMap<NodeId, JobReport | undefined>
  readonly shards: readonly { readonly shard: ShardId; readonly bytes: number }[]
  readonly services?: readonly ServiceStatus[] | undefined
}

type Group = readonly [ShardId, Pick<ShardPlacement, 'voters' | 'move'>]

/** All shards, and the shard map itself. */
export function placedGroups(placement: ShardMap): readonly Group[] {
  const { hosts: voters = [], move } = placement.map ?? {}
  return [[THE_MAP, { voters, move }], ...allShards(placement)]
}

/** Names a shard or the shard map for operators. */
export function groupName(map: ShardMap, shard: ShardId): string {
  return shard === THE_MAP ? 'shard map' : shardName(map, shard)
}

/** The running jobs. */
export function jobsOf(map: ShardMap, facts: JobFacts): readonly JobStatus[] {
  const jobs = [
    ...placedGroups(map).flatMap((group) => moveJob(map, group, facts) ?? []),
    ...map.shards.flatMap((held, shard) => rangeJob(map, shard, held, facts) ?? []),
    ...(map.reshards ?? []).filter(isRunning).map((reshard) => reshardJob(reshard, map.paused)),
    ...[...facts.reports].flatMap(([host, report]) => rebuildJob(host, report) ?? []),
    ...(facts.services ?? []).flatMap((service) => serviceJob(service, map.paused) ?? []),
  ]
  const stuck = new Map([...facts.reports.values()].flatMap((report) => report?.stuck ?? []))
  // A drain can be stuck because none of its moves can begin.
  for (const subject of stuck.keys())
    if (!jobs.some((job) => job.subject === subject))
      jobs.push({
        kind: subject.startsWith('split of ') ? 'split' : 'move',
        subject,
        detail: '',
        step: 'waiting',
        progress: 0,
      })
  return jobs.map((job) =>
    stuck.has(job.subject) ? { ...job, stuck: stuck.get(job.subject) } : job,
  )
}

function moveJob(
  map: ShardMap,
  [shard, { voters, move }]: Group,
  facts: JobFacts,
): JobStatus | undefined {
  if (move === undefined) return undefined
  const to = move.to.filter((id) => !voters.includes(id))
  const from = voters.filter((id) => !move.to.includes(id))
  return {
    kind: move.dead !== undefined || to.length > from.length ? 'repair' : 'move',
    subject: groupName(map, shard),
    detail: `${from.join(' ') || 'new replica'} → ${to.join(' ') || 'removed'}: ${move.reason}`,
    ...moveStep(move, to, facts),
  }
}

function moveStep(
  { id }: ShardMove,
  to: readonly NodeId[],
  { reports }: JobFacts,
): Pick<JobStatus, 'step' | 'progress'> {
  const down = to.find((host) => !reports.has(host))
  if (down !== undefined) return { step: `waiting for host ${down}`, progress: 0 }
  if (to.some((host) => reports.get(host) === undefined)) return { step: 'running', progress: 0 }
  const appliedOn = (host: NodeId): LogIndex =>
    reports.get(host)?.applied.find(([move]) => move === id)?.[1] ?? -1
  const applied = Math.min(...to.map(appliedOn))
  if (applied < 0) return { step: 'starting the replica', progress: 0 }
  if (applied === 0) return { step: 'copying the data', progress: 0.1 }
  const newest = Math.max(...[...reports.keys()].map(appliedOn))
  return applied < newest
    ? { step: `applied ${applied} of ${newest} entries`, progress: 0.5 + (0.4 * applied) / newest }
    : { step: 'changing the voters', progress: NEARLY_DONE }
}

function rangeJob(
  map: ShardMap,
  shard: ShardId,
  { handover, forgetting, range }: ShardPlacement,
  { reports, shards }: JobFacts,
): JobStatus | undefined {
  const subject = shardName(map, shard)
  if (forgetting !== undefined) {
    const step = 'deleting the keys that have moved'
    // Transfers are numbered from 1. An offline recovery uses 0.
    const kind = forgetting === 0 ? 'repair' : range ? 'split' : 'merge'
    return { kind, subject, detail: '', step, progress: NEARLY_DONE }
  }
  if (handover === undefined) return undefined
  const kind = map.shards[handover.to]?.range === undefined ? 'split' : 'merge'
  const copied = new Map([...reports.values()].flatMap((report) => report?.copied ?? [])).get(shard)
  // An automatic split moves about half of a shard.
  const expected =
    (shards.find((one) => one.shard === shard)?.bytes ?? 0) / (kind === 'split' ? 2 : 1)
  return {
    kind,
    subject,
    detail: `into shard ${handover.to}`,
    step: copied === undefined ? 'waiting' : `copied ${(copied / 1_048_576).toFixed(1)} MiB`,
    progress: copied && expected ? Math.min(NEARLY_DONE, copied / expected) : 0,
  }
}

function reshardJob({ store, from, to, steps, floors }: Reshard, paused: boolean): JobStatus {
  return {
    kind: to.shards > from.shards ? 'split' : 'merge',
    subject: `reshard of ${subjectOf(store)}`,
    detail: `${from.shards} → ${to.shards} shards${paused ? ', paused' : ''}`,
    step: `${floors.length} of ${steps} steps done`,
    progress: floors.length / steps,
  }
}

function rebuildJob(host: NodeId, report: JobReport | undefined): JobStatus | undefined {
  if (report === undefined || report.rebuilding === 0) return undefined
  return {
    kind: 'repair',
    subject: `host ${host}`,
    detail: 'rebuilding its replicas',
    ...countedStep(report.rebuilding, report.replicas, 'replicas'),
  }
}

function serviceJob({ name, health }: ServiceStatus, paused: boolean): JobStatus | undefined {
  if (!health?.pending) return undefined
  const kind = health.underReplicated > 0 ? 'repair' : 'move'
  const detail = paused && kind === 'move' ? 'paused' : ''
  return { kind, subject: name, detail, ...countedStep(health.pending, health.total, 'items') }
}

function countedStep(
  left: number,
  total: number,
  unit: string,
): Pick<JobStatus, 'step' | 'progress'> {
  return { step: `${left} of ${total} ${unit} left`, progress: Math.max(0, 1 - left / total) }
}
