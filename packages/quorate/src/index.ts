// The exports of `quorate` itself; every part also has its own entry point.
/**
 * A sharded, replicated key-value store in one call: {@link openStore} composes a host, a store and
 * a server for clients from the parts, and accepts replacements for them. {@link connect} reaches a store from
 * another process. Both give you a {@link Kv}.
 *
 * Each part is also an entry point: `quorate/raft` is `@quorate/raft`, `quorate/storage-fs` is
 * `@quorate/storage-fs`, and so on.
 *
 * @packageDocumentation
 */
export { tracedClient, withTasks } from '@quorate/cluster'
export type { BackupSchedule, StoreTracer, TaskContext, WithTasksOptions } from '@quorate/cluster'
export { ApplicationError, defineStore, storeAdmin, taskTypes } from '@quorate/cluster'
export { QuorateError, isQuorateError } from '@quorate/core'
export { jsonCodec, keyParts, textCodec } from '@quorate/kv'
export type { KvClient, KvEntry, KvKey, KvPage, KvTransaction } from '@quorate/kv'
export { connect, connectStore } from './client/connect.ts'
export type { ConnectStoreOptions, StoreClientOptions } from './client/connect-with.ts'
export type {
  ClientOf,
  ClosableClient,
  CommandContext,
  HostClientOf,
  KeyCommandContext,
  KeyQueryContext,
  EachClient,
  EachClientOf,
  EachOptions,
  EachResults,
  IndexField,
  IndexOptions,
  PerKeyClient,
  PerKeyDefinition,
  RemoteClientOf,
  StoreAdmin,
  StoreCallOptions,
  StoreClient,
  StoreDefinition,
  TaskError,
} from '@quorate/cluster'
export type {
  AllowIndex,
  AuthenticateEndUser,
  EndUser,
  EndUserLimits,
  IndexRead,
} from '@quorate/cluster'
export type { EndUsersOptions, EndUsersTlsOptions } from './host/end-user-options.ts'
export { openStore } from './host/open-store.ts'
export type {
  OpenOptions,
  OpenedStore,
  RunningStore,
  ServingStore,
  Store,
} from './host/store-handle.ts'
export type {
  StoreCertificates,
  StoreHttpOptions,
  StoreOptions,
  StoreRedisOptions,
  StoreReloadOptions,
  StoreTlsOptions,
} from './host/options.ts'
export type { Kv } from './kv.ts'
export type { RecoveredGroup } from '@quorate/cluster'
export { recoverStore, recoveryReport } from './recovery/recover-store.ts'
export type { RecoverOptions, RecoveryResult } from './recovery/run-recovery.ts'
export type { SurvivorOptions } from './recovery/survivor.ts'
