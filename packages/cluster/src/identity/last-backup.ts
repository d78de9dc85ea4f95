// The cluster's last complete backup. Hosts keep it in their records, and learn it from each other.
import type { PlacedStore } from '../hosts/placed-store.ts'

/** When a backup completed. */
export interface LastBackup {
  /** Orders backups, so that the next backup replaces a time from a clock that was ahead. */
  readonly count: number
  readonly atMs: number
}

/** The later of two backups. */
export function laterBackup(a?: LastBackup, b?: LastBackup): LastBackup | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return (b.count - a.count || b.atMs - a.atMs) > 0 ? b : a
}

/** Sets the metric. */
export function measureBackup({ host, name }: PlacedStore, backup: LastBackup | undefined): void {
  host.metrics
    .gauge(
      'kv_backup_timestamp_seconds',
      'Unix time of the last complete backup of the cluster; 0 without one',
      { store: name },
    )
    .set((backup?.atMs ?? 0) / 1_000)
}
