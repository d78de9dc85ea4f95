// Keeps the state of a shard in a database, for a store with `perKey` (ADR 118).
//
// Changes are buffered in memory. A commit writes them to the database together with the root, a
// single value that holds the applied index and all state of bounded size: the version and
// revision, the sessions and some counters. The root also names the current generation, which is
// the set of tables that holds the records. Restoring a snapshot fills a new generation.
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
 * A commit starts after this many changed records, bytes of changed records, or bytes of log
 * entries. These limits bound the heap usage, and the amount of log to apply again after a restart.
 */
const COMMIT = { records: 256, recordBytes: 4_194_304, bytes: 524_288 }
/**
 * Applying entries pauses until the current disk write ends, once the buffered changes reach this
 * multiple of a commit limit.
 */
const BACKLOG_MAX = 4
/** Entries are applied in slices of this many bytes, between which a commit can begin. */
const SLICE_BYTES = 32_768

/**
 * The first part of the root. The second part is a snapshot of the state machine that omits the
 * data that is stored in tables.
 */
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

/**
 * The storage of one replica's state. Pass it to a `ProgramMachine`, and then call {@link start}
 * and {@link claim}.
 */
export class DiskState implements StateStorage {
  /**
   * Whether new data is being refused for lack of disk space. If so, the database is compacted even
   * if that frees only a little space.
   */
  isSpaceLow: () => boolean = () => false
  readonly #storage: Records
  readonly #context: StateContext
  #root: Root | undefined
  readonly #saved: Saved | undefined
  /** Set while the stored generation is being opened. */
  #opening: { readonly generation: Generation; readonly saved: Saved } | undefined
  #machine!: ProgramMachine
  #outer!: Restorable
  /**
   * The applied log index. It is `undefined` from the start of a snapshot restore until the next
   * flush supplies the index.
   */
  #index: LogIndex | undefined = 0
  #bytesSinceCommit = 0
  #isApplying = false
  /** The generation of the last commit, and the generations that were created since then. */
  #generations: DiskMembers[] = []
  /**
   * What the last snapshot reads: its captures (point-in-time views of the tables), and the upload
   * number of any backup that was being restored. They are tracked here because a snapshot that is
   * never read cannot release them itself.
   */
  #snapshot: { readonly captures: readonly DiskCapture[]; readonly pages: number } | undefined
  #lastPages = 0
  /** The pages of all backup uploads with a lower number have been deleted. */
  #firstPages = 0
  #garbage = this.#garbageFrom(0)

  constructor(storage: Records, root: Root | undefined, context: StateContext) {
    this.#storage = storage
    this.#root = root
    this.#saved = root && (JSON.parse(decodeUtf8(root.state.bytes())) as Saved)
    this.#context = context
  }

  /**
   * The approximate heap that the committed state would take if it were held in memory. Read it
   * before {@link start}.
   */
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
   * Deletes the shard's stored generations other than the one that {@link start} has loaded. Call
   * this only after the replica has opened, which confirms that the loaded state matches its log.
   *
   * @param onFailure - called when the database fails, and at each later use of the database
   */
  claim(onFailure: () => void): void {
    this.#storage.onFailure = onFailure
    this.#storage.claim()
    this.#records.members.captures.deleteAbandoned()
    try {
      this.#storage.check()
      if (this.#garbage.isLarge) this.#garbage.compact(this.#storage)
    } catch {
      // A write failed earlier, while the log was being applied. `check` has already reported that
      // through `onFailure`.
    }
  }

  /**
   * Commits the remaining changes and closes the storage. Call this after the replica has closed.
   * If the commit fails, nothing is lost, because the log still has the entries.
   */
  async close(): Promise<void> {
    try {
      await this.#storage.writing
      if (this.#bytesSinceCommit > 0 && !this.#isApplying) this.#commit()
      await this.#storage.writing
    } catch {
      // Ignore the error, because the storage has already reported it through `onFailure`.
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

  /**
   * Reads a snapshot into a new generation. Meanwhile the current generation keeps serving, and
   * survives a crash.
   */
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
      // Throw if a disk read has failed. The outer machine may have caught the error while
      // restoring a backup, and mistaken it for damage to the backup.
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

  /**
   * Starts a commit if enough changes are buffered. If far too many are buffered, returns the write
   * in flight, which the caller must await. This bounds the memory usage on a slow disk.
   */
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
    // Commit first. If the snapshot were newer than the database, a restart would have to restore
    // the whole snapshot.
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
    // The runtime reads no snapshot during a flush, so the last snapshot can be released.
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

  /**
   * Deletes unused generations and backup pages in the background. The commit already deletes the
   * generations before `current`. Any generations after `current` were left by failed restores, and
   * are deleted here.
   */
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
