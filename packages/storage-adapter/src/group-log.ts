// The `LogStorage` of one group: its committed log, overlaid with the batches that wait for a commit.
import type {
  AbortOptions,
  DurableState,
  Entry,
  EntryRange,
  GroupAlgorithm,
  GroupId,
  IndexRange,
  LogStorage,
  LogUsage,
  SnapshotWriter,
  WriteBatch,
} from '@quorate/core'
import { QuorateError, abortError, assert, defined } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import type { Commit, Committer } from './committer.ts'
import { GroupSnapshots } from './group-snapshots.ts'
import type { Change, GroupState, StoredSnapshot } from './group-state.ts'
import { applyChange, emptyState } from './group-state.ts'
import type { HostSnapshots, SnapshotTarget } from './host-snapshots.ts'
import { ENTRY_OVERHEAD_BYTES, readEntries } from './records.ts'
import type { LogUpdate } from './stored-log.ts'
import { StoredLog } from './stored-log.ts'

/** What the logs of an open storage share. */
export interface LogContext {
  readonly committer: Committer
  readonly snapshots: HostSnapshots
  /** The groups that have committed data. */
  readonly stored: Map<GroupId, StoredLog>
  /** The groups that are open or being dropped. */
  readonly inUse: Set<GroupId>
  /** Throws if the storage is closed or has failed. */
  assertOpen(): void
}

interface PendingWrite {
  readonly change: Change
  /** The state after the change. */
  readonly state: GroupState
  resolve(): void
  reject(error: QuorateError): void
}

/** One open group. */
export class GroupLog implements LogStorage {
  readonly id: GroupId
  readonly #context: LogContext
  readonly #algorithm: GroupAlgorithm
  readonly #stored: StoredLog
  readonly #snapshots: GroupSnapshots
  readonly #pending: PendingWrite[] = []
  #nextSeq = 1
  /** Rejects later batches until the batch `#nextSeq` is retried. */
  #refusal: QuorateError | undefined
  #lastWrite: Promise<void> = Promise.resolve()
  #closing: Promise<void> | undefined

