// Makes the state machine of a shard with records durable (ADR 118). Changes are buffered, and a commit writes them together
// with a root, which has the applied index and everything that is bounded: the ledger, the sessions and some counts.
import { ByteWriter, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Command, DurableStateMachine, LogIndex, MaybePromise } from '@quorate/core'
import type { DiskCapture } from '../../disk/disk-captures.ts'
import { Garbage } from '../../disk/garbage.ts'
import type { Generation, Records, Root } from '../../disk/records.ts'
import { encodeTree } from '../../json/snapshot.ts'
import { Tree } from '../../json/tree.ts'
import type { TreeSizes } from '../../json/tree.ts'
import { isPromise } from '../../time/waiting.ts'
import type { Program } from '../program.ts'
import type { ProgramMachine } from '../state/machine.ts'
import type { Restorable, StagedPages, StateStorage } from '../state/state-storage.ts'
import { TimersAndTasks } from '../store/tasks/task-index.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'
import { DiskCallers } from './disk-callers.ts'
import { DiskMembers } from './disk-members.ts'
import { DiskPages, deletePages } from './disk-pages.ts'
import { DiskRecords } from './disk-records.ts'
import type { SavedRecords } from './disk-records.ts'
import { BUFFERED_BYTES_MAX, fillTables } from './fill-tables.ts'
import type { DiskParts } from './fill-tables.ts'

/**
 * A commit starts after this many changed records, bytes of changed records, or bytes of log entries. This bounds both the
 * heap and the replay after a restart.
 */
const COMMIT = { records: 256, recordBytes: 4_194_304, bytes: 524_288 }
/** Entries wait for the disk once this many commits' worth of changes is buffered. */
const BACKLOG_MAX = 4
/** Entries are applied in slices of this many bytes, between which a commit can begin. */
const SLICE_BYTES = 32_768

/** The first part of a root. A snapshot without the large members follows. */
interface Saved {
  readonly index: LogIndex
  readonly restore: unknown
  readonly pages: readonly [number: number, length: number]
  readonly added: number
  readonly records: SavedRecords
  readonly receiptBytes: number
  readonly sizes: TreeSizes
  readonly peakFootprint: number
}

export interface StateContext {
  readonly program: Program
  cacheBytesMax(): number
  onClosed(): void
}

/** The storage of one replica's state. Pass it to a `ProgramMachine`, and then call {@link start} and {@link claim}. */
export class DiskState implements StateStorage {
  /** Whether growth is refused for lack of disk space. Even a little deleted data is then worth a compaction. */
  isSpaceLow: () => boolean = () => false
  readonly #storage: Records
  readonly #context: StateContext
  #root: Root | undefined
  readonly #saved: Saved | undefined
  /** Set while the stored generation is being opened. */
  #opening: { readonly generation: Generation; readonly saved: Saved } | undefined
  #machine!: ProgramMachine
  #outer!: Restorable
  /** The applied log index. It is `undefined` from the start of a snapshot restore until the next flush supplies the index. */
  #index: LogIndex | undefined = 0
  #bytesSinceCommit = 0
  #isApplying = false
  /** The generation of the last commit, and those that were begun since. */
  #generations: DiskMembers[] = []
  /**
   * The captures and staged pages that the last snapshot reads. They are tracked here because a snapshot that is never read
   * cannot release them itself.
   */
  #snapshot: { readonly captures: readonly DiskCapture[]; readonly pages: number } | undefined
  #lastPages = 0
  /** The uploads before this number are deleted. */
  #firstPages = 0
  #garbage = this.#garbageFrom(0)

  constructor(storage: Records, root: Root | undefined, context: StateContext) {
    this.#storage = storage
    this.#root = root
    this.#saved = root && (JSON.parse(decodeUtf8(root.state.bytes())) as Saved)
    this.#context = context
  }

