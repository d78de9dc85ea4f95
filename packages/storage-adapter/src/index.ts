// The public exports: the adapter and the two interfaces that it builds on.
/**
 * Builds a complete `HostStorage` from eight methods on any database with atomic, durable transactions.
 *
 * @packageDocumentation
 */
export type { Awaitable, LogBackend, SnapshotDraft, SnapshotStore } from './backend.ts'
export type { BackendStorageOptions } from './backend-storage.ts'
export { backendStorage } from './backend-storage.ts'
