// A partition as a durable state machine. The manifest is the only commit point: it has the state and the length of each
// segment. A start ignores all other bytes, and the consensus log supplies the commands after it.
import type { Command, DurableStateMachine } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { FairQueue } from '@quorate/core/internal'
import { Exclusive } from '@quorate/runtime/internal'
import type { TopicSettings } from '../log.ts'
import { Condition } from '../tasks.ts'
import type { Batch } from '../wire/batch.ts'
import { blocksOf, contentOf, damaged, makeBlock, readBatch } from '../wire/batch.ts'
import { concat, EMPTY, EVICTING_VERSION, pack, unpack } from '../wire/message.ts'
import type { Cleaned } from './compaction.ts'
import { compact, isDue } from './compaction.ts'
import type { Files } from './files.ts'
import { loadDocument, saveDocument } from './files.ts'
import type { PartitionCommand, SavedState } from './partition-state.ts'
import { PartitionState } from './partition-state.ts'
import { SegmentWriter } from './segment-writer.ts'
import type { Segment, Start } from './segments.ts'
import { SegmentFiles, sizeOf } from './segments.ts'

const MANIFEST = 'manifest'
const SNAPSHOT_CHUNK_BYTES = 262_144

interface Manifest {
  readonly state: SavedState
  readonly segments: readonly Segment[]
  readonly cleaned: Cleaned
}

/** The first block of a snapshot. Release 0.8.0 neither writes nor reads `dropped`. */
type SnapshotHead = SavedState & Pick<Cleaned, 'dropped'>

/** The records of a partition at one moment. */
export interface View {
  readonly first: number
  readonly next: number
  /** Only records before this offset have replaced others in a compaction. */
  readonly cleaned: number
  /** The offset after the last tombstone that compaction has removed. */
  readonly dropped: number | undefined
  readonly segments: readonly Segment[]
  scan(start: Start): AsyncGenerator<Batch>
}

/** Whether a command adds records. Retention and consumer groups continue while disk space is low. */
export function isAppend(command: Uint8Array): boolean {
  return ['append', 'import'].includes(unpack<PartitionCommand>(command).head.op)
}

export class PartitionMachine implements DurableStateMachine {
  readonly snapshots = 'on-demand'
  /** Notified when records were appended. */
  readonly grown: Condition = new Condition()
  state: PartitionState
  readonly #settings: TopicSettings
  readonly #store: SegmentFiles
  readonly #writer: SegmentWriter
  readonly #changes = new Exclusive()
  /** One read at a time bounds the memory of pages. */
  readonly #reads = new FairQueue(1)
  #cleaned: Cleaned
  /** Segments that are no longer used, but may be in the durable manifest. */
  #retired: Segment[] = []
  #unpinSnapshot: (() => void) | undefined
  /** After a failed change, memory and files disagree, and no manifest may be written. */
  #failure: { readonly error: unknown } | undefined

  static async open(
    files: Files,
    directory: string,
    settings: TopicSettings,
  ): Promise<PartitionMachine> {
    const manifest = await loadDocument<Manifest>(files, directory, MANIFEST, EVICTING_VERSION)
    const store = new SegmentFiles(files, directory)
    await store.recover(manifest?.segments ?? [])
    return new PartitionMachine(store, settings, manifest)
  }

  private constructor(
    store: SegmentFiles,
    settings: TopicSettings,
    manifest: Manifest | undefined,
  ) {
    this.#store = store
    this.#settings = settings
    this.#writer = new SegmentWriter(store, settings.segmentBytes, manifest?.segments)
    this.#cleaned = manifest?.cleaned ?? { offset: 0 }
    this.state = new PartitionState(manifest?.state)
  }

  get appliedIndex(): number {
    return this.state.index
  }

