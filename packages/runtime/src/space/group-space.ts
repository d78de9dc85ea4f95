// The disk use of one replica: what a compaction would write and free, and the compaction itself.
import type { Clock, LogIndex, LogStorage, SnapshotMeta } from '@quorate/core'
import { isDurableStateMachine } from '@quorate/core/internal'
import type { ReplicaOptions } from '../api/host.ts'
import type { RetentionContext } from '../snapshot/retention.ts'
import { Retention } from '../snapshot/retention.ts'

/** The pause after a compaction that failed. */
const RETRY_MS = 5_000
/** How long after a request for a chunk the transfer counts as running. */
const TRANSFER_MS = 30_000

/** What the accounting needs of its replica. */
export interface GroupSpaceOwner extends RetentionContext {
  readonly log: LogStorage
  readonly running: boolean
  readonly appliedIndex: LogIndex
  /** Whether the snapshot policy requires a snapshot. */
  readonly isSnapshotDue: boolean
  /** Writes a snapshot or a checkpoint, even of an unchanged state, and truncates the log. */
  compact(): Promise<void>
  onSnapshotFailed(error: unknown): void
}

/** What the accounting needs of its host. */
export interface GroupSpaceHost {
  readonly clock: Clock
  readonly compactor: { readonly retainedBytesMax: number }
}

/** The disk use of one replica. */
export class GroupSpace {
  /** Whether the state machine has its own files, so that a compaction writes no copy of the state. */
  readonly isDurable: boolean
  /** The bytes that are reserved for the snapshot that is being fetched, and for its restore. */
  fetchingBytes = 0
  /** The bytes that are reserved for the running restore. */
  restoringBytes = 0
  readonly #restoresBeside: boolean
  readonly #host: GroupSpaceHost
  readonly #owner: GroupSpaceOwner
  readonly #retention: Retention
  readonly #estimate: (() => number) | undefined
  #newest: SnapshotMeta | undefined
  /** By how much the snapshot of the last compaction exceeded the estimate. Otherwise that would count as garbage. */
  #errorBytes = 0
  /** The outcome of the last compaction: repeating it would free nothing. */
  #last: { readonly index: LogIndex; readonly to: LogIndex } | undefined
  #pausedUntil = -Infinity
  #transferUntil = -Infinity

  constructor(
    host: GroupSpaceHost,
    owner: GroupSpaceOwner,
    options: ReplicaOptions,
    newest: SnapshotMeta | undefined,
  ) {
    this.isDurable = isDurableStateMachine(options.stateMachine)
    this.#restoresBeside = options.stateMachine.restoresAtomically === true
    this.#host = host
    this.#owner = owner
    this.#retention = new Retention(owner, options.snapshots ?? {})
    this.#estimate = options.stateBytes
    this.#newest = newest
  }

  /** Whether the size of the state is known between snapshots. */
  get isMeasured(): boolean {
    return this.#estimate !== undefined
  }

  /** Whether a peer is fetching a snapshot, which a compaction would replace. */
  get isDonor(): boolean {
    return this.#host.clock.now() < this.#transferUntil
  }

  /** Whether the snapshot policy requires a snapshot. */
  get isDue(): boolean {
    return this.#owner.isSnapshotDue
  }

  /** The bytes that a compaction writes. */
  get costBytes(): number {
    return this.isDurable || !this.#owner.running ? 0 : this.#stateBytes()
  }

  /** The bytes of the full snapshot that a durable state machine writes for a peer. */
  get copyBytes(): number {
    return this.isDurable && this.#owner.running ? (this.#estimate?.() ?? 0) : 0
  }

  /** The bytes that incoming snapshots are still to take. */
  get incomingBytes(): number {
    return this.#owner.running ? this.fetchingBytes + this.restoringBytes : 0
  }

  /** By how much the state machine's own files grow while it restores a snapshot of this size. */
  restoreCost(sizeBytes: number): number {
    if (!this.isDurable) return 0
    return this.#restoresBeside ? sizeBytes : Math.max(0, sizeBytes - this.copyBytes)
  }

  /** The bytes that {@link GroupSpace.dropFallback} frees. */
  get fallbackBytes(): number {
    return this.#owner.log.usage?.().fallbackBytes ?? 0
  }

  /** Whether the last compaction has left nothing for another. */
  get isCompacted(): boolean {
    const index = this.#owner.appliedIndex
    return this.#last?.index === index && this.#last.to >= this.compactionIndex(index)
  }

  /** By how much the bytes that a compaction and dropping the fallback would free exceed `toleratedBytes`; at least 0. */
  garbageBeyond(toleratedBytes: number): number {
    const { log, running, appliedIndex } = this.#owner
    if (!running) return 0
    const most = (log.usage?.().bytes ?? 0) - this.costBytes - toleratedBytes
    if (most <= 0) return 0
    const { firstIndex, lastIndex } = this.#owner.status()
    const first = Math.max(firstIndex, this.compactionIndex(appliedIndex) + 1)
    return Math.max(0, most - (log.sizeOf?.({ first, last: lastIndex }) ?? 0))
  }

  /** The last entry to drop after a snapshot at `index`. */
  compactionIndex(index: LogIndex): LogIndex {
    const { retainedBytesMax } = this.#host.compactor
    return this.#retention.compactionIndex(index, this.#stateBytes(), retainedBytesMax)
  }

  /** The core has made a snapshot the group's. */
  recorded(snapshot: SnapshotMeta): void {
    this.#newest = snapshot
  }

  /** A peer has requested a chunk of a snapshot. */
  requested(): void {
    this.#transferUntil = this.#host.clock.now() + TRANSFER_MS
  }

  /** Takes a snapshot and truncates the log, unless an attempt is running or has just failed. Never rejects. */
  async compact(): Promise<void> {
    const { clock } = this.#host
    if (clock.now() < this.#pausedUntil || !this.#owner.running) return
    this.#pausedUntil = Infinity
    let pauseMs = RETRY_MS
    try {
      const index = this.#owner.appliedIndex
      const to = this.compactionIndex(index)
      const before = this.#newest
      const estimate = this.#estimate?.() ?? 0
      await this.#owner.compact()
      if (this.#newest === before) return
      this.#last = { index, to }
      this.#errorBytes = Math.max(0, (this.#newest?.sizeBytes ?? 0) - estimate)
      pauseMs = 0
    } catch (error) {
      this.#owner.onSnapshotFailed(error)
    } finally {
      this.#pausedUntil = clock.now() + pauseMs
    }
  }

  /** Deletes the previous snapshot and the entries that only it needs. */
  async dropFallback(): Promise<void> {
    await this.#owner.log.dropFallback?.()
  }

  #stateBytes(): number {
    if (this.#estimate === undefined) return this.#newest?.sizeBytes ?? 0
    return this.#estimate() + this.#errorBytes
  }
}
