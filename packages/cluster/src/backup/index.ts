// The parts of backup and restore that the key-value store builds on.
export { writeBackup } from './backup.ts'
export { kindsWithData, uncoveredKinds } from './coverage.ts'
export { BackupWriter, readBlocks } from './format.ts'
export { BackupJob } from './job.ts'
export {
  createStoreReplica,
  omittedGroups,
  serveOmittedGroups,
  warnOfOmittedGroups,
} from './omitted-groups.ts'
export { remoteSection } from './remote-section.ts'
export { restoreBackup, verifyBackup } from './restore.ts'
export { fromJson, isSectionRequest, toJson } from './section-protocol.ts'
export type { SectionRequest } from './section-protocol.ts'
export { SectionServer } from './section-server.ts'