  /** The bytes of its segments. */
  readonly recordBytes = (): number => sizeOf(this.#writer.segments)

  /** The error of a failed change. */
  get error(): unknown {
    return this.#failure?.error
  }

  /** The error of a damaged segment. It ends when a restore or retention removes the segment. */
  get damage(): unknown {
    const { damage } = this.#store
    if (damage.size === 0) return undefined
    const segment = this.#writer.segments.find(({ file }) => damage.has(file))
    return segment && damage.get(segment.file)
  }

  /** Sets the listener for reads that meet damage: those of clients, snapshots, compaction and scrubbing. */
  onDamage(listener: () => void): void {
    this.#store.onDamage = listener
  }

  /** Verifies the checksums of about `bytes` from an offset. Resolves with where to continue; `undefined` at the end. */
  scrub(offset: number, bytes: number): Promise<number | undefined> {
    return this.#pinned(async (view) => {
      let size = 0
      for await (const batch of view.scan({ offset: Math.max(offset, view.first) })) {
        size += batch.bytes.length
        if (size >= bytes) return batch.end
      }
      return undefined
    })
  }

  apply(commands: readonly Command[]): Promise<readonly Uint8Array[]> {
    return this.#change(async () => {
      const batches: Batch[] = []
      const replies = commands.map(({ index, payload }) =>
        this.state.apply(index, unpack<PartitionCommand>(payload), batches),
      )
      for (const batch of batches) await this.#writer.add(batch)
      // The consensus log has made these records durable. Reads, snapshots, flushes and cleaning write what is held back.
      await this.#writer.drainIfDue()
      if (batches.length > 0) this.grown.notify()
      return replies
    })
  }

  query(): never {
    throw new QuorateError('NOT_SUPPORTED', 'a partition is read by the calls of its log')
  }

  flush(index: number): Promise<void> {
    this.#unpinSnapshot?.()
    return this.#change(() => {
      this.state.index = index
      return this.#save()
    })
  }

  snapshot(): AsyncIterable<Uint8Array> {
    // A snapshot that was never read has not released its pin.
    this.#unpinSnapshot?.()
    const view = this.#view()
    const unpin = (this.#unpinSnapshot = this.#store.pin(view.segments))
    const head: SnapshotHead = { ...this.state.save(), dropped: view.dropped }
    let parts = [makeBlock(pack(head, EMPTY, this.#version))]
    const drain = (): Promise<void> => this.#change(() => this.#writer.drain())
    return (async function* () {
      try {
        await drain()
        let size = 0
        for await (const { bytes } of view.scan({ offset: view.first })) {
          if (size >= SNAPSHOT_CHUNK_BYTES) {
            yield concat(parts)
            parts = []
            size = 0
          }
          parts.push(bytes)
          size += bytes.length
        }
        yield concat(parts)
      } finally {
        unpin()
      }
    })()
  }

  restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#unpinSnapshot?.()
    return this.#change(async () => {
      // The old records go first, to make room.
      await this.#writer.close()
      this.#retired = this.#retired.concat(this.#writer.segments.splice(0))
      this.state = new PartitionState()
      this.#cleaned = { offset: 0 }
      await this.#save()
      let saved: SnapshotHead | undefined
      for await (const block of blocksOf(chunks, 'a snapshot')) {
        if (saved === undefined)
          saved = unpack<SnapshotHead>(contentOf(block), undefined, EVICTING_VERSION).head
        else await this.#writer.add(readBatch(block))
      }
      if (saved === undefined) throw damaged('a snapshot')
      await this.#writer.drain()
      this.state = new PartitionState(saved)
      this.#cleaned = { offset: 0, dropped: saved.dropped }
    }, true)
  }

  /** Reads from the current records, whose files stay meanwhile. */
  read<T>(job: (view: View) => Promise<T> | T, user?: string): Promise<T> {
    return this.#reads.run(user, () => this.#pinned(job))
  }

  /** Deletes the segments before the first offset, and compacts if that is due and the time is known. Calls must not overlap. */
  async clean(nowMs: number | undefined, signal: AbortSignal): Promise<void> {
    await this.#change(async () => {
      await this.#writer.drain()
      const { segments } = this.#writer
      const expired = segments.findLastIndex(({ end }) => end <= this.state.first) + 1
      if (expired === 0) return
      await this.#writer.sync()
      this.#retired = this.#retired.concat(segments.splice(0, expired))
      await this.#save()
    })
    try {
      const { state } = this
      if (this.#settings.compact && nowMs !== undefined)
        await this.#pinned((view) => this.#compact(view, state, nowMs, signal))
    } finally {
      await this.#store.collect()
    }
  }

  /** Call it after the replica is closed and `clean` has ended. */
  close(): Promise<void> {
    return this.#reads.run(undefined, () =>
      this.#changes.run(() => {
        this.#failure = {
          error: new QuorateError('UNAVAILABLE', 'the partition is closed on this host'),
        }
        this.grown.notify()
        return this.#writer.close()
      }),
    )
  }

  async #compact(
    view: View,
    state: PartitionState,
    nowMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { tombstoneMs, segmentBytes } = this.#settings
    const pass = {
      segments: view.segments.slice(0, -1),
      cleaned: this.#cleaned,
      nowMs,
      tombstoneMs,
      consumed: Math.min(...Array.from(state.groups.values(), ({ offset }) => offset)),
      signal,
    }
    if (!isDue(pass)) return
    const output = new SegmentWriter(this.#store, segmentBytes)
    try {
      const { replaced, cleaned } = await compact(this.#store, pass, output)
      await this.#change(async () => {
        // A restore has replaced the input.
        if (this.state !== state) return
        this.#writer.segments = [
          ...output.segments.splice(0),
          ...this.#writer.segments.slice(replaced.length),
        ]
        this.#retired = this.#retired.concat(replaced)
        this.#cleaned = cleaned
        await this.#save()
      })
    } finally {
      this.#store.discard(output.segments)
      await output.close()
    }
  }

  get #version(): number | undefined {
    return this.state.evictsProducers ? EVICTING_VERSION : undefined
  }

  #view(): View {
    const { first, next } = this.state
    const segments = [...this.#writer.segments]
    return {
      first,
      next,
      cleaned: this.#cleaned.offset,
      dropped: this.#cleaned.dropped,
      segments,
      scan: (start) => this.#store.scan(segments, start),
    }
  }

  async #pinned<T>(job: (view: View) => Promise<T> | T): Promise<T> {
    const [view, unpin] = await this.#change(async () => {
      await this.#writer.drain()
      const current = this.#view()
      return [current, this.#store.pin(current.segments)] as const
    })
    try {
      return await job(view)
    } finally {
      unpin()
    }
  }

  /** @param resets - whether the job starts from an empty state, as a restore after an interrupted one does */
  #change<T>(job: () => Promise<T> | T, resets = false): Promise<T> {
    return this.#changes.run(async () => {
      if (resets) this.#failure = undefined
      if (this.#failure !== undefined) throw this.#failure.error
      try {
        return await job()
      } catch (error) {
        this.#failure = { error }
        throw error
      }
    })
  }

  async #save(): Promise<void> {
    await this.#writer.sync()
    const manifest: Manifest = {
      state: this.state.save(),
      segments: this.#writer.segments,
      cleaned: this.#cleaned,
    }
    await saveDocument(this.#store.files, this.#store.directory, MANIFEST, manifest, this.#version)
    this.#store.discard(this.#retired.splice(0))
    await this.#store.collect()
  }
}
