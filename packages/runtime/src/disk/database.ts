// What a store requires of a database on disk.

/** A key range of a {@link KvDatabase}. */
export interface KvDatabaseRange {
  /** Inclusive lower bound. */
  readonly gte: string
  /** Exclusive upper bound. */
  readonly lt: string
  /** Keys are passed as strings. */
  readonly keyEncoding: 'utf8'
  /**
   * Maximum number of keys to list or delete.
   *
   * @defaultValue no limit
   */
  readonly limit?: number | undefined
}

/** The key and value encodings that a store passes to its database. */
export interface KvDatabaseEncodings {
  /** Keys are passed as strings. */
  readonly keyEncoding: 'utf8'
  /** Values are bytes. */
  readonly valueEncoding: 'view'
}

/** A put or delete in a database batch. */
export type KvDatabaseWrite =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

/**
 * The subset of `abstract-level` 3.1 that a store needs for on-disk state.
 *
 * `new ClassicLevel(directory)` of `classic-level` 3 implements it. If the database has `supports`,
 * the store reads ranges with its `iterator()` and `getMany()`, where these exist.
 */
export interface KvDatabase {
  /** The database directory, which the store needs to check the free disk space. */
  readonly location?: string | undefined
  /** Resolves once the database is open. */
  open(): Promise<void>
  /**
   * Closes the database and opens it again.
   *
   * With this method, replicas that a full volume has stopped restart automatically. The database
   * must then belong to one store.
   */
  reopen?(): Promise<void>
  /** Reads a value into bytes that the caller owns; `undefined` if the key does not exist. */
  getSync(key: string, options: KvDatabaseEncodings): Uint8Array | undefined
  /** Applies writes atomically, and resolves once they are durable. */
  batch(
    writes: KvDatabaseWrite[],
    options: KvDatabaseEncodings & {
      /** The writes must reach the disk before the promise resolves. */
      readonly sync: true
    },
  ): Promise<void>
  /** Deletes a range of keys. */
  clear(range: KvDatabaseRange): Promise<void>
  /** Lists a range of keys. */
  keys(range: KvDatabaseRange): {
    /** Reads all keys of the range. */
    all(): Promise<string[]>
  }
  /** Reclaims the disk space of deleted keys in a range. Without it, the database decides when. */
  compactRange?(
    start: string,
    end: string,
    options: {
      /** The encoding of `start` and `end`. */
      readonly keyEncoding: 'utf8'
    },
  ): Promise<void>
}

/** The encodings of every read and write. */
export const ENCODINGS: KvDatabaseEncodings = { keyEncoding: 'utf8', valueEncoding: 'view' }
