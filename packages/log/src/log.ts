// The calls of a log, which are the same on a host and in a remote client.
import type { CallOptions, Closeable, Key, KeyPart, MaybePromise, NodeId } from '@quorate/core'

/**
 * Retention limits of a partition.
 *
 * The oldest records are deleted when either limit is exceeded.
 */
export interface Retention {
  /**
   * Size to retain per partition, in bytes.
   *
   * Whole segments are deleted as long as this many bytes remain.
   *
   * @defaultValue no limit
   */
  readonly bytes?: number | undefined
  /**
   * Records older than this many milliseconds are deleted.
   *
   * @defaultValue no limit
   */
  readonly ms?: number | undefined
}

/**
 * Options of {@link Log.createTopic}.
 *
 * Only `retention` can be changed later.
 */
export interface TopicOptions {
  /**
   * The number of partitions, 1 to 256.
   *
   * @defaultValue 1
   */
  readonly partitions?: number | undefined
  /**
   * The number of replicas of each partition.
   *
   * @defaultValue the cluster's replication factor, or 3 on fixed hosts; at most one per host
   */
  readonly replicas?: number | undefined
  /**
   * Size and age limits of each partition.
   *
   * @defaultValue records are kept forever
   */
  readonly retention?: Retention | undefined
  /**
   * Enables compaction, which removes a record once a later record has the same key.
   *
   * Every record must then have a key.
   *
   * @defaultValue `false`
   */
  readonly compact?: boolean | undefined
  /**
   * How long a tombstone stays after its first compaction, in milliseconds.
   *
   * @defaultValue 86,400,000 (a day)
   */
  readonly tombstoneMs?: number | undefined
  /**
   * The size at which a segment file is closed, 1,024 to 268,435,456 bytes.
   *
   * @defaultValue 16,777,216 (16 MiB)
   */
  readonly segmentBytes?: number | undefined
}

/** The settings of a topic, with defaults filled in. */
export interface TopicSettings {
  /** The number of partitions. */
  readonly partitions: number
  /** The number of replicas of each partition. */
  readonly replicas: number
  /** Size and age limits of each partition. */
  readonly retention: Retention
  /** Whether the topic is compacted by key. */
  readonly compact: boolean
  /** How long a tombstone stays after its first compaction, in milliseconds. */
  readonly tombstoneMs: number
  /** The size at which a segment file is closed. */
  readonly segmentBytes: number
}

/**
 * A change of retention limits.
 *
 * `null` removes a limit, and an omitted limit stays unchanged.
 */
export interface RetentionChange {
  /** Size to retain per partition; see {@link Retention.bytes}. */
  readonly bytes?: number | null | undefined
  /** Maximum age of records; see {@link Retention.ms}. */
  readonly ms?: number | null | undefined
}

/** The settings that {@link Log.changeTopic} changes. */
export interface TopicChange {
  /** The retention limits to set or remove. */
  readonly retention: RetentionChange
}

/** An existing topic. */
export interface Topic extends TopicSettings {
  /** The name with which the topic was created. */
  readonly name: string
  /** Distinguishes the topic from earlier and later topics of the same name. */
  readonly id: number
  /** The hosts of each partition. */
  readonly hosts: readonly (readonly NodeId[])[]
  /** Set while the topic is being restored from a backup. Reads and appends wait meanwhile. */
  readonly restoring?: true | undefined
}

/**
 * A record to append.
 *
 * Strings are stored as UTF-8.
 */
export interface NewRecord<K = Key> {
  /**
   * Partitioning key: records with equal keys go to the same partition. `append` also takes a tuple.
   *
   * The keyless records of one call share a partition.
   */
  readonly key?: K | undefined
  /** The content; `null` is a tombstone, which deletes its key from a compacted topic. */
  readonly value: Uint8Array | string | null
}

/** The partition and offset of a record. */
export interface Position {
  /** The partition, from 0. */
  readonly partition: number
  /** The number of records that were appended to the partition before this record. */
  readonly offset: number
}

/** A record that was read. */
export interface StoredRecord extends Position {
  /** The record's key, if it has one. */
  readonly key: Uint8Array | undefined
  /** The record's content; `null` for a tombstone. */
  readonly value: Uint8Array | null
  /** The cluster time at the append, in milliseconds since 1970. It never decreases within a partition. */
  readonly timeMs: number
}