  constructor(context: LogContext, id: GroupId, algorithm: GroupAlgorithm) {
    this.id = id
    this.#context = context
    this.#algorithm = algorithm
    this.#stored = context.stored.get(id) ?? new StoredLog(id, emptyState(algorithm))
    this.#snapshots = new GroupSnapshots(this.#stored.state.snapshot, (name) =>
      context.snapshots.remove(name),
    )
  }

  async load(
    options: AbortOptions & { readonly tailBytesMax?: number | undefined } = {},
  ): Promise<DurableState> {
    const { signal, tailBytesMax = Infinity } = options
    this.#assertOpen(signal)
    assert(this.#nextSeq === 1, 'a log must be loaded before any write')
    const { first, last, epochs, memberships, hardState, snapshot } = this.#stored.state
    let from = Math.max(first, last)
    while (from > first && this.#stored.payloadBytes(from - 1, last) <= tailBytesMax) from--
    return this.#context.committer.read(async (backend) => {
      const membershipEntries: Entry[] = []
      for (const index of memberships)
        membershipEntries.push(...(await readEntries(backend, this.id, index, index)))
      const tail = await readEntries(backend, this.id, from, last)
      return {
        hardState,
        snapshot: snapshot?.meta,
        firstIndex: first,
        lastIndex: last,
        epochs: [...epochs],
        tail,
        membershipEntries,
        faulty: [],
      }
    })
  }

  async write(batch: WriteBatch): Promise<void> {
    this.#assertOpen()
    if (this.#refusal !== undefined && batch.seq > this.#nextSeq) throw this.#refusal
    assert(batch.seq === this.#nextSeq, () => `expected batch ${this.#nextSeq}, got ${batch.seq}`)
    const snapshot =
      batch.snapshot &&
      defined(this.#snapshots.find(batch.snapshot.id), 'a batch must name a finished snapshot')
    const written = this.#submit({ ...batch, snapshot })
    this.#refusal = undefined
    this.#nextSeq++
    await written
  }

  async read(range: EntryRange, { signal }: AbortOptions = {}): Promise<readonly Entry[]> {
    this.#assertOpen(signal)
    const { state, entries } = this.#update()
    const { first } = range
    if (first < state.first)
      throw new QuorateError(
        'COMPACTED',
        `entry ${first} is compacted: the log starts at ${state.first}`,
      )
    if (range.last > state.last || range.last < first)
      throw new QuorateError(
        'INVALID_ARGUMENT',
        `cannot read entries ${first} to ${range.last}: the log ends at ${state.last}`,
      )
    const firstPending = state.last + 1 - entries.length
    let end = first
    for (let bytes = 0; end <= range.last; end++) {
      bytes += entries[end - firstPending]?.payload.length ?? this.#stored.payloadBytes(end, end)
      if (end > first && bytes > range.bytesMax) break
    }
    const pending = entries.filter(({ index }) => index >= first && index < end)
    if (first >= firstPending) return pending
    const committed = await this.#context.committer.read((backend) =>
      readEntries(backend, this.id, first, Math.min(end, firstPending) - 1),
    )
    return committed.concat(pending)
  }

  sizeOf(range: IndexRange): number {
    const first = Math.max(range.first, this.#stored.state.first)
    const last = Math.min(range.last, this.#stored.state.last)
    if (last < first) return 0
    return this.#stored.payloadBytes(first, last) + (last + 1 - first) * ENTRY_OVERHEAD_BYTES
  }

  usage(): LogUsage {
    const { bytes, previousBytes } = this.#snapshots
    return { bytes: bytes + this.sizeOf(this.#stored.state), fallbackBytes: previousBytes }
  }

  async snapshotWriter(target: SnapshotTarget): Promise<SnapshotWriter> {
    this.#assertOpen()
    return this.#context.snapshots.writer(target, {
      assertOpen: () => this.#assertOpen(),
      adopt: (snapshot) => this.#adopt(snapshot),
    })
  }

  async *readSnapshot(
    id: string,
    options: AbortOptions & { readonly offset?: number | undefined } = {},
  ): AsyncIterable<Uint8Array> {
    const { signal, offset = 0 } = options
    this.#assertOpen(signal)
    checkInteger('offset', offset, 0, undefined, 'INVALID_ARGUMENT')
    const snapshot = this.#snapshots.find(id)
    if (snapshot === undefined)
      throw new QuorateError('SNAPSHOT_UNAVAILABLE', `group "${this.id}" has no snapshot "${id}"`)
    for await (const chunk of this.#context.snapshots.read(snapshot, offset)) {
      yield chunk
      this.#assertOpen(signal)
    }
  }

  discardSnapshot(id: string): void {
    this.#snapshots.abandon(({ meta }) => meta.id === id)
    this.#collectSnapshots()
  }

  dropFallback(): Promise<void> {
    this.#snapshots.abandonPrevious()
    this.#collectSnapshots()
    return this.#context.snapshots.idle()
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close())
  }

  async #close(): Promise<void> {
    await Promise.allSettled([this.#lastWrite])
    this.#snapshots.abandon(() => true)
    await this.dropFallback()
    this.#context.inUse.delete(this.id)
  }

  /** The state after all pending batches. */
  get #state(): GroupState {
    return this.#pending.at(-1)?.state ?? this.#stored.state
  }

  /** Combines all pending batches. */
  #update(): LogUpdate {
    const state = this.#state
    const entries: Entry[] = []
    for (const { change } of this.#pending) {
      while ((entries.at(-1)?.index ?? 0) >= (change.truncateFrom ?? Infinity)) entries.pop()
      for (const entry of change.append) if (entry.index >= state.first) entries.push(entry)
    }
    return { state, entries }
  }

  #submit(change: Change): Promise<void> {
    const state = applyChange(this.#state, change, this.#algorithm)
    this.#lastWrite = new Promise((resolve, reject) => {
      this.#pending.push({ change, state, resolve, reject })
    })
    this.#context.committer.schedule(this.#nextCommit)
    return this.#lastWrite
  }

  readonly #nextCommit = (): Commit | undefined => {
    const batches = this.#pending.length
    if (batches === 0) return undefined
    const update = this.#update()
    return {
      batches,
      groupsAdded: this.#context.stored.has(this.id) ? 0 : 1,
      write: (backend) => this.#stored.write(backend, update),
      resolve: () => this.#committed(update, this.#pending.splice(0, batches)),
      // Batches that arrived during the commit build on the rejected ones.
      reject: (error) => this.#rejected(error, this.#pending.splice(0)),
    }
  }

  #committed(update: LogUpdate, writes: readonly PendingWrite[]): void {
    this.#stored.committed(update)
    this.#context.stored.set(this.id, this.#stored)
    const named = writes.flatMap(({ change }) => change.snapshot ?? [])
    for (const snapshot of named) this.#snapshots.committed(snapshot)
    if (named.length > 0) this.#collectSnapshots()
    for (const write of writes) write.resolve()
  }

  #rejected(error: QuorateError, writes: readonly PendingWrite[]): void {
    this.#refusal = error
    for (const write of writes) {
      this.#nextSeq = Math.min(this.#nextSeq, write.change.seq ?? Infinity)
      write.reject(error)
    }
  }

  async #adopt(snapshot: StoredSnapshot): Promise<void> {
    this.#assertOpen()
    this.#snapshots.add(snapshot)
    // The host rewrites its current snapshot when that is damaged, and no batch need name it again.
    if (snapshot.meta.id === this.#state.snapshot?.meta.id)
      await this.#submit({ snapshot, append: [] })
  }

  #collectSnapshots(): void {
    // A failed commit may have reached the disk, so its snapshot may be the current one at the next start.
    if (this.#context.committer.failure !== undefined) return
    this.#snapshots.collect(this.#pending.map(({ change }) => change.snapshot))
  }

  #assertOpen(signal?: AbortSignal): void {
    if (this.#closing !== undefined)
      throw new QuorateError('CLOSED', `the log of group "${this.id}" is closed`)
    this.#context.assertOpen()
    if (signal?.aborted === true) throw abortError(signal, 'the read')
  }
}
