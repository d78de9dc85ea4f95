// The log of one group on a simulated disk. A write is visible to reads at once, and becomes durable when its sync
// completes.
import type {
  AbortOptions,
  Clock,
  DurableState,
  Entry,
  EntryRange,
  GroupAlgorithm,
  GroupId,
  IndexRange,
  LogStorage,
  SnapshotMeta,
  SnapshotWriter,
  WriteBatch,
} from '@quorate/core'
import { QuorateError, abortError, assert } from '@quorate/core'
import { LogImage } from './log-image.ts'
import type { DiskGroup, DiskState } from './memory-disk.ts'
import type { SnapshotTarget } from './memory-snapshot.ts'
import { MemorySnapshotWriter } from './memory-snapshot.ts'

/** A storage operation that the `fault` option can make fail. */
export type MemoryOperation =
  | { readonly type: 'write'; readonly group: GroupId; readonly batch: WriteBatch }
  | { readonly type: 'read'; readonly group: GroupId }
  | { readonly type: 'snapshot-write'; readonly group: GroupId }
  | { readonly type: 'snapshot-read'; readonly group: GroupId }
  | { readonly type: 'sync' }

/** What a log needs of its storage. */
export interface LogHome {
  readonly disk: DiskState
  readonly clock: Pick<Clock, 'now'>
  /** Throws `CLOSED`, or the error that has stopped the storage. */
  readonly assertOpen: () => void
  /** Throws an injected fault, or `NO_SPACE` if `bytes` do not fit. A failed write stops the storage. */
  readonly admit: (operation: MemoryOperation, bytes: number) => void
  readonly submit: (change: () => void) => Promise<void>
  /** Whether the storage still owns the disk. */
  readonly alive: () => boolean
  readonly release: (log: MemoryLog) => void
}

/** One group's log. */
export class MemoryLog implements LogStorage {
  readonly id: GroupId
  readonly #home: LogHome
  readonly #algorithm: GroupAlgorithm
  readonly #visible: LogImage
  /** The IDs of finished snapshots that no batch has recorded yet. */
  readonly #unnamed = new Set<string>()
  /** Snapshots that a pending or future batch may record. A snapshot that was finished twice appears twice. */
  #awaited: SnapshotMeta[] = []
  #loaded = false
  #closed = false
  #writer: SnapshotWriter | undefined
  /** Payload bytes of the batches that are not durable yet. */
  #unsyncedBytes = 0
  #nextSeq = 1
  #refusedSeq: number | undefined
  #last: Promise<unknown> = Promise.resolve()

  constructor(home: LogHome, id: GroupId, algorithm: GroupAlgorithm, visible: LogImage) {
    this.id = id
    this.#home = home
    this.#algorithm = algorithm
    this.#visible = visible
  }

  /** Bytes of pending writes and of an unfinished snapshot, which `usedBytes` does not include yet. */
  get pendingBytes(): number {
    return this.#unsyncedBytes + (this.#writer?.offset ?? 0)
  }

  async load(
    options: AbortOptions & { readonly tailBytesMax?: number | undefined } = {},
  ): Promise<DurableState> {
    this.#assertOpen()
    if (options.signal?.aborted === true) throw abortError(options.signal, 'the load')
    assert(!this.#loaded && this.#nextSeq === 1, 'a log is loaded once, before any write')
    this.#loaded = true
    this.#home.admit({ type: 'read', group: this.id }, 0)
    return this.#visible.state(options.tailBytesMax ?? Number.MAX_SAFE_INTEGER)
  }

  async write(batch: WriteBatch): Promise<void> {
    this.#assertOpen()
    if (this.#refusedSeq !== undefined && batch.seq > this.#refusedSeq) {
      throw new QuorateError(
        'NO_SPACE',
        `batch ${this.#refusedSeq} was refused and must be written first`,
      )
    }
    assert(batch.seq === this.#nextSeq, () => `batch ${this.#nextSeq} comes next, not ${batch.seq}`)
    this.#visible.check(batch)
    const named = batch.snapshot
    assert(
      named === undefined || this.#home.disk.snapshotsOf(this.id).has(named.id),
      'a batch names a finished snapshot',
    )
    const bytes = batch.append.reduce((sum, entry) => sum + entry.payload.length, 0)
    this.#admitWrite(batch, bytes)
    if (named !== undefined) this.#unnamed.delete(named.id)
    this.#unsyncedBytes += bytes
    this.#nextSeq++
    this.#visible.apply(batch)
    const durable = this.#home.submit(() => {
      this.#unsyncedBytes -= bytes
      this.#commit(batch)
    })
    this.#last = durable.catch(() => undefined)
    return durable
  }

