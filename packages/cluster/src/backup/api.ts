// The options and results of backup and restore, which all stores share.
import type { CallOptions, Key, MaybePromise } from '@quorate/core'

/** A section that a backup or restore has completed. */
export interface SectionContents {
  /** The name of the section, such as `users`, `topics`, `blobs` or `store-counters`. */
  readonly name: string
  /** Item counts, keyed by a plural noun such as `topics`. */
  readonly counts: Readonly<Record<string, number>>
}

/** Existing data of one kind that a restore with `overwrite` discards. */
export interface Discarded {
  /** `keys`, or the name of a section. */
  readonly section: string
  /** A stable name for programs, such as `values` or `newer-records`; `unknown` if the data could not be compared. */
  readonly kind: string
  /** What is counted, in the plural, such as `values that differ from the backup`. */
  readonly description: string
  /** The number of items; absent if it is unknown. */
  readonly count?: number | undefined
  /** The names of the first few affected keys, topics, blobs or users. */
  readonly examples: readonly string[]
}

/** The progress of a backup or restore. The last report lists the whole contents. */
export interface BackupProgress {
  /** Number of keys processed so far. */
  readonly entries: number
  /** Bytes of keys and values so far. */
  readonly bytes: number
  /** Key shards read so far; in a restore, the key shards of the backup. */
  readonly shards: number
  /** The completed sections other than keys; absent if there are none. */
  readonly sections?: readonly SectionContents[] | undefined
  /** In a backup: what is being read; absent in the last report. */
  readonly current?:
    | {
        /** `keys`, or the name of a section. */
        readonly section: string
        /** The part of it that is done, from 0 to 1; present for keys and custom stores. */
        readonly progress?: number | undefined
      }
    | undefined
  /** What was left out and why; absent if nothing was. */
  readonly warnings?: readonly string[] | undefined
  /** What a restore discards, as compared before its first write; absent if it discards nothing. */
  readonly discarded?: readonly Discarded[] | undefined
}

/** Options of a backup. `timeoutMs` applies to each request; default 60,000. */
export interface BackupOptions extends CallOptions {
  /** Called with the progress. */
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined
  /**
   * Sections to omit, such as `keys`, `users` or `blobs`.
   *
   * A backup fails unless this also names each group of `replicate` or `createReplica` that no section covers;
   * `room-*` names all groups with that prefix. In a restore, `versions` skips raising the key versions.
   */
  readonly skip?: readonly string[] | undefined
  /**
   * Whether a backup is compressed.
   *
   * A restore detects it.
   *
   * @defaultValue `true`
   */
  readonly compress?: boolean | undefined
  /**
   * Defers updating `kv_backup_timestamp_seconds` until the backup is safely stored.
   *
   * If the backup is complete, this callback receives a `record` function. Call `record` once the
   * backup is stored; a failure is reported in `warnings`.
   *
   * @defaultValue The backup is recorded when its stream has been read to the end.
   */
  readonly deferRecord?: ((record: () => Promise<void>) => void) | undefined
}

/** Options of a restore, including the handling of existing data. */
export interface RestoreOptions<K = Key> extends Omit<BackupOptions, 'deferRecord'> {
  /**
   * Restores into a cluster that has data.
   *
   * Items of the backup replace items of the same name; a topic or custom store is replaced as a
   * whole, and loses all that was written after the backup.
   *
   * @defaultValue `false`
   */
  readonly overwrite?: boolean | undefined
  /** Restores only the keys with this prefix: no other section, and versions are not raised. Must not be empty. */
  readonly prefix?: K | undefined
  /**
   * Users that get their password, tokens and permissions from the backup, even if those were revoked; `*` names all.
   *
   * @defaultValue Existing users are unchanged, also with `overwrite`, and removed users stay removed.
   */
  readonly users?: readonly string[] | undefined
  /**
   * Runs the checks and resolves with what would be restored and discarded, without writing.
   *
   * @defaultValue `false`
   */
  readonly dryRun?: boolean | undefined
  /** Called before the first write with the result of a dry run. Unless it returns `true`, the restore rejects with `ABORTED`. */
  readonly confirm?: ((plan: BackupProgress) => MaybePromise<boolean>) | undefined
}

/** Opens a backup for reading. It is called to verify the backup, to restore it, and again for each interrupted section. */
export type BackupSource = () => AsyncIterable<Uint8Array>

/** The option `backup` of `operate` and `openStore`. Pass the same schedule on every host. */
export interface BackupSchedule {
  /** The time from the cluster's last complete backup to the next, in milliseconds. At least 1,000. */
  readonly everyMs: number
  /**
   * Stores a backup where it survives the hosts, and resolves once it is durable.
   *
   * It must read the whole stream. If it throws, the backup does not count, and is retried. The same applies
   * if it neither reads nor returns for ten minutes.
   */
  readonly write: (stream: AsyncIterable<Uint8Array>, backup: ScheduledBackup) => Promise<unknown>
  /** Sections and groups to omit, as in {@link BackupOptions.skip}. A backup without them counts as complete. */
  readonly skip?: readonly string[] | undefined
}

/** The second argument of {@link BackupSchedule.write}. */
export interface ScheduledBackup {
  /** A file name with the time and the cluster ID, such as `20270105T093000Z-4f1c9a.qbk`. Names sort by time. */
  readonly name: string
  /** Aborts when the attempt fails or stalls, or the host shuts down. */
  readonly signal: AbortSignal
}
