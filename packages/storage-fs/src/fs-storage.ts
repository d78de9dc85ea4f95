// All durable state of one host in one directory. Each group gets its own log, and all logs write
// through one journal.
//
// Opening takes the directory lock, recovers the log, checks the snapshots and starts the journal.
// The lock comes first because recovery writes: in a second process, it would truncate the first
// process's write in flight as if a crash had torn it.
//
// The log says which snapshot files are in use. So a change is recorded in the log first, and files
// are renamed or deleted afterwards. A crash in between leaves only unused files, which the next
// start removes.
import type {
  AbortOptions,
  Clock,
  GroupAlgorithm,
  GroupId,
  HostStorage,
  Lifecycle,
  Logger,
  StorageContext,
  StorageIdentity,
  StorageSpace,
  StorageSupports,
  StoredGroup,
  StoredNotices,
} from '@quorate/core'
import {
  QuorateError,
  abortError,
  assert,
  checkId,
  compareIds,
  defined,
  silentLogger,
} from '@quorate/core'
import { Ballast, sparingly } from './allocation/ballast.ts'
import { SegmentSizes } from './allocation/segment-sizes.ts'
import { makeDirectories } from './files/directories.ts'
import type { FsLogHome } from './log/fs-log.ts'
import { FsLog } from './log/fs-log.ts'
import type { Fs, Unlock } from './files/fs.ts'
import { isNoSpace } from './files/fs.ts'
import type { GroupImage } from './groups/group-image.ts'
import { encodeGroupState } from './groups/group-state.ts'
import type { JournalWrite } from './log/journal-context.ts'
import { Journal } from './log/journal.ts'
import { asStorageError } from './allocation/journal-errors.ts'
import { LOCK_FILE, REPAIRED_FILE, TYPE_DROP, TYPE_STATE } from './format/layout.ts'
import type { NoticeFile } from './notice-file.ts'
import type { SnapshotName } from './format/snapshot-file.ts'
import { snapshotPath, withPauses } from './format/snapshot-file.ts'
import type { LogPipe } from './pipe/log-pipe.ts'
import type { FsStorageOptions, ResolvedOptions } from './options.ts'
import { resolveOptions } from './options.ts'
import type { RecoveredLog, RecoveryContext, RecoveryReport } from './recovery/recovery.ts'
import { recoverLog, refuseFaults, refuseFaultsOf } from './recovery/recovery.ts'
import type { FaultyRange, ScrubFinding } from './scrub/scrubber.ts'
import { RolledBackList, isRepaired } from './format/repair-mark.ts'
import { Scrubber } from './scrub/scrubber.ts'
import { LostSnapshots } from './log/lost-snapshots.ts'
import type { DamagedSnapshot, SnapshotFallback } from './snapshots/snapshot-sweep.ts'
import {
  checkSnapshots,
  pruneSnapshots,
  removeParts,
  removeSnapshots,
  setAside,
  sweepSnapshots,
} from './snapshots/snapshot-sweep.ts'
import { StorageMeters } from './metrics/storage-meters.ts'

/** Most ranges of damaged entries in one message to the logger. */
const LOGGED_FAULTS_MAX = 16
/** A transfer without a writer for this long counts as abandoned; also the least time between two checks for that. */
const ABANDONED_MS = 120_000

/** A storage that keeps one host's logs and snapshots in a directory. */
export interface FsStorage extends HostStorage {
  /** The directory that holds all files of this storage. */
  readonly directory: string
  /** Returns the random ID of the storage, and the number of times it has been opened. */
  identity(): StorageIdentity
  /** Result of log recovery at startup; `undefined` until the storage is open. */
  readonly recovery: RecoveryReport | undefined
  /** Groups that started from an older snapshot, because their newest is damaged. */
  readonly fallbacks: readonly SnapshotFallback[]
  /** Entries that are known to be unreadable. */
  readonly faults: readonly FaultyRange[]
  /** Groups whose newest snapshot was found damaged since the start, and has not been replaced. */
  readonly damagedSnapshots: readonly DamagedSnapshot[]
}

/** The platform of a storage: the system, or a replacement in tests. */
export interface FsPlatform {
  readonly fs: Fs
  /** Creates the pipe, which writes and syncs the journal's frames. */
  readonly pipe: (ringBytes: number) => LogPipe
  /** 16 random bytes. */
  readonly newStore: () => Uint8Array
  readonly notices?: NoticeFile | undefined
  /** Lets other work run during a start. The host's clock would not do: a manual one does not advance until then. */
  readonly nextTurn?: (() => Promise<void>) | undefined
}

