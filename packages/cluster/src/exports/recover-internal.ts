// Recovery from quorum loss: the steps that keys and topics extend.
export { storedLayouts } from '../identity/offline.ts'
export { layoutConflict } from '../identity/layout.ts'
export { applyMapPlan, recoveredPlacement } from '../recovery/apply.ts'
export { choose, completePlan, inRole, lostGroup, planMap } from '../recovery/plan.ts'
export type { Choice, MapPlan, PlanPart, RecoveryPlan } from '../recovery/plan.ts'
export { RECOVER_OPTIONS } from '../recovery/recover-cluster.ts'
export {
  decodeReports,
  digestOf,
  encodeReports,
  reportMap,
  reportSets,
} from '../recovery/report.ts'
export type { ClusterReport, SurvivingMap } from '../recovery/report.ts'
export { roleOf } from '../recovery/reshards.ts'
export { checkRecoveryInput, runRecovery } from '../recovery/run-recovery.ts'
export type { Journal, Survivor } from '../recovery/run-recovery.ts'
export {
  STOPPED_HOST_OPTIONS,
  otherGroupWarnings,
  withStoppedHost,
} from '../recovery/stopped-host.ts'
export type { StoppedHost } from '../recovery/stopped-host.ts'