  /** The approximate heap that the committed state would take if it were held in memory. Read it before {@link start}. */
  get savedBytes(): number {
    return this.#saved === undefined
      ? 0
      : Object.assign(new Tree(), { sizes: this.#saved.sizes }).bytes
  }

  /**
   * Loads the last commit, and returns the state machine for the runtime.
   *
   * @param outer - the state machine that passes the log's entries to `machine`
   */
  async start(machine: ProgramMachine, outer: Restorable): Promise<DurableStateMachine> {
    this.#machine = machine
    this.#outer = outer
    const { generation, state } = this.#root ?? {}
    this.#root = undefined
    const saved = this.#saved
    if (generation !== undefined && state !== undefined && saved !== undefined) {
      this.#opening = { generation, saved }
      await machine.restore([state.bytes()])
      this.#opening = undefined
      machine.tree.sizes = saved.sizes
      outer.progress = { json: saved.restore, pages: new DiskPages(this.#storage, ...saved.pages) }
      this.#lastPages = Math.max(this.#lastPages, saved.pages[0])
      this.#garbage = this.#garbageFrom(saved.peakFootprint)
      this.#index = saved.index
    }
    return {
      snapshots: 'on-demand',
      appliedIndex: this.#index ?? 0,
      restoresAtomically: true,
      apply: (commands) => this.#applyRemaining(commands, []),
      query: (query) => outer.query(query),
      snapshot: () => this.#takeSnapshot(),
      restore: (chunks) => this.#restore(chunks),
      flush: (index) => this.#flush(index),
    }
  }

  /**
   * Deletes the shard's other stored states, once the log has accepted this one.
   *
   * @param onFailure - called when the database has failed, and at each use from then on
   */
  claim(onFailure: () => void): void {
    this.#storage.onFailure = onFailure
    this.#storage.claim()
    this.#records.members.captures.deleteAbandoned()
    try {
      this.#storage.check()
      if (this.#garbage.isLarge) this.#garbage.compact(this.#storage)
    } catch {
      // A write has failed while the log was replayed, and the check has called the listener.
    }
  }

  /** Call it after the replica has closed. If the last commit fails, the log still has the entries. */
  async close(): Promise<void> {
    try {
      await this.#storage.writing
      if (this.#bytesSinceCommit > 0 && !this.#isApplying) this.#commit()
      await this.#storage.writing
    } catch {
      // The failure has been reported to the replica.
    }
    this.#context.onClosed()
    await this.#storage.close()
  }

  partsOf(fill: (tree: Tree) => void): DiskParts {
    const { generation = this.#storage.newGeneration(), saved } = this.#opening ?? {}
    const members = new DiskMembers(this.#storage, generation, saved?.added ?? 0)
    const onLoaded = (): void => this.#machine.onChange()
    const tree = new Tree({ isCache: true })
    fill(tree)
    this.#generations.push(members)
    return {
      tree,
      records: new DiskRecords(tree, new TimersAndTasks({}), {
        ...this.#context,
        members,
        onLoaded,
      }),
      callers: new DiskCallers(tree, members, onLoaded),
    }
  }

  /** Reads a snapshot into a new generation. Meanwhile the current generation keeps serving, and survives a crash. */
  async decode(chunks: AsyncIterable<Uint8Array>): Promise<DiskParts> {
    const parts = this.partsOf(() => {})
    const { tree, records, callers } = parts
    await fillTables(parts, chunks)
    records.queue.failures.update(undefined, (tree.root['timers'] ?? {}) as StoredTimers)
    if (this.#opening !== undefined) {
      await records.open(this.#opening.saved.records)
      await callers.open(this.#opening.saved.receiptBytes)
    }
    return parts
  }

  encode(_: Tree, saved: object): AsyncIterable<Uint8Array> {
    this.#records.writeDirty()
    return this.#records.members.snapshot(saved)
  }

  newPages(): StagedPages {
    return new DiskPages(this.#storage, ++this.#lastPages, 0)
  }

  #garbageFrom(peakBytes: number): Garbage {
    return new Garbage(() => this.#machine.tree.footprint, peakBytes)
  }

  get #records(): DiskRecords {
    return this.#machine.records as DiskRecords
  }

  get #pages(): DiskPages {
    return this.#outer.progress.pages as DiskPages
  }

  #applyRemaining(commands: readonly Command[], results: Uint8Array[]): MaybePromise<Uint8Array[]> {
    for (;;) {
      // Check the storage, because the outer machine may have mistaken a failed read for a damaged backup.
      this.#storage.check()
      this.#isApplying = false
      const waiting = this.#commitIfDue()
      if (waiting !== undefined) return waiting.then(() => this.#applyRemaining(commands, results))
      if (results.length === commands.length) return results
      let [end, bytes] = [results.length, 0]
      while (end < commands.length && bytes < SLICE_BYTES)
        bytes += (commands[end++] as Command).payload.length
      const onApplied = (some: readonly Uint8Array[]): void => {
        results.push(...some)
        this.#index = (commands[end - 1] as Command).index
        this.#bytesSinceCommit += bytes
      }
      this.#isApplying = true
      const applied = this.#outer.apply(commands.slice(results.length, end))
      if (isPromise(applied))
        return applied.then(onApplied).then(() => this.#applyRemaining(commands, results))
      onApplied(applied)
    }
  }

  /** Returns the running write if entries must wait for it, which bounds the memory of changes on a slow disk. */
  #commitIfDue(): Promise<void> | undefined {
    const { dirty, dirtyBytes, members } = this.#records
    const { writing } = this.#storage
    const load = Math.max(
      dirty.size / COMMIT.records,
      dirtyBytes / COMMIT.recordBytes,
      this.#bytesSinceCommit / COMMIT.bytes,
      members.changedBytes / BUFFERED_BYTES_MAX,
    )
    if (load >= 1 && writing === undefined) this.#commit()
    return load >= BACKLOG_MAX ? writing : undefined
  }

  #takeSnapshot(): ReturnType<Restorable['snapshot']> {
    this.#releaseSnapshot()
    // Commit first. Otherwise the snapshot would be ahead of the database, and a restart would install it.
    this.#commit()
    const { captures } = this.#records.members
    const earlier = captures.all
    const chunks = this.#outer.snapshot()
    const opened = captures.all.filter((capture) => !earlier.includes(capture))
    this.#snapshot = { captures: opened, pages: this.#pages.number }
    return chunks
  }

  #releaseSnapshot(): void {
    for (const capture of this.#snapshot?.captures ?? []) capture.release()
    this.#snapshot = undefined
  }

  async #restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const index = this.#index
    this.#index = undefined
    try {
      await this.#outer.restore(chunks)
    } catch (error) {
      this.#index = index
      throw error
    }
  }

  /** Must not resolve before the commit is durable, because the runtime then truncates the log. */
  async #flush(index: LogIndex): Promise<void> {
    // No snapshot is read during a flush.
    this.#releaseSnapshot()
    this.#index = index
    this.#commit()
    await this.#storage.writing
    this.#storage.check()
  }

  #commit(): void {
    const index = this.#index
    if (index === undefined) return
    this.#storage.check()
    this.#bytesSinceCommit = 0
    const records = this.#records
    const { members } = records
    const garbage = this.#garbage
    garbage.saved(0)
    const root = this.#encodeRoot(index)
    this.#storage.commit(members.generation, members.save(), root)
    this.#deleteUnused(members)
    if (garbage.isLarge || (garbage.exists && this.isSpaceLow())) garbage.compact(this.#storage)
    records.trim()
  }

  #encodeRoot(index: LogIndex): Uint8Array {
    const [machine, records] = [this.#machine, this.#records]
    const saved: Saved = {
      index,
      restore: this.#outer.progress.json,
      pages: [this.#pages.number, this.#pages.length],
      records: records.save(),
      added: records.members.added,
      receiptBytes: machine.callers.receiptBytes,
      sizes: machine.tree.sizes,
      peakFootprint: this.#garbage.peakBytes,
    }
    const members = machine.snapshotMembers()
    const rest = { ...members, state: members['state'] && {} }
    const lines = [...new Tree().captured((capture) => encodeTree(capture, rest))]
    const writer = new ByteWriter(4_096)
    writer.bytes(encodeUtf8(JSON.stringify(saved)))
    writer.varint(lines.reduce((sum, { length }) => sum + length, 0))
    for (const line of lines) writer.raw(line)
    return writer.view()
  }

  /** The commit itself deletes the earlier generations. Later ones are those of restores that have failed. */
  #deleteUnused(current: DiskMembers): void {
    const storage = this.#storage
    const inBackground = (work: () => Promise<void>): void =>
      storage.cleanUp(() => work().then(() => false))
    for (const other of this.#generations.filter((each) => each !== current)) {
      const { id, prefix, batches } = other.generation
      other.isReplaced = true
      if (id > current.generation.id && batches > 0)
        inBackground(() => storage.database.purge(prefix, `${prefix}~`))
    }
    this.#generations = [current]
    const firstKept = Math.min(this.#pages.number, this.#snapshot?.pages ?? Infinity)
    if (firstKept > this.#firstPages) inBackground(() => deletePages(storage, firstKept))
    this.#firstPages = firstKept
  }
}