/** Makes a storage over a platform. */
export function createFsStorage(
  directory: string,
  options: FsStorageOptions,
  platform: FsPlatform,
): FsStorage {
  return new DirectoryStorage(directory, options, platform)
}

class DirectoryStorage implements FsStorage {
  readonly directory: string
  readonly supports: StorageSupports
  readonly space: StorageSpace
  readonly rolledBack: HostStorage['rolledBack'] = {
    has: (id) => this.#rolledBack?.has(this.#images.get(id)?.number ?? 0) ?? false,
    delete: (id) => this.#rolledBack?.delete(this.#images.get(id)?.number ?? 0) ?? false,
  }
  readonly #options: ResolvedOptions
  readonly #sizes: SegmentSizes
  readonly #platform: FsPlatform
  readonly #logs = new Map<GroupId, FsLog>()
  readonly #images = new Map<GroupId, GroupImage>()
  readonly #dropping = new Set<GroupId>()
  #status: Lifecycle = 'opening'
  #opening: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #unlock: Unlock | undefined
  #journal: Journal | undefined
  #pipe: LogPipe | undefined
  #store: Uint8Array = new Uint8Array(16)
  #meters: StorageMeters | undefined
  #ballast: Ballast | undefined
  #scrubber: Scrubber | undefined
  #lostSnapshots: LostSnapshots | undefined
  #logger: Logger = silentLogger
  #recovery: RecoveryReport | undefined
  #fallbacks: readonly SnapshotFallback[] = []
  #isRepaired = false
  #rolledBack: RolledBackList | undefined
  #clock: Clock | undefined
  #partsCheckedAt = 0

