// Keeps the state of a shard in a database, for a store with `perKey` (ADR 118).
//
// Changes are buffered in memory until a commit writes them to the database. Each commit also
// writes the root. The root is a single value that holds the index of the last applied log entry,
// and the parts of the state that are small. The client sessions are rows too, but stay in the
// root until every host runs a release that can read such rows.
//
// The records are stored in a set of tables called a generation, and the root names the current
// generation. Restoring a snapshot fills a new generation.
//
// A restore from a backup begins with an upload: the backup is sent through the log in pieces
// called pages, which are kept in the database. Each upload gets a higher number than the last.
import { ByteWriter, assert, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Command, DurableStateMachine, LogIndex, MaybePromise } from '@quorate/core'
import type { DiskCapture } from '../../disk/disk-captures.ts'
import { Garbage } from '../../disk/garbage.ts'
import { SESSION_ROWS_FORMAT } from '../../disk/shard-storage.ts'
import type { Generation, ShardStorage, Root } from '../../disk/shard-storage.ts'
import { encodeTree } from '../../json/snapshot.ts'
import { Tree } from '../../json/tree.ts'
import type { TreeSizes } from '../../json/tree.ts'
import { isPromise } from '../../time/waiting.ts'
import type { Program } from '../program.ts'
import type { ProgramMachine } from '../state/machine.ts'
import type { SavedSessions } from '../state/sessions.ts'
import type { Restorable, StagedPages, StateStorage } from '../state/state-storage.ts'
import { TimersAndTasks } from '../store/tasks/task-index.ts'
import type { StoredTimers } from '../store/timers/stored-timers.ts'
import { DiskCallers } from './disk-callers.ts'
import { DiskIndexes } from './disk-indexes.ts'
import { DiskMembers } from './disk-members.ts'
import { DiskPages, deletePages } from './disk-pages.ts'
import { DiskRecords } from './disk-records.ts'
import type { SavedRecords } from './disk-records.ts'
import { DiskSessions } from './disk-sessions.ts'
import { BUFFERED_BYTES_MAX, fillTables } from './fill-tables.ts'
import type { DiskParts } from './fill-tables.ts'

/**
 * A commit starts when any of these limits is reached: the number of changed records, the bytes of
 * changed records, or the bytes of applied log entries. The limits bound the heap usage, and the
 * amount of log to apply again after a restart.
 */
const COMMIT = { records: 256, recordBytes: 4_194_304, bytes: 524_288 }
/**
 * If the buffered changes reach this multiple of a limit in `COMMIT`, no more entries are applied
 * until the current disk write ends.
 */
const BACKLOG_MAX = 4
/** The progress of an index's build is committed after this many records at the latest. */
const BUILD_RECORDS_MAX = 4_096

/**
 * The first of the root's two parts. The second part is a snapshot of the state machine without the
 * data that is stored in tables.
 */
export interface Saved {
  readonly index: LogIndex
  readonly restore: unknown
  readonly pages: readonly [number: number, length: number]
  readonly added: number
  readonly records: SavedRecords
  readonly receiptBytes: number
  readonly sizes: TreeSizes
  readonly peakFootprint: number
}