/** The idempotency key of an append, with which another call or process can retry it. */
export interface ProducerSequence {
  /**
   * Stable name of the producer, of the characters `A-Z a-z 0-9 _ -`.
   *
   * A partition remembers the name for at least a day after the producer's last append.
   */
  readonly id: string
  /** An integer from 0 that must grow with each append of the producer. */
  readonly sequence: number
}

/** Options of `append`. */
export interface AppendOptions extends CallOptions {
  /**
   * The partition of all records.
   *
   * @defaultValue chosen by each record's key
   */
  readonly partition?: number | undefined
  /**
   * Makes the append idempotent.
   *
   * Retrying the producer's latest append adds nothing, and returns the same positions.
   *
   * @defaultValue none
   */
  readonly producer?: ProducerSequence | undefined
}

/** A point in time. */
export interface AtTime {
  /** Milliseconds since 1970. */
  readonly timeMs: number
}

/**
 * Options of {@link Log.read}.
 *
 * `timeoutMs` applies to each page. With `follow` and no `timeoutMs`, a read waits through any
 * outage.
 */
export interface ReadOptions extends CallOptions {
  /**
   * Starting position of the read.
   *
   * Pass an offset, `'first'` for the first retained record, `'next'` for the next record to be
   * appended, or `{ timeMs }` for the first record at or after a time.
   *
   * @defaultValue `'first'`
   */
  readonly from?: number | 'first' | 'next' | AtTime | undefined
  /**
   * Whether to wait for new records, instead of ending where the partition ended when the read
   * began.
   *
   * @defaultValue `false`
   */
  readonly follow?: boolean | undefined
  /**
   * Whether to continue although compaction has removed tombstones that the reader has not seen.
   *
   * Set it to look at records from an offset, if you keep no state that was built from earlier records.
   *
   * @defaultValue `false`
   */
  readonly allowMissedDeletions?: boolean | undefined
}

/** The offset range and size of a partition. */
export interface PartitionOffsets {
  /** Partition number, from 0. */
  readonly partition: number
  /** The first retained offset; retention has deleted the earlier records. */
  readonly first: number
  /** The offset of the next record to be appended. */
  readonly next: number
  /** Size of the partition's segments at the leader. */
  readonly bytes: number
}

/** The progress of a consumer group in a partition. */
export interface PartitionLag {
  /** Partition number, from 0. */
  readonly partition: number
  /** The offset at which the group continues; `undefined` if it never had the partition. */
  readonly committed: number | undefined
  /** Consumer lag: the number of retained offsets that the group has not committed. */
  readonly behind: number
}

/** A consumer group of a topic. */
export interface ConsumerGroup {
  /** The group name that was passed to `consume`. */
  readonly name: string
  /** The group's progress in each partition. */
  readonly partitions: readonly PartitionLag[]
}

/** The second argument of a {@link BatchHandler}. */
export interface BatchContext {
  /** The partition that the batch comes from. */
  readonly partition: number
  /** A fencing token: greater than that of every earlier owner of this partition. */
  readonly fence: number
  /** Aborted when the consumer may have lost the partition. The batch is then delivered again. */
  readonly signal: AbortSignal
  /** The number of offsets before this batch that retention deleted before the group read them. */
  readonly skipped: number
}

/**
 * Processes records.
 *
 * Calls for one partition are in order; those for different partitions run concurrently.
 */
export type BatchHandler = (
  records: readonly StoredRecord[],
  context: BatchContext,
) => Promise<void> | void

/** A failed call of a handler, as `onError` receives it. */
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
  /**
   * The group's new position, in the form of {@link ReadOptions.from}.
   *
   * An offset requires `partition` if the topic has several partitions.
   */
  readonly to: number | 'first' | 'next' | AtTime
  /**
   * The only partition to reset.
   *
   * @defaultValue all partitions
   */
  readonly partition?: number | undefined
}

