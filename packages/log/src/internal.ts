// These exports serve the other Quorate packages, and can change in any release.
export {
  offlineLog,
  type LogRecoveryPlan,
  type OfflineLog,
  type StoredPartition,
} from './recovery/offline-log.ts'
