// The calls of a log, which are the same on a host and in a remote client.
import type { CallOptions, Closeable, Key, MaybePromise, NodeId } from '@quorate/core'

/** When the oldest records of a partition are deleted. Either limit suffices. */
export interface Retention {
  /** Whole segments are deleted as long as this many bytes remain in the partition. Default: no limit. */
  readonly bytes?: number | undefined
  /** Records older than this many milliseconds are deleted. Default: no limit. */
  readonly ms?: number | undefined
}

/** The settings of a topic. All but `retention` are fixed for its life. */
export interface TopicOptions {
  /** The number of partitions, 1 to 256. Default 1. */
  readonly partitions?: number | undefined
  /** The number of replicas of each partition. Default: the cluster's replication factor, or 3 on fixed hosts; at most one per host. */
  readonly replicas?: number | undefined
  /** When records are deleted. Default: never. */
  readonly retention?: Retention | undefined
  /** Whether records are removed once a later one has the same key. Every record then needs a key. Default `false`. */
  readonly compact?: boolean | undefined
  /** How long a tombstone stays after its first compaction, in milliseconds. Default 86,400,000 (a day). */
  readonly tombstoneMs?: number | undefined
  /** The size at which a segment file is closed, 1,024 to 268,435,456 bytes. Default 16,777,216 (16 MiB). */
  readonly segmentBytes?: number | undefined
}

/** The settings of a topic with their defaults. */
export interface TopicSettings {
  /** The number of partitions. */
  readonly partitions: number
  /** The number of replicas of each partition. */
  readonly replicas: number
  /** When records are deleted. */
  readonly retention: Retention
  /** Whether it is compacted by key. */
  readonly compact: boolean
  /** How long a tombstone stays after its first compaction, in milliseconds. */
  readonly tombstoneMs: number
  /** The size at which a segment file is closed. */
  readonly segmentBytes: number
}

/** New limits of retention. `null` removes a limit; one that is left out stays. */
export interface RetentionChange {
  /** As in {@link Retention}. */
  readonly bytes?: number | null | undefined
  /** As in {@link Retention}. */
  readonly ms?: number | null | undefined
}

/** What changes in a topic. */
export interface TopicChange {
  /** When records are deleted. */
  readonly retention: RetentionChange
}

/** An existing topic. */
export interface Topic extends TopicSettings {
  /** The name with which the topic was created. */
  readonly name: string
  /** Distinguishes it from earlier and later topics of the same name. */
  readonly id: number
  /** The hosts of each partition. */
  readonly hosts: readonly (readonly NodeId[])[]
  /** Set until its restore from a backup is complete. Reads and appends wait meanwhile. */
  readonly restoring?: true | undefined
}

/** A record to append. Strings stand for their UTF-8 bytes. */
export interface NewRecord {
  /** Records with equal keys go to the same partition. Those of one call without a key share a partition. */
  readonly key?: Key | undefined
  /** The content; `null` is a tombstone, which deletes its key from a compacted topic. */
  readonly value: Uint8Array | string | null
}

/** The place of a record in its topic. */
export interface Position {
  /** The partition, from 0. */
  readonly partition: number
  /** The number of records that were appended to the partition before it. */
  readonly offset: number
}

/** A record that was read. */
export interface StoredRecord extends Position {
  /** Its key, if it has one. */
  readonly key: Uint8Array | undefined
  /** Its content; `null` for a tombstone. */
  readonly value: Uint8Array | null
  /** The cluster time at the append, in milliseconds since 1970. It never decreases within a partition. */
  readonly timeMs: number
}

/** Names an append, so that it can be repeated by another call or process. */
export interface ProducerSequence {
  /** A stable name of one writer, in the alphabet of ids. A partition remembers it for at least a day after its last append. */
  readonly id: string
  /** An integer from 0 that grows with each append of that writer. */
  readonly sequence: number
}

/** Options of `append`. */
export interface AppendOptions extends CallOptions {
  /** The partition of all records. Default: by key. */
  readonly partition?: number | undefined
  /** With it, repeating the producer's latest append adds nothing and returns the same positions. Default: none. */
  readonly producer?: ProducerSequence | undefined
}

