// Counts the groups that have yet to change their consensus algorithm, from the reports of the hosts that respond.
import type { ConsensusFactory, NodeId } from '@quorate/core'
import type { ConsensusProgress } from '../api/status.ts'
import { setOf } from '../map/shards.ts'
import type { ConsensusReport } from '../protocol/admin.ts'
import type { ShardMap } from '../protocol/shard-map.ts'
import { groupName, placedGroups } from './jobs.ts'

interface HostReport {
  readonly consensus?: ConsensusReport | undefined
  /** The kinds that the host runs. */
  readonly kinds?: readonly string[] | undefined
}

/** `undefined` on a host that cannot change its algorithm. */
export function consensusProgress(
  map: ShardMap,
  consensus: ConsensusFactory,
  reports: ReadonlyMap<NodeId, HostReport | undefined>,
): ConsensusProgress | undefined {
  if (consensus.algorithms === undefined) return undefined
  const groups = placedGroups(map).filter(([, { voters }]) => voters.length > 0)
  const { consensus: algorithm } = map
  if (algorithm === undefined)
    return { algorithm: consensus.name, groups: groups.length, pending: 0 }
  // A host with an outdated map may still change its groups to another algorithm.
  const current = [...reports].flatMap(([id, report]) =>
    report?.consensus?.algorithm === algorithm ? { id, ...report.consensus } : [],
  )
  const done = new Map(current.map((report) => [report.id, new Set(report.done)]))
  const pending = groups.filter(([shard, { voters }]) => {
    const responding = voters.filter((id) => reports.has(id))
    return responding.length === 0 || responding.some((id) => done.get(id)?.has(shard) !== true)
  })
  const [waitingFor] = [
    ...current.flatMap((report) => report.waitingFor ?? []),
    ...pending.flatMap(([shard, { voters }]) => {
      const down = voters.find((id) => !reports.has(id))
      return down === undefined ? [] : `${groupName(map, shard)}: host ${down} is unreachable`
    }),
    ...pending.slice(0, 1).map(([shard, { voters }]) => {
      const lacking = voters.filter((id) => done.get(id)?.has(shard) !== true)
      const kind = setOf(map, shard)?.kind
      const isRun =
        kind === undefined || voters.some((id) => reports.get(id)?.kinds?.includes(kind))
      const remedy = isRun
        ? ''
        : '; no host runs its store: add the store again, or delete it with "quorate members forget"'
      return `${groupName(map, shard)}: not yet running with ${algorithm} on ${lacking.join(', ')}${remedy}`
    }),
  ]
  return {
    algorithm,
    groups: groups.length,
    pending: pending.length,
    ...(waitingFor !== undefined && pending.length > 0 && { waitingFor }),
  }
}
