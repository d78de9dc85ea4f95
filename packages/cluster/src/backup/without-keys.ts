// Backup and restore of a cluster that has no key-value store, from the sections on the calling host.
import type { OptionNames } from '@quorate/core/internal'
import { checkOptionNames } from '@quorate/core/internal'
import type { Cluster } from '../api/cluster.ts'
import type { HostIdentity } from '../identity/host-identity.ts'
import { withMapHosts } from '../map/map-group.ts'
import { clusterIdsOf } from '../protocol/lineage.ts'
import type { BackupOptions, BackupProgress, BackupSource, RestoreOptions } from './api.ts'
import { writeBackup } from './backup.ts'
import { kindsWithData, uncoveredKinds } from './coverage.ts'
import { BackupJob, RESTORE_OPTIONS } from './job.ts'
import { checkOmittedGroups, omittedGroups } from './omitted-groups.ts'
import { restoreBackup } from './restore.ts'
import { backupSections } from './section.ts'
import { verifyBackup } from './verify.ts'

const BACKUP: OptionNames<BackupOptions> = {
  signal: true,
  timeoutMs: true,
  onProgress: true,
  skip: true,
  compress: true,
  deferRecord: true,
}

/** Reads a cluster into a stream. */
export async function* backUpCluster(
  { host, name, admin }: Cluster,
  options: BackupOptions,
  identity: HostIdentity,
): AsyncGenerator<Uint8Array> {
  checkOptionNames('backup', options, BACKUP)
  const job = new BackupJob(options)
  const map = await admin.placement(job.call)
  checkOmittedGroups(job, await omittedGroups({ host, name }, withMapHosts(map), job.call))
  const kinds = kindsWithData(map)
  const sections = backupSections(host)
  const clusterIds = clusterIdsOf(identity.lineage)
  const origin = { cluster: host.cluster, clusterIds, store: name, shards: 0 }
  const record = (): Promise<void> => identity.recordBackup()
  const required = uncoveredKinds(kinds, sections)
  yield* writeBackup({ origin, sections, required, restores: identity.restores.ask, record }, job)
}

/** Writes a backup into a cluster. */
export async function restoreCluster(
  { host }: Cluster,
  source: BackupSource,
  options: RestoreOptions,
  identity: HostIdentity,
  id: string,
): Promise<BackupProgress> {
  checkOptionNames('restore', options, RESTORE_OPTIONS)
  const job = new BackupJob(options)
  const { ask } = identity.restores
  job.attempt = { ask, id, found: await ask(undefined, job.call) }
  const lineage = { ids: clusterIdsOf(identity.lineage), add: identity.recordOrigin.bind(identity) }
  const target = { sections: backupSections(host), lineage }
  return restoreBackup(target, source, await verifyBackup(source, job, target), job)
}