  #admitWrite(batch: WriteBatch, bytes: number): void {
    this.#refusedSeq = undefined
    try {
      this.#home.admit({ type: 'write', group: this.id, batch }, bytes)
    } catch (error) {
      this.#refusedSeq = batch.seq
      throw error
    }
  }

  #commit(batch: WriteBatch): void {
    const group = this.#diskGroup()
    const previous = group.image.snapshot
    group.image.apply(batch)
    const { snapshot } = batch
    if (snapshot === undefined) return
    const own = this.#awaited.findIndex(({ id }) => id === snapshot.id)
    this.#awaited = this.#awaited.filter(({ index }, at) => at !== own && index >= snapshot.index)
    if (snapshot.id === previous?.id) return
    // Keep the current snapshot, the previous one, and those that a later batch may still record.
    const kept = [snapshot, previous, ...this.#awaited].map((meta) => meta?.id)
    const snapshots = this.#home.disk.snapshotsOf(this.id)
    for (const id of snapshots.keys()) if (!kept.includes(id)) snapshots.delete(id)
  }

  #diskGroup(): DiskGroup {
    const { groups } = this.#home.disk
    let group = groups.get(this.id)
    if (group === undefined)
      groups.set(this.id, (group = { algorithm: this.#algorithm, image: new LogImage() }))
    return group
  }

  async read(range: EntryRange, options: AbortOptions = {}): Promise<readonly Entry[]> {
    this.#assertOpen()
    if (options.signal?.aborted === true) throw abortError(options.signal, 'the read')
    this.#home.admit({ type: 'read', group: this.id }, 0)
    return this.#visible.read(range)
  }

  sizeOf(range: IndexRange): number {
    return this.#visible.sizeOf(range)
  }

  async snapshotWriter(target: SnapshotTarget): Promise<SnapshotWriter> {
    this.#assertOpen()
    assert(this.#writer === undefined, 'one snapshot is written at a time')
    this.#writer = new MemorySnapshotWriter(
      {
        disk: this.#home.disk,
        group: this.id,
        clock: this.#home.clock,
        submit: (change) => {
          this.#assertOpen()
          return this.#home.submit(change)
        },
        admit: (bytes) => {
          this.#assertOpen()
          this.#home.admit({ type: 'snapshot-write', group: this.id }, bytes)
        },
        alive: () => !this.#closed && this.#home.alive(),
        finished: (meta, isNew) => {
          this.#awaited.push(meta)
          if (isNew) this.#unnamed.add(meta.id)
        },
        release: () => void (this.#writer = undefined),
      },
      target,
    )
    return this.#writer
  }

  async *readSnapshot(
    id: string,
    options: AbortOptions & { readonly offset?: number | undefined } = {},
  ): AsyncIterable<Uint8Array> {
    this.#assertOpen()
    this.#home.admit({ type: 'snapshot-read', group: this.id }, 0)
    const stored = this.#home.disk.snapshotsOf(this.id).get(id)
    if (stored === undefined)
      throw new QuorateError('SNAPSHOT_UNAVAILABLE', `there is no snapshot "${id}"`)
    let skip = options.offset ?? 0
    for (const chunk of stored.chunks) {
      this.#assertOpen()
      if (options.signal?.aborted === true)
        throw abortError(options.signal, 'the read of a snapshot')
      if (skip < chunk.length) yield chunk.slice(skip)
      skip = Math.max(0, skip - chunk.length)
    }
  }

  discardSnapshot(id: string): void {
    if (this.#closed || !this.#home.alive() || !this.#unnamed.delete(id)) return
    this.#awaited = this.#awaited.filter((meta) => meta.id !== id)
    this.#home.disk.snapshotsOf(this.id).delete(id)
  }

  async close(): Promise<void> {
    if (!this.#closed) {
      this.#closed = true
      await this.#last
      this.#home.release(this)
    }
    await this.#last
  }

  /** Resolves once the last write so far has been answered, unless the power was cut. */
  async settled(): Promise<void> {
    if (this.#home.alive()) await this.#last
  }

  #assertOpen(): void {
    if (this.#closed) throw new QuorateError('CLOSED', `the log of "${this.id}" is closed`)
    this.#home.assertOpen()
  }
}
