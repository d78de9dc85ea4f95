// Tells a restored cluster which clusters it continues, so that their clients follow it.
import type { BackupProgress } from '@quorate/cluster'
import type { BackupJob } from '@quorate/cluster/internal'
import type { Router } from '../routing/router.ts'
import { askHosts } from './cluster-sections.ts'
import type { ClusterSections } from './cluster-sections.ts'

/** The last step of a restore, whose result is `done`. A target of release 0.8.0 or earlier records nothing. */
export async function recordOrigin(
  router: Router,
  cluster: ClusterSections | undefined,
  job: BackupJob,
  done: BackupProgress,
): Promise<BackupProgress> {
  if (cluster?.clusterIds === undefined) return done
  return job.recordOrigin(done, cluster.clusterIds, (ids) =>
    askHosts(router, { op: 'restore-origin', ids }, job.call),
  )
}