/** A point in time. */
export interface AtTime {
  /** Milliseconds since 1970. */
  readonly timeMs: number
}

/** Options of a read; `timeoutMs` applies to each page. With `follow` and no `timeoutMs`, a read waits out any outage. */
export interface ReadOptions extends CallOptions {
  /** An offset, the first retained record, the next one to be appended, or the first at or after a time. Default `'first'`. */
  readonly from?: number | 'first' | 'next' | AtTime | undefined
  /** Whether to wait for new records, instead of ending where the partition ended when the read began. Default `false`. */
  readonly follow?: boolean | undefined
}

/** The extent of a partition. */
export interface PartitionOffsets {
  /** Its number within the topic, from 0. */
  readonly partition: number
  /** Retention has deleted the records before this offset. */
  readonly first: number
  /** The offset of the next record to be appended. */
  readonly next: number
  /** The size of its segments at the leader. */
  readonly bytes: number
}

/** The progress of a consumer group in a partition. */
export interface PartitionLag {
  /** Its number within the topic, from 0. */
  readonly partition: number
  /** The offset at which the group continues; `undefined` if it never had the partition. */
  readonly committed: number | undefined
  /** The number of retained offsets from there on. */
  readonly behind: number
}

/** A consumer group of a topic. */
export interface ConsumerGroup {
  /** As its members gave it to `consume`. */
  readonly name: string
  /** Its progress in each partition. */
  readonly partitions: readonly PartitionLag[]
}

/** What a handler knows about a batch. */
export interface BatchContext {
  /** The partition of all its records. */
  readonly partition: number
  /** A fencing token: greater than that of every earlier owner of this partition. */
  readonly fence: number
  /** Aborted when the consumer may have lost the partition. The batch is then delivered again. */
  readonly signal: AbortSignal
  /** The number of offsets before this batch that retention deleted before the group read them. */
  readonly skipped: number
}

/** Processes records. Calls for one partition are in order; those for different partitions run concurrently. */
export type BatchHandler = (
  records: readonly StoredRecord[],
  context: BatchContext,
) => Promise<void> | void

/** A call of a handler that has thrown. */
export interface HandlerFailure {
  /** What the handler threw. */
  readonly error: unknown
  /** The partition of the batch. */
  readonly partition: number
  /** The batch. */
  readonly records: readonly StoredRecord[]
  /** The number of failed calls with this batch, from 1. */
  readonly attempt: number
  /** Whether retries remain. */
  readonly willRetry: boolean
}

/** Options of `resetGroup`. */
export interface ResetGroupOptions extends CallOptions {
  /** Where the group continues, as `from` of a read. An offset needs `partition` if the topic has several. */
  readonly to: number | 'first' | 'next' | AtTime
  /** The only partition to reset. Default: all. */
  readonly partition?: number | undefined
}

/** Options of a consumer. */
export interface ConsumeOptions {
  /** Where a new group starts. Default `'first'`. */
  readonly from?: 'first' | 'next' | undefined
  /** Most records in one call of the handler. Default 500. */
  readonly batch?: number | undefined
  /** A member without a heartbeat for this long loses its partitions; 100 to 600,000 ms. Default 10,000. */
  readonly leaseMs?: number | undefined
  /** A handler that takes longer ends the consumer with `TIMEOUT`, in milliseconds. Default 300,000. */
  readonly handlerTimeoutMs?: number | undefined
  /** How often a batch is retried after its handler has thrown, before the consumer ends; may be `Infinity`. Default 0. */
  readonly retries?: number | undefined
  /** The delay before the first retry, in milliseconds. It doubles with each retry, up to 30 s. Default 200. */
  readonly backoffMs?: number | undefined
  /** Called whenever the handler throws. Return `'skip'` to commit the batch and continue; throw to end the consumer. */
  readonly onError?: ((failure: HandlerFailure) => MaybePromise<'skip' | void>) | undefined
}

