// What a store requires of a database on disk.

/** The keys from `gte` on and before `lt`. */
export interface KvDatabaseRange {
  /** The first key. */
  readonly gte: string
  /** The key after the last. */
  readonly lt: string
  /** How keys are given. */
  readonly keyEncoding: 'utf8'
  /** Most keys to list or delete. Default: all. */
  readonly limit?: number | undefined
}

/** How keys and values are given. */
export interface KvDatabaseEncodings {
  /** Keys are text. */
  readonly keyEncoding: 'utf8'
  /** Values are bytes. */
  readonly valueEncoding: 'view'
}

/** One change of a database. */
export type KvDatabaseWrite =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

/**
 * The part of `abstract-level` 3.1 that a store requires; `new ClassicLevel(directory)` of `classic-level` 3 has it.
 * If it has `supports` and `iterator()`, the store reads ranges with `iterator()`.
 */
export interface KvDatabase {
  /** Its directory. Without it, the store does not check the free space. */
  readonly location?: string | undefined
  /** Resolves once the database is open. */
  open(): Promise<void>
  /**
   * Closes the database and opens it again. With it, replicas that a full volume has stopped restart by themselves.
   * The database must then belong to one store.
   */
  reopen?(): Promise<void>
  /** Reads a value, which belongs to the caller; `undefined`: there is none. */
  getSync(key: string, options: KvDatabaseEncodings): Uint8Array | undefined
  /** Makes all changes or none, and resolves once they are durable. */
  batch(
    writes: KvDatabaseWrite[],
    options: KvDatabaseEncodings & { readonly sync: true },
  ): Promise<void>
  /** Deletes a range of keys. */
  clear(range: KvDatabaseRange): Promise<void>
  /** Lists a range of keys. */
  keys(range: KvDatabaseRange): {
    /** Reads all of them. */
    all(): Promise<string[]>
  }
  /** Reclaims the disk space of deleted keys in a range. Without it, the database decides when. */
  compactRange?(
    start: string,
    end: string,
    options: { readonly keyEncoding: 'utf8' },
  ): Promise<void>
}

/** The encodings of every read and write. */
export const ENCODINGS: KvDatabaseEncodings = { keyEncoding: 'utf8', valueEncoding: 'view' }