/** Reads the first part of a root. */
export function savedIn({ state }: Root): Saved {
  return JSON.parse(decodeUtf8(state.bytes())) as Saved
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
   * when compaction frees only a little space, and builds of indexes pause.
   */
  isSpaceLow: () => boolean = () => false
  /** The host's monotonic time in milliseconds, by which slow reads are recognized. */
  now: () => number = () => 0
  /** Whether all hosts have the feature `session-rows`, so that no host is about to be rolled back. */
  allowsSessionRows: () => boolean = () => false
  readonly #storage: ShardStorage
  readonly #context: StateContext
  #root: Root | undefined
  readonly #saved: Saved | undefined
  /** Set while `start` loads the generation that the stored root names. */
  #opening: { readonly generation: Generation; readonly saved: Saved } | undefined
  /** `undefined` while the sessions are stored in the root. */
  #sessions: DiskSessions | undefined
  #machine!: ProgramMachine
  #outer!: Restorable
  /**
   * The index of the last applied log entry. A snapshot restore makes it `undefined`, until the
   * runtime passes the snapshot's index to `flush`.
   */
  #index: LogIndex | undefined = 0
  #bytesSinceCommit = 0
  /** The number of records that builds of indexes have read since the last commit. */
  #builtSinceCommit = 0
  #isApplying = false
  /** The generation of the last commit, and the generations that were created since then. */
  #generations: DiskMembers[] = []
  /**
   * The data that must be kept for the last snapshot. `captures` are point-in-time views of the
   * tables. `pages` identifies the backup upload that the snapshot includes. This class must
   * release the data, because a snapshot runs its own cleanup only if it is read.
   */
  #snapshot: { readonly captures: readonly DiskCapture[]; readonly pages: number } | undefined
  #lastPages = 0
  /** The number of the oldest backup upload whose pages may still be in the database. */
  #firstPages = 0
  #garbage = this.#garbageFrom(0)

  constructor(storage: ShardStorage, root: Root | undefined, context: StateContext) {
    this.#storage = storage
    this.#root = root
    this.#saved = root && savedIn(root)
    this.#context = context
    storage.preloader.now = () => this.now()
  }

  /**
   * The approximate heap that the committed state would take if it were held in memory. Read it
   * before {@link start}.
   */
  get savedBytes(): number {
    if (this.#saved === undefined) return 0
    const { sizes, records } = this.#saved
    const indexBytes = records.indexes?.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0
    return Object.assign(new Tree(), { sizes }).bytes + indexBytes
  }

  /**
   * Loads the last commit, and returns the state machine for the runtime.
   *
   * @param outer - the state machine that wraps `machine`. It restores backups, and passes the
   *   other log entries to `machine`.
   */
  async start(machine: ProgramMachine, outer: Restorable): Promise<DurableStateMachine> {
    this.#machine = machine
    this.#outer = outer
    const { format, generation, state } = this.#root ?? {}
    this.#root = undefined
    const saved = this.#saved
    if (generation !== undefined && state !== undefined && saved !== undefined) {
      this.#opening = { generation, saved }
      await machine.restore([state.bytes()])
      this.#opening = undefined
      if (format === SESSION_ROWS_FORMAT) {
        this.#sessions = await DiskSessions.load(this.#records.members, machine.sessions.opened)
        machine.sessions = this.#sessions.sessions
      }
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
   * this only after the replica has opened, because opening confirms that the loaded state matches
   * the replica's log.
   *
   * @param onFailure - called when the database fails, and at each later use of the database
   */
  claim(onFailure: () => void): void {
    this.#storage.onFailure = onFailure
    this.#storage.claim()
    this.#records.members.captures.deleteAbandoned()
    try {
      this.#storage.check()
      const { indexStorage } = this.#records
      // An idle shard may not commit for a long time, so commit now or after the current entry.
      if (!indexStorage.hasDropped) indexStorage.deleteUnused()
      else if (this.#isApplying) this.#bytesSinceCommit += COMMIT.bytes
      else this.#commit()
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
      if (this.#bytesSinceCommit + this.#builtSinceCommit > 0 && !this.#isApplying) this.#commit()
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
    const indexStorage = new DiskIndexes({
      ...this.#context,
      members,
      saved: saved && (saved.records.indexes ?? []),
      now: () => this.now(),
      isSpaceLow: () => this.isSpaceLow(),
      canSave: () => this.#canCommit,
      save: (records, isComplete) => this.#saveBuild(records, isComplete),
    })
    return {
      tree,
      records: new DiskRecords(tree, new TimersAndTasks({}), {
        ...this.#context,
        members,
        onLoaded,
        indexStorage,
        cacheBytesMax: () => this.#context.cacheBytesMax() - indexStorage.cacheBytes,
      }),
      callers: new DiskCallers(tree, members, onLoaded),
    }
  }

  /**
   * Reads a snapshot into a new generation. Meanwhile, the current generation keeps serving reads.
   * It also stays intact, in case the process crashes.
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

  /** While an entry or a snapshot is being applied, the tables do not match any log index. */
  get #canCommit(): boolean {
    return !this.#isApplying && this.#index !== undefined
  }

  get #pages(): DiskPages {
    return this.#outer.progress.pages as DiskPages
  }

  #applyRemaining(commands: readonly Command[], results: Uint8Array[]): MaybePromise<Uint8Array[]> {
    for (;;) {
      // Throw if a disk read has failed. `#outer` may have caught the read error while restoring a
      // backup, and mistaken it for a sign that the backup is damaged.
      this.#storage.check()
      this.#isApplying = false
      const waiting = this.#commitIfDue()
      if (waiting !== undefined) return waiting.then(() => this.#applyRemaining(commands, results))
      if (results.length === commands.length) return results
      // Apply one entry at a time, because a short entry can load and change a large record.
      const command = commands[results.length] as Command
      assert(
        command.index >= (this.#index ?? 0),
        'the stored state never returns to an earlier entry',
      )
      const onApplied = (one: readonly Uint8Array[]): void => {
        results.push(...one)
        this.#index = command.index
        this.#bytesSinceCommit += command.payload.length
      }
      this.#isApplying = true
      const applied = this.#outer.apply([command])
      if (isPromise(applied))
        return applied.then(onApplied).then(() => this.#applyRemaining(commands, results))
      onApplied(applied)
    }
  }

  /**
   * Starts a commit if enough changes are buffered. If the changes reach `BACKLOG_MAX` times a
   * limit, returns the pending disk write. The caller must await that write, so that memory usage
   * stays bounded on a slow disk.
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

  /** A build waits for the disk long before commands would, so that it cannot make them wait. */
  #saveBuild(records: number, isComplete: boolean): Promise<void> | undefined {
    this.#builtSinceCommit += records
    const isDue =
      this.#builtSinceCommit >= BUILD_RECORDS_MAX ||
      this.#records.members.changedBytes >= BUFFERED_BYTES_MAX
    if (!(isDue || isComplete) || !this.#canCommit) return undefined
    const { writing } = this.#storage
    this.#commit()
    return writing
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

  /**
   * Must not resolve before the commit is durable, because the runtime truncates the log as soon as
   * this method resolves.
   */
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
    this.#bytesSinceCommit = this.#builtSinceCommit = 0
    const records = this.#records
    const { members } = records
    const garbage = this.#garbage
    garbage.saved(0)
    const root = this.#encodeRoot(index, this.#saveSessions(members))
    const format = this.#sessions && SESSION_ROWS_FORMAT
    this.#storage.commit(members.generation, members.save(), root, format)
    this.#deleteUnused(members)
    records.indexStorage.deleteUnused()
    if (garbage.isLarge || (garbage.exists && this.isSpaceLow())) garbage.compact(this.#storage)
    records.trim()
  }

  /** Writes the changed sessions as rows if it may, and returns what the root must hold of the sessions. */
  #saveSessions(members: DiskMembers): SavedSessions {
    const { sessions } = this.#machine
    if (this.#sessions === undefined && !this.allowsSessionRows()) return sessions.save()
    if (this.#sessions?.members !== members) this.#sessions = new DiskSessions(members, sessions)
    assert(this.#sessions.sessions === sessions, 'sessions are replaced only with their generation')
    this.#sessions.save()
    return { opened: sessions.opened, list: [] }
  }

  #encodeRoot(index: LogIndex, sessions: SavedSessions): Uint8Array {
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
    const members = machine.snapshotMembers(sessions)
    const rest = { ...members, state: members['state'] && {} }
    const lines = [...new Tree().captured((capture) => encodeTree(capture, rest))]
    const writer = new ByteWriter(4_096)
    writer.bytes(encodeUtf8(JSON.stringify(saved)))
    writer.varint(lines.reduce((sum, { length }) => sum + length, 0))
    for (const line of lines) writer.raw(line)
    return writer.view()
  }

  /**
   * Deletes unused generations and backup pages in the background. The database's `commit` method
   * already deletes the generations that are older than `current`. Any newer generations were left
   * behind by failed restores, and are deleted here.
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
