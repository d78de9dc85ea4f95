// The public interface of a blob store, and the types of its calls.
import type { AbortOptions, Closeable, NodeId } from '@quorate/core'

/** The content of a blob. A string is stored as UTF-8; Node streams and web streams are async iterables. */
export type BlobBody = string | Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** The description of a blob. */
export interface BlobInfo {
  /** The name that was passed to `put`. */
  readonly name: string
  /** Greater than that of every earlier blob of this name; never 0. */
  readonly version: number
  /** The size of the whole content. */
  readonly sizeBytes: number
  /** The SHA-256 of the whole content, in lower-case hexadecimal. */
  readonly sha256: string
  /** When the upload ended by the clock of its host, in milliseconds since 1970. */
  readonly modifiedMs: number
  /** The media type that was passed to `put`. */
  readonly type?: string | undefined
}

/** Options of `delete` and `put`. */
export interface BlobWriteOptions extends AbortOptions {
  /** Fails with `CONFLICT` unless the blob has this version; 0: unless there is no such blob. */
  readonly ifVersion?: number | undefined
}

/** Options of `put`. */
export interface BlobPutOptions extends BlobWriteOptions {
  /** A media type of at most 256 bytes; stored and not interpreted. */
  readonly type?: string | undefined
}

/** Options of `get`. The part of a range beyond the end of the blob is ignored. */
export interface BlobGetOptions extends AbortOptions {
  /** The offset of the first byte. Default 0. */
  readonly start?: number | undefined
  /** The offset after the last byte, as in `slice`. Default: the size of the blob. */
  readonly end?: number | undefined
}

/** Options of `list`. */
export interface BlobListOptions extends AbortOptions {
  /** Only names that begin with this. */
  readonly prefix?: string | undefined
  /** Only this name and later ones. */
  readonly start?: string | undefined
}

/** The result of `get`. */
export interface BlobDownload {
  /** The version that `body` belongs to. */
  readonly info: BlobInfo
  /**
   * The requested bytes, fetched on demand; an unread stream needs no cleanup. It fails with `UNAVAILABLE` if no
   * host has an intact replica of a block, and with `COMPACTED` if this version was garbage collected.
   */
  readonly body: ReadableStream<Uint8Array>
}

/** One host in the result of `health`. */
export interface BlobHostHealth {
  /** The `id` of its `createHost`. */
  readonly id: NodeId
  /** Its option `zone`. */
  readonly zone?: string | undefined
  /** Its option `weight`; 0 while the cluster drains it. */
  readonly weight: number
  /** Whether it answered every request of this check. */
  readonly reachable: boolean
  /** The blocks of current blobs and unfinished uploads that it reported; incomplete unless it is `reachable`. */
  readonly blocks: number
}

/** The replication of all current blobs. Replicas that are unreachable or known to be damaged do not count. */
export interface BlobsHealth {
  /** Distinct blocks. */
  readonly blocks: number
  /** Blocks with fewer than `replicas` replicas, or with all in one of several zones. */
  readonly underReplicated: number
  /** Those of them without any replica. */
  readonly unavailable: number
  /** Up to 100 blobs that have such a block. */
  readonly unavailableNames: readonly string[]
  /** All registered hosts, in order of id. */
  readonly hosts: readonly BlobHostHealth[]
}

/** What one maintenance pass did on one host. */
export interface MaintenanceReport {
  /** Missing or damaged blocks that were copied from other hosts. */
  readonly copied: number
  /** Blocks of current blobs that belong on this host and could not be copied. */
  readonly missing: number
  /** Blocks that were deleted: garbage and surplus replicas. */
  readonly deleted: number
}

/** What one scrub found on one host. */
export interface ScrubReport {
  /** Blocks that were read. */
  readonly blocks: number
  /** Those that were unreadable or did not match their hash. */
  readonly damaged: number
}

/** A blob store on one of its hosts. Calls can also fail with `ABORTED`, `CLOSED` and the errors of `kv`. */
export interface Blobs extends Closeable {
  /**
   * Creates or replaces a blob atomically. Resolves once every block is synced on at least `replicasMin` hosts, not
   * all of one zone, and the name refers to the blocks. After any error but `OUTCOME_UNKNOWN` the blob is unchanged.
   *
   * @param name - 1 to 1,024 bytes of UTF-8; never used as a path
   * @throws QuorateError `CONFLICT` for `ifVersion`; `UNAVAILABLE` or `NO_SPACE` if too few hosts store a block;
   * `SESSION_EXPIRED` if this host could not renew the upload's lease for `leaseMs`; `INVALID_ARGUMENT` for a
   * stream that was already consumed
   */
  put(name: string, body: BlobBody, options?: BlobPutOptions): Promise<BlobInfo>
  /** Opens the current version of a blob, or a range of it; `undefined` if there is none. */
  get(name: string, options?: BlobGetOptions): Promise<BlobDownload | undefined>
  /** Describes a blob; `undefined` if there is none. */
  stat(name: string, options?: AbortOptions): Promise<BlobInfo | undefined>
  /**
   * Deletes a blob and returns whether it existed. Maintenance frees its space after `leaseMs`.
   *
   * @throws QuorateError `CONFLICT` for `ifVersion`
   */
  delete(name: string, options?: BlobWriteOptions): Promise<boolean>
  /** Blobs in the byte order of their names. Like a scan, it is not a snapshot. */
  list(options?: BlobListOptions): AsyncIterable<BlobInfo>
  /** Asks all hosts which blocks they have. Takes time in proportion to the number of blocks. */
  health(options?: AbortOptions): Promise<BlobsHealth>
  /** Runs garbage collection and repair for this host now, after any pass that is under way. */
  maintain(options?: AbortOptions): Promise<MaintenanceReport>
  /** Verifies all blocks of this host now, at full speed. Maintenance replaces the damaged ones. */
  scrub(options?: AbortOptions): Promise<ScrubReport>
  /**
   * Unregisters a stopped host and returns whether it was registered. It registers again if it is started.
   * A host that leaves a managed cluster is unregistered without this call.
   *
   * @throws QuorateError `CONFLICT` if the host still answers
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
   * Resumes garbage collection on all hosts. It is suspended when the metadata was restored, imported or recovered,
   * and may therefore be older than the blocks. Blocks that the metadata does not refer to are then deleted.
   */
  resumeCollection(options?: AbortOptions): Promise<void>
}
