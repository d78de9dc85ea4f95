// Sums up the records of a store with `perKey` for the status.
import type { NodeId, ShardId } from '@quorate/core'
import type { RecordCounts, StoreShardStatus } from '../api/status.ts'
import type { RecordReport, StoreReport } from './store-report.ts'

/**
 * Counts each shard once: as its leader reports it, or else as any replica does.
 *
 * @param hasUsers - every user may read the status, but not necessarily a key or an error that quotes its state
 */
export function recordStatus(
  shards: readonly StoreShardStatus[],
  running: readonly (StoreReport & { readonly id: NodeId })[],
  hasUsers: boolean,
): { readonly records?: RecordCounts; readonly problem?: string } {
  const byShard = new Map<ShardId, RecordReport>()
  for (const { id, records = [] } of running)
    for (const report of records)
      if (shards[report.shard]?.leader === id || !byShard.has(report.shard))
        byShard.set(report.shard, report)
  if (byShard.size === 0) return {}
  const reports = [...byShard.values()]
  const sum = (count: keyof RecordCounts): number =>
    reports.reduce((total, report) => total + report[count], 0)
  const records = { total: sum('total'), migrating: sum('migrating'), failed: sum('failed') }
  const example = reports.find((report) => report.example !== undefined)?.example
  if (example === undefined) return { records }
  const cause = hasUsers
    ? "see the hosts' logs"
    : `key ${JSON.stringify(example.key)}: ${example.error}`
  const problem = `${records.failed} of ${records.total} records cannot be migrated (${cause}); deploy a migration that repairs or deletes them`
  return { records, problem }
}
