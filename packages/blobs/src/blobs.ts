// The public interface of a blob store, and the types of its calls.
import type { AbortOptions, Closeable, NodeId } from '@quorate/core'

/**
 * The content of a blob.
 *
 * A string is stored as UTF-8; Node streams and web streams are async iterables.
 */
export type BlobBody = string | Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** The metadata of a blob. */
export interface BlobInfo {
  /** The name that was passed to `put`. */
  readonly name: string
  /** A number greater than the version of every earlier blob of this name; never 0. */
  readonly version: number
  /** The size of the whole content. */
  readonly sizeBytes: number
  /** The SHA-256 of the whole content, in lower-case hexadecimal. */
  readonly sha256: string
  /** End time of the upload by its host's clock, in milliseconds since 1970. */
  readonly modifiedMs: number
  /** The media type that was passed to `put`. */
  readonly type?: string | undefined
}

/** Options of `delete` and `put`. */
export interface BlobWriteOptions extends AbortOptions {
  /**
   * The version that the blob must have, or 0 if the blob must not exist.
   *
   * Otherwise the call fails with `CONFLICT`.
   */
  readonly ifVersion?: number | undefined
}

/** Options of `put`. */
export interface BlobPutOptions extends BlobWriteOptions {
  /** A media type of at most 256 bytes; stored and not interpreted. */
  readonly type?: string | undefined
}

/**
 * Options of `get`.
 *
 * The part of a range beyond the end of the blob is ignored.
 */
export interface BlobGetOptions extends AbortOptions {
  /**
   * The offset of the first byte.
   *
   * @defaultValue 0
   */
  readonly start?: number | undefined
  /**
   * The offset after the last byte, as in `slice`.
   *
   * @defaultValue the size of the blob
   */
  readonly end?: number | undefined
}

/** Options of `list`. */
export interface BlobListOptions extends AbortOptions {
  /** Lists only the names with this prefix. */
  readonly prefix?: string | undefined
  /** Inclusive lower bound of the names. */
  readonly start?: string | undefined
}

/** The result of `get`. */
export interface BlobDownload {
  /** The metadata of the version that `body` belongs to. */
  readonly info: BlobInfo
  /**
   * The requested bytes, fetched on demand; an unread stream needs no cleanup. It fails with `UNAVAILABLE` if no
   * host has an intact replica of a block, and with `COMPACTED` if this version was garbage collected.
   */
  readonly body: ReadableStream<Uint8Array>
}

/** One host in the result of `health`. */
export interface BlobHostHealth {
  /** The `id` that was passed to `createHost`. */
  readonly id: NodeId
  /** The host's failure domain. */
  readonly zone?: string | undefined
  /** The host's relative share of blocks; 0 while the cluster drains the host. */
  readonly weight: number
  /** Whether the host responded to every request of this check. */
  readonly reachable: boolean
  /** Number of blocks of current blobs and unfinished uploads on the host; incomplete unless `reachable`. */
  readonly blocks: number
}

/**
 * The replication status of all current blobs.
 *
 * Replicas that are unreachable or known to be damaged do not count.
 */
export interface BlobsHealth {
  /** Number of distinct blocks. */
  readonly blocks: number
  /** Number of blocks that have too few replicas, or all replicas in one of several zones. */
  readonly underReplicated: number
  /** Number of under-replicated blocks that have no replica at all. */
  readonly unavailable: number
  /** Names of up to 100 blobs with an unavailable block. */
  readonly unavailableNames: readonly string[]
  /** All registered hosts, sorted by id. */
  readonly hosts: readonly BlobHostHealth[]
}

/** The result of one maintenance pass on one host. */
export interface MaintenanceReport {
  /** Missing or damaged blocks that were copied from other hosts. */
  readonly copied: number
  /** Blocks of current blobs that belong on this host and could not be copied. */
  readonly missing: number
  /** Blocks that were deleted: garbage and surplus replicas. */
  readonly deleted: number
}

/** The result of one scrub on one host. */
export interface ScrubReport {
  /** Blocks that were read. */
  readonly blocks: number
  /** Blocks that were unreadable or did not match their hash. */
  readonly damaged: number
}

/**
 * The API of a blob store: replicated files of any size.
 *
 * Get a blob store from `store.blobs` or `createBlobs`. Any call can fail with `ABORTED`, `CLOSED`
 * and the errors of the key-value store.
 *
 * @example
 * ```ts
 * const blobs = await createBlobs({ host, kv, directory: './blobs' })
 * await blobs.put('notes/greeting.txt', 'hello')
 * ```
 */
