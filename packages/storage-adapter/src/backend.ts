// The contracts that a backend implements: a transactional log, and a store for snapshots.
//
// A backend stores opaque records. The adapter implements what does not depend on the database: batch order, reads of
// pending writes, retries on a full disk and snapshot retention. Calls of a log backend do not overlap, so it needs one
// connection and no isolation, and reads wait for a running commit. Each commit rewrites the group's log bounds, so lost
// entries are detected. The adapter is a separate package, because `core` has no I/O and a backend should not depend on
// `storage-fs`.
import type { GroupId, LogIndex, StorageContext } from '@quorate/core'

/** A value or a promise of it: a backend may be synchronous or asynchronous. */
export type Awaitable<T> = T | Promise<T>

/**
 * The database of one host.
 *
 * {@link backendStorage} turns it into a storage, which `storageConformance` can test.
 *
 * It holds two tables of opaque, non-empty byte strings: log entries by group and index, and states
 * by key. Groups and keys are case-sensitive, and have 1 to 64 characters of `A-Z a-z 0-9 _ - .`.
 *
 * The adapter waits for each call before it makes the next. It calls `append`, `truncate` and
 * `writeState` only inside `transaction`, and reads only outside it. Errors that are not
 * `QuorateError`s become `STORAGE_FAILED`.
 */
export interface LogBackend {
  /**
   * Opens the database, and creates it if it is missing.
   *
   * Called at most once. Pass a later loss of the connection to `context.reportFailure`.
   *
   * Contract. Must exclude every other backend, in this process or another, until `close` or the
   * end of the process. Must not wait for the lock.
   *
   * @throws `STORAGE_LOCKED` if the database is in use.
   * @throws `STORAGE_CORRUPT` if the database is corrupt or belongs to another application.
   */
  open(context: StorageContext): Awaitable<void>
  /**
   * Returns all states. Called once, after `open`.
   *
   * Contract. Must return the last committed value of every key, in any order.
   */
  readStates(): Awaitable<Iterable<readonly [key: string, state: Uint8Array]>>
  /**
   * Returns the entries of a group from `first` to `last`, inclusive.
   *
   * The adapter requests only committed entries, and bounds the size of the range.
   *
   * Contract. Must return them in numeric order of index. Must not reuse the returned memory.
   */
  read(group: GroupId, first: LogIndex, last: LogIndex): Awaitable<readonly Uint8Array[]>
  /**
   * Begins a transaction, awaits `write`, and commits.
   *
   * Contract. Must apply the changes in the order of their calls, and keep all or none of them
   * through any crash. Must resolve only once they would survive a power failure. Must roll back
   * and reject if `write` rejects. Must not retry a failed fsync.
   *
   * @throws `NO_SPACE` only if nothing was stored and a later transaction can succeed. After any
   *   other error, the adapter rejects all further writes.
   *
   * @example
   * ```ts
   * import type { LogBackend } from '@quorate/storage-adapter'
   *
   * declare const db: { exec(sql: string): void; inTransaction: boolean }
   *
   * const transaction: LogBackend['transaction'] = async (write) => {
   *   db.exec('BEGIN')
   *   try {
   *     await write()
   *     db.exec('COMMIT')
   *   } finally {
   *     if (db.inTransaction) db.exec('ROLLBACK')
   *   }
   * }
   * ```
   */
  transaction(write: () => Promise<void>): Promise<void>
  /**
   * Stores `entries[i]` at index `first + i`.
   *
   * These indexes are free, or were truncated earlier in the transaction.
   *
   * Contract. Must store the bytes unchanged. An entry may have several megabytes, and may be a
   * view of a larger buffer.
   */
  append(group: GroupId, first: LogIndex, entries: readonly Uint8Array[]): Awaitable<void>
  /**
   * Deletes the entries of a group from `first` to `last`, inclusive: a prefix or a suffix of its
   * log.
   *
   * All of them were committed by earlier transactions.
   *
   * Contract. Must not affect other entries or groups.
   */
  truncate(group: GroupId, first: LogIndex, last: LogIndex): Awaitable<void>
  /**
   * Stores a small record: a group's hard state and log bounds, or the host's identity.
   *
   * Contract. Must replace the key's previous value, or delete the key if `state` is `undefined`.
   */
  writeState(key: string, state: Uint8Array | undefined): Awaitable<void>
  /**
   * Releases the database and its lock.
   *
   * Called once after `open`, even if that failed. Only an aborted close of the storage calls it
   * while another call is in flight.
   *
   * Contract. Must not commit part of a transaction, or release another backend's lock.
   */
  close(): Awaitable<void>
  /**
   * Returns the free disk space.
   *
   * With this method, the host compacts logs and refuses new data before the disk is full.
   *
   * Contract. Must be cheap. May be called during any other call.
   */
  freeBytes?(): number
  /**
   * Returns the space of deleted entries to the file system.
   *
   * Called about once a second if `freeBytes` exists.
   *
   * Contract. Must do a bounded amount of work, because writes wait. Errors count as those of
   * `transaction`.
   */
  reclaim?(): Awaitable<void>
}

/**
 * The snapshots of one host, as immutable byte streams; `snapshotFiles` implements it.
 *
 * The adapter chooses names of `a-f 0-9 -` and never reuses one. Calls may overlap.
 */
export interface SnapshotStore {
  /**
   * Prepares the store. Called once the log backend holds its lock.
   *
   * Contract. Must return the names of all snapshots, including unfinished ones, so that the adapter can remove them.
   */
  open(): Promise<readonly string[]>
  /** Begins an empty snapshot. */
  create(name: string): Promise<SnapshotDraft>
  /**
   * Yields the bytes from `offset` to the end of a finished snapshot that has `sizeBytes`.
   *
   * Contract. Must verify each chunk before yielding it. After `remove`, a reader must continue
   * correctly or throw.
   *
   * @throws `STORAGE_CORRUPT` if a chunk fails verification.
   * @throws `SNAPSHOT_UNAVAILABLE` if the snapshot is missing.
   */
  read(name: string, offset: number, sizeBytes: number): AsyncIterable<Uint8Array>
  /**
   * Deletes a snapshot, finished or not.
   *
   * Contract. Must accept a missing name. Need not be durable.
   */
  remove(name: string): Promise<void>
  /** Releases all readers and drafts. May be called without `open`. */
  close(): Promise<void>
}

/** A snapshot that is being written. */
export interface SnapshotDraft {
  /**
   * Appends bytes.
   *
   * Contract. A rejected call must add nothing, so that it can be retried. Must not keep `chunk`
   * after it resolves.
   *
   * @throws `NO_SPACE` if the disk is full.
   */
  write(chunk: Uint8Array): Promise<void>
  /**
   * Completes the snapshot.
   *
   * Contract. Must resolve only once the snapshot would survive a power failure.
   */
  finish(): Promise<void>
  /** Releases the draft. Called once, with or without `finish`. */
  close(): Promise<void>
}