  constructor(directory: string, given: FsStorageOptions, platform: FsPlatform) {
    const options = resolveOptions(given)
    const grows = given.segmentBytes === undefined && given.ballastBytes === undefined
    this.#sizes = new SegmentSizes(options.segmentBytes, grows)
    this.directory = directory
    this.#options = options
    this.#platform = platform
    this.supports = {
      durable: true,
      snapshotResume: true,
      faultyRanges: options.onDamage === 'repair',
    }
    this.space = {
      lowWaterBytes: options.lowWaterBytes,
      reserve: (bytes) => {
        if (this.#meters !== undefined) this.#meters.reservedBytes = bytes
      },
      measure: () => {
        this.#meters?.measureSpace(false)
        return this.#meters?.freeBytes ?? Number.POSITIVE_INFINITY
      },
      reclaim: async () => {
        if (this.#meters !== undefined) await this.#journal?.collection.reclaimAll(this.#meters)
        if (this.spaceLow) this.space.measure()
      },
    }
  }

  get status(): Lifecycle {
    return this.#status
  }

  get recovery(): RecoveryReport | undefined {
    return this.#recovery
  }

  get fallbacks(): readonly SnapshotFallback[] {
    return this.#fallbacks
  }

  get faults(): readonly FaultyRange[] {
    return [...this.#images].flatMap(([group, { table, first, last }]) =>
      table.faults(first, last).map((range) => ({ group, ...range })),
    )
  }

  get damagedSnapshots(): readonly DamagedSnapshot[] {
    return this.#lostSnapshots?.damaged ?? []
  }

  get notices(): StoredNotices | undefined {
    return this.#platform.notices
  }

  get mayLackGroups(): boolean {
    return this.#isRepaired
  }

  get awaitsResources(): boolean {
    return this.#journal?.awaitsResources ?? false
  }

  get spaceLow(): boolean {
    return this.#meters?.spaceLow ?? false
  }

  async open(context: StorageContext): Promise<void> {
    if (this.#status !== 'opening')
      throw new QuorateError('CLOSED', `the storage is ${this.#status}`)
    assert(this.#opening === undefined, 'a storage is opened once')
    this.#opening = this.#open(context)
    return this.#opening
  }

  async #open(context: StorageContext): Promise<void> {
    checkId(context.cluster, 'a cluster id')
    checkId(context.host, 'a host id')
    const { fs } = this.#platform
    this.#logger = context.logger
    let log: RecoveredLog | undefined
    try {
      makeDirectories(fs, this.directory)
      this.#unlock = this.#options.lock
        ? await fs.lock(`${this.directory}/${LOCK_FILE}`)
        : (): void => {}
      if (this.#unlock === undefined) {
        throw new QuorateError(
          'STORAGE_LOCKED',
          `${this.directory} is already open, in another process or this one; close it there, or use another directory. If a restart overlaps the old process, as with pm2 reload, see docs/operate/deployment.md#pm2-and-overlapping-restarts`,
        )
      }
      log = await this.#recover(context)
      await this.#start(context, log)
      if (this.#status === 'opening') this.#status = 'open'
    } catch (error) {
      // A journal closes these itself.
      if (log !== undefined && this.#journal === undefined)
        await closeUnused(this.#pipe, log).catch(() => undefined)
      await this.#release().catch(() => undefined)
      if (this.#status === 'opening') this.#status = 'closed'
      throw asStorageError(error, this.directory)
    }
  }

  async #recover({ cluster, host, logger }: StorageContext): Promise<RecoveredLog> {
    const { fs, newStore } = this.#platform
    const { segmentBytes, lowWaterBytes, onDamage, strictTail } = this.#options
    const { directory } = this
    const sizes = this.#sizes
    const recovery = { fs, directory, cluster, host, sizes, onDamage, strictTail, newStore }
    // On a nearly full disk, partial snapshots go first, because recovery may need their space for a new segment.
    this.#tryRemove(() => removeParts(fs, directory, lowWaterBytes + segmentBytes))
    const log = recoverWithRoom(recovery)
    try {
      this.#store = log.store
      this.#recovery = log.report
      this.#isRepaired = isRepaired(fs, directory)
      this.#rolledBack = new RolledBackList(fs, directory, new Set(log.groups.byNumber.keys()))
      this.#fallbacks = await withPauses(
        checkSnapshots(fs, this.directory, log.store, log.groups.byNumber.values()),
        this.#platform.nextTurn ?? (() => Promise.resolve()),
      )
      // A group that has fallen back to its older snapshot needs earlier entries, which recovery has not checked.
      if (onDamage === 'halt') refuseFaults(log.groups)
    } catch (error) {
      closeLog(log)
      throw error
    }
    if (this.#isRepaired) {
      logger.warn(
        { path: `${directory}/${REPAIRED_FILE}` },
        'a repair may have dropped groups, so this host founds no group with others; delete the file once it has all of its groups again',
      )
    }
    const { tail, cutBytes } = log.report
    if (tail === 'torn')
      logger.warn({ cutBytes }, 'an unfinished write at the end of the log was cut off')
    return log
  }

  async #start(context: StorageContext, log: RecoveredLog): Promise<void> {
    const { fs } = this.#platform
    const pipe = this.#platform.pipe(this.#options.ringBytes)
    this.#pipe = pipe
    this.#clock = context.clock
    this.#partsCheckedAt = context.clock.now()
    const meters = new StorageMeters({
      fs,
      directory: this.directory,
      context,
      lowWaterBytes: this.#options.lowWaterBytes,
      measured: (freeBytes) => {
        this.#removeAbandoned(freeBytes, context.clock.now())
        this.#ballast?.keep(this.#ballastBytes(freeBytes), freeBytes)
        if (freeBytes < this.#options.lowWaterBytes) this.#journal?.collection.reclaim(freeBytes)
        this.#meters?.setFaulty(this.#faultyCount())
      },
    })
    this.#meters = meters
    for (const fallback of this.#fallbacks)
      meters.damaged({ ...fallback }, 'a snapshot is damaged, the one before it is used')
    const ballast = new Ballast({
      fs,
      pipe,
      directory: this.directory,
      fullBytes: this.#options.ballastBytes,
      keepFreeBytes: this.#options.lowWaterBytes + this.#options.segmentBytes,
      changed: (bytes) => meters.setBallast(bytes),
    })
    this.#ballast = ballast
    const journal = new Journal(
      {
        fs,
        pipe,
        directory: this.directory,
        clock: context.clock,
        sizes: this.#sizes,
        markerIdleMs: this.#options.markerIdleMs,
        ballast,
        keepsReserve: this.#options.ballastBytes > 0,
        expectsCompaction: () => [...this.#logs.values()].some((log) => log.expectsCompaction),
        events: {
          synced: (writes, bytes, syncMs) => meters.synced(writes, bytes, syncMs),
          rotated: () => meters.measureSpace(),
          space: (enough) => meters.setRoom(enough),
          kept: (path, error) =>
            context.logger.warn(
              { path, error },
              'an old part of the log cannot be removed, so that it and all later ones take space: let this user remove it',
            ),
          starved: (error) =>
            context.logger.warn(
              { error },
              'writes wait for a free file descriptor: raise the limit of open files',
            ),
          failed: (error) =>
            context.logger.error({ error }, 'the storage has failed and writes no more'),
        },
      },
      log,
    )
    this.#journal = journal
    // `close` was called before there was a journal whose waits it could end.
    if (this.#status === 'closing') journal.room.close()
    for (const image of log.groups.byNumber.values()) {
      if (image.identity !== undefined) this.#images.set(image.identity.id, image)
    }
    await journal.start()
    meters.measureSpace()
    await this.#recordFallbacks(journal)
    this.#tryRemove(() => sweepSnapshots(fs, this.directory, journal.groups.byNumber))
    const lostSnapshots = new LostSnapshots({
      fs,
      directory: this.directory,
      logger: context.logger,
      meters,
      submit: (records, apply) => this.#submit(journal, records, apply),
      logOf: (group) => this.#logs.get(group),
      isDropped: (group) => this.#dropping.has(group),
    })
    this.#lostSnapshots = lostSnapshots
    await lostSnapshots.recordSound(this.#images.values())
    journal.started()
    this.#scrubber = new Scrubber({
      fs,
      pipe,
      clock: context.clock,
      journal,
      directory: this.directory,
      store: this.#store,
      bytesPerSecond: this.#options.scrubBytesPerSecond,
      scrubbed: (bytes) => meters.scrubbed(bytes),
      found: (finding) => this.#onDamage(meters, finding),
      snapshotFound: (image, meta, reason) => lostSnapshots.found(image, meta, reason),
    })
    this.#logFaults(meters)
    this.#scrubber.start()
  }

  /** The size that the ballast should have. Snapshots count as use, since a new replica gets its data without a log. */
  #ballastBytes(freeBytes: number): number {
    if (!this.#sizes.grows) return this.#options.ballastBytes
    let usedBytes = this.#journal?.durable ?? 0
    for (const { snapshot } of this.#images.values()) usedBytes += snapshot?.sizeBytes ?? 0
    return this.#sizes.wanted(usedBytes, freeBytes)
  }

  /**
   * On a nearly full disk, removes the partial snapshots of abandoned transfers. They are kept so
   * that a fetch can resume, but a group that has caught up from a log instead never resumes it.
   */
  #removeAbandoned(freeBytes: number, now: number): void {
    const { lowWaterBytes, segmentBytes } = this.#options
    // A full file system quota shows only in refused writes, while the disk reports free space.
    const freeBytesMin = this.spaceLow ? Number.POSITIVE_INFINITY : lowWaterBytes + segmentBytes
    const since = now - ABANDONED_MS
    if (freeBytes >= freeBytesMin || this.#partsCheckedAt > since) return
    this.#partsCheckedAt = now
    const fetching = new Set([...this.#logs.values()].map((log) => log.numberIfFetching(since)))
    // A partial file without an id is a snapshot that this host is taking of its own state.
    const isAbandoned = ({ group, id }: SnapshotName): boolean => id !== '' && !fetching.has(group)
    this.#tryRemove(() => removeParts(this.#platform.fs, this.directory, freeBytesMin, isAbandoned))
  }

  /** Reports unreadable entries at once if the storage is opened with `repair`. */
  #logFaults(meters: StorageMeters): void {
    const entries = this.#faultyCount()
    meters.setFaulty(entries)
    if (entries === 0) return
    const fields = { entries, faults: this.faults.slice(0, LOGGED_FAULTS_MAX) }
    meters.damaged(
      fields,
      'entries are damaged: their groups get them from other hosts, and elect no leader from what is left',
    )
  }

  #onDamage(meters: StorageMeters, finding: ScrubFinding): void {
    const entries = this.#faultyCount()
    meters.setFaulty(entries)
    const faults = this.faults.slice(0, LOGGED_FAULTS_MAX)
    meters.damaged({ ...finding, entries, faults }, 'the log is damaged')
  }

  #onEntriesRepaired({ identity }: GroupImage): void {
    // The damaged entries have blocked the collection of their segment, and so of all later segments.
    this.#journal?.collection.expectGarbage()
    this.#meters?.setFaulty(this.#faultyCount())
    this.#logger.warn({ group: identity?.id }, 'entries that were damaged have been replaced')
  }

  #faultyCount(): number {
    return [...this.#images.values()].reduce((sum, { table }) => sum + table.faultyCount, 0)
  }

  /** Records the current snapshots in the log, and renames the damaged ones only after that. */
  async #recordFallbacks(journal: Journal): Promise<void> {
    const set: { number: number; id: string }[] = []
    for (const { group, damaged } of this.#fallbacks) {
      const image = defined(this.#images.get(group), 'a group that fell back is known')
      const payload = encodeGroupState(image.state())
      const record = {
        type: TYPE_STATE,
        kind: 0,
        flags: 0,
        group: image.number,
        index: 0,
        epoch: 0,
        payload,
      }
      await this.#submit(journal, [record], (position) => void (image.stateAt = position))
      set.push({ number: image.number, id: damaged })
    }
    setAside(this.#platform.fs, this.directory, set)
  }

  #submit(
    journal: Journal,
    records: JournalWrite['records'],
    apply: (position: number) => void,
  ): Promise<void> {
    const write = { group: records[0]?.group, records, apply, needsCopy: false }
    return new Promise((resolve, reject) => journal.submit({ ...write, resolve, reject }))
  }

  identity(): StorageIdentity {
    this.#assertOpen()
    const { starts } = defined(this.#journal, 'an open storage has a journal')
    return { store: Buffer.from(this.#store).toString('hex'), epoch: starts }
  }

  groups(): readonly StoredGroup[] {
    this.#assertOpen()
    return [...this.#images.values()]
      .flatMap(({ identity }) => (identity === undefined ? [] : [identity]))
      .sort((a, b) => compareIds(a.id, b.id))
  }

  group(id: GroupId, algorithm: GroupAlgorithm): FsLog {
    this.#assertOpen()
    checkId(id, 'a group id')
    this.#assertUnused(id)
    const image = this.#images.get(id)
    if (image?.identity !== undefined) assertAlgorithm(id, image.identity.algorithm, algorithm)
    const log = new FsLog(this.#home(), id, algorithm, image)
    this.#logs.set(id, log)
    return log
  }

  #assertUnused(id: GroupId): void {
    if (this.#logs.has(id) || this.#dropping.has(id)) {
      throw new QuorateError('INVALID_ARGUMENT', `group "${id}" is in use`)
    }
  }

  #home(): FsLogHome {
    const { fs } = this.#platform
    return {
      fs,
      pipe: defined(this.#pipe, 'an open storage has a pipe'),
      journal: defined(this.#journal, 'an open storage has a journal'),
      clock: defined(this.#clock, 'an open storage has a clock'),
      directory: this.directory,
      store: this.#store,
      assertOpen: () => this.#assertOpen(),
      checkFaults: (image) => {
        if (this.#options.onDamage === 'halt') refuseFaultsOf(image)
      },
      makeRoom: async () => (await this.#ballast?.release()) ?? false,
      known: (image) => {
        if (image.identity !== undefined) this.#images.set(image.identity.id, image)
      },
      mended: (image) => this.#onEntriesRepaired(image),
      release: (log) => {
        if (this.#logs.get(log.id) === log) this.#logs.delete(log.id)
      },
      removeSnapshot: ({ number }, id) =>
        this.#tryRemove(() => {
          this.#assertOpen()
          fs.unlink(snapshotPath(this.directory, number, id))
        }),
      snapshotDamaged: (image, meta, reason) => this.#lostSnapshots?.found(image, meta, reason),
      isDamaged: (image) => this.#lostSnapshots?.has(image) ?? false,
      snapshotRewritten: (image) => this.#lostSnapshots?.replaced(image),
      snapshotReplaced: (image, finished, transfer) => {
        const { number, snapshot, previous } = image
        // The previous snapshot is the fallback if the newest is damaged. A finished snapshot that
        // the log does not name yet may be about to be recorded.
        const kept = [snapshot?.id, previous?.id, ...finished]
        this.#tryRemove(() => pruneSnapshots(fs, this.directory, number, kept, transfer))
        this.#lostSnapshots?.replaced(image)
      },
    }
  }

  /**
   * Removes files that nothing refers to. A failure is only logged: the file wastes space until a
   * later attempt, but the operation that made it unnecessary has succeeded.
   */
  #tryRemove(remove: () => void): void {
    try {
      remove()
    } catch (error) {
      this.#logger.warn({ error }, 'a file of an old snapshot could not be removed')
    }
  }

  async drop(id: GroupId): Promise<void> {
    this.#assertOpen()
    this.#assertUnused(id)
    const image = this.#images.get(id)
    if (image === undefined) return
    const journal = defined(this.#journal, 'an open storage has a journal')
    this.#dropping.add(id)
    try {
      const payload = new Uint8Array(0)
      const record = {
        type: TYPE_DROP,
        kind: 0,
        flags: 0,
        group: image.number,
        index: 0,
        epoch: 0,
        payload,
      }
      await this.#submit(journal, [record], () => {
        journal.groups.byNumber.delete(image.number)
        journal.acknowledger.forgetHardState(image.number)
        this.#images.delete(id)
        this.#lostSnapshots?.replaced(image)
        journal.collection.expectGarbage()
      })
      this.#tryRemove(() => removeSnapshots(this.#platform.fs, this.directory, image.number))
    } finally {
      this.#dropping.delete(id)
    }
  }

  close(options: AbortOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options.signal)
    return this.#closing
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    // A start may wait for a file descriptor, which it might never get.
    if (this.#status === 'opening') this.#journal?.room.close()
    if (this.#status !== 'closed') this.#status = 'closing'
    await this.#opening?.catch(() => undefined)
    const journal = this.#journal
    const abandon = (): void => {
      if (signal !== undefined) journal?.abandon(abortError(signal, 'the close'))
    }
    if (signal?.aborted === true) abandon()
    signal?.addEventListener('abort', abandon, { once: true })
    try {
      await this.#release()
    } finally {
      signal?.removeEventListener('abort', abandon)
      this.#logs.clear()
      this.#status = 'closed'
    }
  }

  async #release(): Promise<void> {
    const journal = this.#journal
    this.#journal = undefined
    const notices = this.#platform.notices?.close()
    try {
      await this.#scrubber?.close()
      await this.#ballast?.close()
      await journal?.close()
      await this.#lostSnapshots?.close()
    } finally {
      await notices
      this.#meters?.close()
      this.#unlock?.()
      this.#unlock = undefined
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #assertOpen(): void {
    if (this.#status !== 'open') throw new QuorateError('CLOSED', `the storage is ${this.#status}`)
    const failure = this.#journal?.failure
    if (failure !== undefined) throw failure
  }
}

/**
 * Recovers the log, even on a full disk. Recovery after a crash may need a new segment, and a host
 * that cannot start cannot compact its log either. After each failure for lack of space, it goes
 * one step further:
 *
 * 1. It deletes the ballast.
 * 2. It deletes all partial snapshots. The earlier check of free space cannot see a full quota.
 * 3. It rewrites the end of the log in place, without a new segment.
 *
 * Each attempt reads the directory again, because a failed attempt may have added a segment.
 */
function recoverWithRoom(recovery: RecoveryContext): RecoveredLog {
  const { fs, directory } = recovery
  try {
    return sparingly(fs, directory, () => recoverLog(recovery))
  } catch (error) {
    if (!isNoSpace(error)) throw error
  }
  try {
    if (removeParts(fs, directory, Number.POSITIVE_INFINITY)) return recoverLog(recovery)
  } catch (error) {
    if (!isNoSpace(error)) throw error
  }
  return recoverLog({ ...recovery, inPlace: true })
}

async function closeUnused(pipe: LogPipe | undefined, log: RecoveredLog): Promise<void> {
  await pipe?.close()
  closeLog(log)
}

function closeLog({ metaFile, segments }: RecoveredLog): void {
  metaFile.close()
  for (const { file } of segments) file.close()
}

function assertAlgorithm(id: GroupId, found: GroupAlgorithm, expected: GroupAlgorithm): void {
  if (found.name === expected.name && found.format <= expected.format) return
  throw new QuorateError(
    'STORAGE_ALGORITHM_MISMATCH',
    `group "${id}" was written by ${found.name} in format ${found.format}, not by ${expected.name} in format ${expected.format}; use the algorithm that made it, or another directory`,
    { details: { group: id, expected, found } },
  )
}