export interface Blobs extends Closeable {
  /**
   * Creates or replaces a blob atomically.
   *
   * Resolves once the name refers to the new blocks, and every block is synced on at least
   * `replicasMin` hosts. If hosts set different zones, each block must be in two zones.
   *
   * @example
   * ```ts
   * import { createReadStream } from 'node:fs'
   * import type { Blobs } from '@quorate/blobs'
   *
   * declare const blobs: Blobs
   *
   * const body = createReadStream('cat.jpg')
   * await blobs.put('photos/cat.jpg', body, { type: 'image/jpeg' })
   * ```
   *
   * @param name 1 to 1,024 bytes of UTF-8; never used as a file path.
   * @param body A string, bytes or a stream. To retry with a stream, open a new stream.
   * @returns The metadata of the new version.
   * @throws `OUTCOME_UNKNOWN` if the blob may have been written. After any other error, the blob is
   * unchanged.
   * @throws `CONFLICT` if `ifVersion` does not match.
   * @throws `UNAVAILABLE` if too few hosts can store a block.
   * @throws `NO_SPACE` if too few hosts have disk space for a block.
   * @throws `SESSION_EXPIRED` if this host could not renew the upload's lease for `leaseMs`.
   * @throws `INVALID_ARGUMENT` if the name is empty or malformed, or the stream was already
   * consumed.
   * @throws `LIMIT_EXCEEDED` if the name or `type` is too long.
   */
  put(name: string, body: BlobBody, options?: BlobPutOptions): Promise<BlobInfo>
  /**
   * Opens the current version of a blob, or a byte range of it, as a stream.
   *
   * @example
   * ```ts
   * const found = await blobs.get('notes/greeting.txt')
   * if (found) console.log(await new Response(found.body).text())
   * ```
   *
   * @returns The metadata and the content, or `undefined` if the blob does not exist.
   */
  get(name: string, options?: BlobGetOptions): Promise<BlobDownload | undefined>
  /**
   * Reads the metadata of a blob.
   *
   * @example
   * ```ts
   * const info = await blobs.stat('photos/cat.jpg')
   * console.log(info?.sizeBytes, info?.sha256)
   * ```
   *
   * @returns The metadata, or `undefined` if the blob does not exist.
   */
  stat(name: string, options?: AbortOptions): Promise<BlobInfo | undefined>
  /**
   * Deletes a blob.
   *
   * Maintenance frees the disk space after `leaseMs`.
   *
   * @example
   * ```ts
   * await blobs.delete('photos/cat.jpg')
   * ```
   *
   * @returns Whether the blob existed.
   * @throws `CONFLICT` if `ifVersion` does not match.
   */
  delete(name: string, options?: BlobWriteOptions): Promise<boolean>
  /**
   * Iterates over the metadata of blobs, in the byte order of their names.
   *
   * The list is not read at one point in time.
   *
   * @example
   * ```ts
   * for await (const blob of blobs.list({ prefix: 'photos/' })) {
   *   console.log(blob.name, blob.sizeBytes)
   * }
   * ```
   */
  list(options?: BlobListOptions): AsyncIterable<BlobInfo>
  /**
   * Checks the replication of all blobs.
   *
   * The check asks every host for its blocks, and takes time in proportion to their number.
   *
   * @example
   * ```ts
   * const { underReplicated, unavailableNames } = await blobs.health()
   * ```
   */
  health(options?: AbortOptions): Promise<BlobsHealth>
  /**
   * Runs garbage collection and repair on this host now, after any running pass.
   *
   * @example
   * ```ts
   * const { copied, missing, deleted } = await blobs.maintain()
   * ```
   */
  maintain(options?: AbortOptions): Promise<MaintenanceReport>
  /**
   * Verifies all blocks of this host now, at full speed.
   *
   * Maintenance replaces the damaged blocks.
   *
   * @example
   * ```ts
   * const { damaged } = await blobs.scrub()
   * if (damaged > 0) await blobs.maintain()
   * ```
   */
  scrub(options?: AbortOptions): Promise<ScrubReport>
  /**
   * Unregisters a stopped host.
   *
   * The host registers again if it is started. A host that leaves a managed cluster is unregistered
   * automatically.
   *
   * @example
   * ```ts
   * // First drain host c with weight 0, and stop it.
   * await blobs.removeHost('c')
   * ```
   *
   * @returns Whether the host was registered.
   * @throws `CONFLICT` if the host still responds.
   */
  removeHost(id: NodeId, options?: AbortOptions): Promise<boolean>
}

/** The blob store that `createBlobs` and `startBlobs` return. */
export interface HostedBlobs extends Blobs {
  /** Resolves once this host is registered. If it rejects, every call fails with the same error. */
  readonly opened: Promise<void>
  /** Whether this host has copied the blocks that it lacked at its start, as far as its disk allows. Always `true` with `maintainEveryMs: 0`. */
  readonly isCaughtUp: boolean
  /**
   * Resumes garbage collection on all hosts.
   *
   * Collection is suspended when the metadata was restored, imported or recovered, and may
   * therefore be older than the blocks. **Resuming permanently deletes the blocks that the metadata
   * does not refer to.**
   *
   * @example
   * ```ts
   * // First check that blobs.list() has every blob that you expect.
   * await blobs.resumeCollection()
   * ```
   */
  resumeCollection(options?: AbortOptions): Promise<void>
}