/** Options of {@link Log.consume}. */
export interface ConsumeOptions {
  /**
   * Starting position of a new group: the first retained record, or the next to be appended.
   *
   * @defaultValue `'first'`
   */
  readonly from?: 'first' | 'next' | undefined
  /**
   * Maximum number of records in one call of the handler.
   *
   * @defaultValue 500
   */
  readonly batch?: number | undefined
  /**
   * Time without a heartbeat after which a member loses its partitions; 100 to 600,000 ms.
   *
   * @defaultValue 10,000
   */
  readonly leaseMs?: number | undefined
  /**
   * Time limit of one handler call, in milliseconds.
   *
   * A slower handler stops the consumer with `TIMEOUT`.
   *
   * @defaultValue 300,000
   */
  readonly handlerTimeoutMs?: number | undefined
  /**
   * Number of retries of a failed batch before the consumer stops; may be `Infinity`.
   *
   * @defaultValue 0
   */
  readonly retries?: number | undefined
  /**
   * The delay before the first retry, in milliseconds.
   *
   * It doubles with each retry, up to 30 s.
   *
   * @defaultValue 200
   */
  readonly backoffMs?: number | undefined
  /** Called whenever the handler throws. Return `'skip'` to commit the batch and continue; throw to end the consumer. */
  readonly onError?: ((failure: HandlerFailure) => MaybePromise<'skip' | void>) | undefined
}

/**
 * A member of a consumer group.
 *
 * `close` waits for running handlers, commits their batches and leaves the group, so a handler must
 * not await `close`.
 *
 * @example
 * ```ts
 * const consumer = log.consume('orders', 'audit', console.log)
 * process.once('SIGTERM', () => void consumer.close())
 * await consumer.done
 * ```
 */
export interface Consumer extends Closeable {
  /** The partitions that the consumer currently owns. */
  readonly partitions: readonly number[]
  /**
   * Resolves after `close`. Rejects with the error that ended the consumer, such as one of its handler. If the program
   * has not read this property by then, the error is also emitted as a process warning.
   */
  readonly done: Promise<void>
}

/**
 * The API of topics: partitioned, replicated logs of records, with consumer groups.
 *
 * Get a `Log` from `store.topics`, `createLog` or `connectLog`.
 *
 * Calls are retried until their timeout. A call for a topic that does not exist fails with
 * `INVALID_ARGUMENT`, and `details.missing` is `'topic'`.
 *
 * @example
 * ```ts
 * await log.createTopic('orders')
 * await log.append('orders', [{ key: 'ada', value: 'tea' }])
 * ```
 */