/** A member of a consumer group. `close` waits for running handlers, commits their batches and leaves the group. */
export interface Consumer extends Closeable {
  /** The partitions that it owns now. */
  readonly partitions: readonly number[]
  /**
   * Resolves after `close`. Rejects with the error that ended the consumer, such as one of its handler. If the program
   * has not read this property by then, the error is also emitted as a process warning.
   */
  readonly done: Promise<void>
}

/**
 * Topics of replicated partitions. Calls are retried until their timeout. Every call with a topic that does not exist
 * fails with `INVALID_ARGUMENT` and `details.missing` set to `'topic'`.
 */
export interface Log extends Closeable {
  /**
   * Creates a topic, or returns the existing one if its settings are equal.
   *
   * @param name - 1 to 200 characters of `A-Z a-z 0-9 . _ -`
   * @throws QuorateError `CONFLICT` if it exists with other settings, `INVALID_OPTIONS`, `LIMIT_EXCEEDED`
   */
  createTopic(name: string, options?: TopicOptions & CallOptions): Promise<Topic>
  /**
   * Changes the retention of a topic. Each leader follows once its host has applied the change.
   *
   * @throws QuorateError `INVALID_OPTIONS`; on fixed hosts, `TIMEOUT` unless all hosts run, `NOT_SUPPORTED` if one is of an earlier release
   */
  changeTopic(name: string, change: TopicChange & CallOptions): Promise<Topic>
  /** Deletes a topic with its records and groups. Hosts stop its partitions as they learn of it. */
  deleteTopic(name: string, options?: CallOptions): Promise<void>
  /** All topics, in order of name. */
  topics(options?: CallOptions): Promise<readonly Topic[]>
  /**
   * Appends records, atomically for each partition and in the order of calls. Resolves with their positions once a
   * majority has them on disk.
   *
   * @throws QuorateError `OUTCOME_UNKNOWN` if some may have been appended; after any other error none was.
   * `LIMIT_EXCEEDED` above 1,000,000 bytes or 10,000 records, and as a retryable error while the buffer is full;
   * `CONFLICT` if the producer has used a later sequence, or this one for other records; `COMPACTED` if it has used this
   * sequence and was evicted since
   */
  append(
    topic: string,
    records: readonly NewRecord[],
    options?: AppendOptions,
  ): Promise<readonly Position[]>
  /**
   * The records of a partition in order, fetched page by page as they are consumed.
   *
   * @throws QuorateError `COMPACTED` if retention has deleted the next record (`details.first` is the first retained
   * offset), `INVALID_ARGUMENT` for an offset beyond the end, `STORAGE_CORRUPT` if the only replica is damaged
   */
  read(topic: string, partition: number, options?: ReadOptions): AsyncIterable<StoredRecord>
  /** The extent of each partition. */
  offsets(topic: string, options?: CallOptions): Promise<readonly PartitionOffsets[]>
  /**
   * Joins a consumer group, whose members share the partitions. The group's offset is committed after the handler has
   * resolved, so each record is handled at least once.
   *
   * @param group - in the alphabet of ids
   */
  consume(topic: string, group: string, handler: BatchHandler, options?: ConsumeOptions): Consumer
  /** The progress of a group in each partition. */
  lag(topic: string, group: string, options?: CallOptions): Promise<readonly PartitionLag[]>
  /** The consumer groups of a topic, in order of name. */
  groups(topic: string, options?: CallOptions): Promise<readonly ConsumerGroup[]>
  /**
   * Sets the offsets of a group, which is created if necessary, and resolves with them. Running members restart there.
   * It is atomic in each partition; retry it after an error.
   *
   * @throws QuorateError `INVALID_OPTIONS` for an offset outside the retained records, `NOT_SUPPORTED` while a host is of
   * an earlier release
   */
  resetGroup(topic: string, group: string, options: ResetGroupOptions): Promise<readonly Position[]>
  /** Deletes the offsets of a group. Members that still run start again as a new group. */
  deleteGroup(topic: string, group: string, options?: CallOptions): Promise<void>
}
