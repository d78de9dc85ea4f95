// The public exports: the storage, and the check for a driver.
/**
 * Log storage on SQLite, with `node:sqlite` or `better-sqlite3`.
 *
 * @packageDocumentation
 */
export type { SqliteDriver } from './driver.ts'
export { sqliteDriver } from './driver.ts'
export type { SqliteStorage, SqliteStorageOptions } from './sqlite-storage.ts'
export { sqliteStorage } from './sqlite-storage.ts'
