// Recovery from quorum loss.
export type { RecoveredGroup } from '../recovery/plan.ts'
export { clusterRecoveryReport, recoverCluster } from '../recovery/recover-cluster.ts'
export type { RecoverClusterOptions } from '../recovery/recover-cluster.ts'
export type { ClusterRecoveryResult } from '../recovery/run-recovery.ts'
export type { StoppedHostOptions } from '../recovery/stopped-host.ts'