export interface Log extends Closeable {
  /**
   * Creates a topic, or returns the existing topic if its settings are equal.
   *
   * @example
   * ```ts
   * await log.createTopic('orders', {
   *   partitions: 4,
   *   retention: { ms: 86_400_000 },
   * })
   * ```
   *
   * @param name 1 to 200 characters of `A-Z a-z 0-9 . _ -`.
   * @throws `CONFLICT` if the topic exists with other settings.
   * @throws `INVALID_ARGUMENT` if the name is invalid.
   * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
   * @throws `LIMIT_EXCEEDED` if all topics together would have more than 4,096 partitions.
   */
  createTopic(name: string, options?: TopicOptions & CallOptions): Promise<Topic>
  /**
   * Changes the retention of a topic.
   *
   * Each partition's leader uses the new limits once its host has applied the change.
   *
   * @example
   * ```ts
   * // Replace the age limit by a size limit.
   * await log.changeTopic('orders', { retention: { ms: null, bytes: 2 ** 30 } })
   * ```
   *
   * @throws `INVALID_OPTIONS` if a limit is neither a positive integer nor `null`.
   */
  changeTopic(name: string, change: TopicChange & CallOptions): Promise<Topic>
  /**
   * Deletes a topic with its records and consumer groups.
   *
   * Each host stops the partitions when it learns of the deletion.
   *
   * @example
   * ```ts
   * await log.deleteTopic('orders')
   * ```
   */
  deleteTopic(name: string, options?: CallOptions): Promise<void>
  /**
   * Lists all topics, sorted by name.
   *
   * @example
   * ```ts
   * for (const topic of await log.topics()) console.log(topic.name)
   * ```
   */
  topics(options?: CallOptions): Promise<readonly Topic[]>
  /**
   * Appends records to a topic.
   *
   * Resolves once a majority of replicas has the records on disk. An append is atomic per
   * partition, and a client's appends keep their order within a partition.
   *
   * @example
   * ```ts
   * const [position] = await log.append('orders', [
   *   { key: 'ada', value: 'tea' },
   * ])
   * console.log(position?.partition, position?.offset)
   * ```
   *
   * @returns The partition and offset of each record.
   * @throws `OUTCOME_UNKNOWN` if some records may have been appended. After any other error, the
   * call has appended nothing.
   * @throws `LIMIT_EXCEEDED` if the call exceeds 1,000,000 bytes or 10,000 records; also, as a
   * retryable error, while the buffer is full.
   * @throws `CONFLICT` if the producer has used a later sequence, or this sequence for other
   * records.
   * @throws `COMPACTED` if the producer has used this sequence and was then evicted.
   */
  append(
    topic: string,
    records: readonly NewRecord<Key | readonly KeyPart[]>[],
    options?: AppendOptions,
  ): Promise<readonly Position[]>
  /**
   * Iterates over the records of a partition, in order.
   *
   * Records are fetched page by page as they are consumed. Pass `follow: true` to wait for new
   * records.
   *
   * @example
   * ```ts
   * for await (const { offset, value } of log.read('orders', 0)) {
   *   if (value) console.log(offset, new TextDecoder().decode(value))
   * }
   * ```
   *
   * @param partition Partition number, from 0.
   * @throws `COMPACTED` if retention has deleted the next record. `details.first` is the first
   * retained offset.
   * @throws `COMPACTED` with `details.reason` `'missed-deletion'` if compaction has removed a
   * tombstone that the reader needs. Discard what you have read, and read from the start.
   * @throws `INVALID_ARGUMENT` if the offset is beyond the end of the partition.
   * @throws `STORAGE_CORRUPT` if the only replica is damaged.
   */
  read(topic: string, partition: number, options?: ReadOptions): AsyncIterable<StoredRecord>
  /**
   * Reads the offset range and size of each partition of a topic.
   *
   * @example
   * ```ts
   * for (const { partition, first, next } of await log.offsets('orders')) {
   *   console.log(partition, first, next)
   * }
   * ```
   */
  offsets(topic: string, options?: CallOptions): Promise<readonly PartitionOffsets[]>
  /**
   * Joins a consumer group, whose members share the partitions of a topic.
   *
   * The group's offset is committed after the handler has resolved, so each record is handled at
   * least once.
   *
   * @example
   * ```ts
   * const consumer = log.consume('orders', 'billing', (records) => {
   *   for (const { offset, value } of records) console.log(offset, value)
   * })
   * await consumer.done
   * ```
   *
   * @param group Group name, of the characters `A-Z a-z 0-9 _ -`.
   * @param handler Processes one batch. If the handler throws, the consumer stops, unless `retries`
   * or `onError` says otherwise.
   * @returns The running consumer, whose `done` rejects if the consumer fails.
   */
  consume(topic: string, group: string, handler: BatchHandler, options?: ConsumeOptions): Consumer
  /**
   * Reads the committed offset and the lag of a consumer group in each partition.
   *
   * @example
   * ```ts
   * const partitions = await log.lag('orders', 'billing')
   * const lag = partitions.reduce((sum, { behind }) => sum + behind, 0)
   * ```
   */
  lag(topic: string, group: string, options?: CallOptions): Promise<readonly PartitionLag[]>
  /**
   * Lists the consumer groups of a topic, sorted by name.
   *
   * @example
   * ```ts
   * for (const group of await log.groups('orders')) console.log(group.name)
   * ```
   */
  groups(topic: string, options?: CallOptions): Promise<readonly ConsumerGroup[]>
  /**
   * Sets the offsets of a consumer group, and creates the group if necessary.
   *
   * Running members restart at the new offsets. The reset is atomic only per partition, so retry it
   * after an error.
   *
   * @example
   * ```ts
   * // Process the last hour again.
   * const timeMs = Date.now() - 3_600_000
   * await log.resetGroup('orders', 'billing', { to: { timeMs } })
   * ```
   *
   * @returns The new offsets.
   * @throws `INVALID_OPTIONS` if the offset is outside the retained records.
   */
  resetGroup(topic: string, group: string, options: ResetGroupOptions): Promise<readonly Position[]>
  /**
   * Deletes the offsets of a consumer group.
   *
   * Running members restart as a new group. The deletion is not atomic across partitions, so retry
   * it after an error.
   *
   * @example
   * ```ts
   * await log.deleteGroup('orders', 'billing')
   * ```
   */
  deleteGroup(topic: string, group: string, options?: CallOptions): Promise<void>
}
