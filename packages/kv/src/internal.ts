// The contract between the key-value store and the other packages of the same version. It is not public: any release may
// change it. List a name only if another package's source needs it and `index.ts` does not export it.

// Servers of other protocols check permissions, and use the store of their host.
export { serviceAccess } from './embedded/service-access.ts'
export type { ServiceAccess } from './embedded/service-access.ts'
export { keyNeed, prefixNeed, rangeNeed } from './users/rights.ts'
export { checkUserName } from './users/users.ts'

// The recovery of a whole host includes its keys.
export { planKeys, reportKeys } from './recovery/key-plan.ts'
export type { KeyPlan, KvReport } from './recovery/key-plan.ts'
export { keysOnDisk } from './recovery/keys-on-disk.ts'
export { offlineKv } from './recovery/offline-kv.ts'
export type { OfflineKv } from './recovery/offline-kv.ts'
