// The exports of `quorate` itself; every part also has its own entry point.
/**
 * A sharded, replicated key-value store in one call: {@link openStore} composes a host, a store and
 * a server for clients from the parts, and accepts replacements for them.
 *
 * Each part is also an entry point: `quorate/raft` is `@quorate/raft`, `quorate/storage-fs` is
 * `@quorate/storage-fs`, and so on.
 *
 * @packageDocumentation
 */
export { defineStore } from '@quorate/cluster'
export { connectStore } from './client/connect-store.ts'
export type { ConnectStoreOptions } from './client/connect-with.ts'
export type { CommandContext, StoreClient, StoreDefinition } from '@quorate/cluster'
export { openStore } from './host/open-store.ts'
export type { OpenedStore, Store } from './host/open-store.ts'
export type { StoreHttpOptions, StoreOptions } from './host/options.ts'
export type { RecoveredGroup } from './recovery/plan.ts'
export { recoverStore, recoveryReport } from './recovery/recover-store.ts'
export type { RecoverOptions, RecoveryResult } from './recovery/recover-store.ts'
export type { SurvivorOptions } from './recovery/survivor.ts'
