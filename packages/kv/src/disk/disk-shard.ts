// The state machine of a shard whose keys are in a database. It runs the same code as a shard in
// memory and has the same snapshots, so one shard can have replicas of both kinds.
//
// That code is synchronous, but the database can read only single keys synchronously. This class
// therefore loads each range before a command or query scans it. In a large database it also
// preloads the single keys that commands and queries name, which avoids compactions.
//
// Changes are buffered. A commit, in this file, writes them to the database together with the root
// record, which has the applied index. After a crash, the replica replays its log from that index.
import { ByteWriter, isQuorateError } from '@quorate/core'
import type {
  ByteReader,
  Command,
  DurableStateMachine,
  LogIndex,
  MaybePromise,
} from '@quorate/core'
import { orderedMap } from '@quorate/runtime/internal'
import type { Generation, Lookup, ShardStorage } from '@quorate/runtime/internal'
import { rawBound } from '../key.ts'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { decodeCommand, hasPhaseVersion } from '../machine/command.ts'
import type { RangeCheck } from '../machine/command.ts'
import { commandCount } from '../machine/command-batch.ts'
import { NEVER_MS, unchangedUntil } from '../machine/range-check.ts'
import { rangeOfBytes } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { keyspace } from '../machine/keyspace.ts'
import { middleSearch } from '../machine/middle-key.ts'
import { beginAnswer, readTimed } from '../machine/query.ts'
import type { RangeQuery } from '../machine/query.ts'
import { Machine } from '../machine/shard-machine.ts'
import type { ShardMachineOptions } from '../machine/shard-machine.ts'
import { decodeSnapshot, encodeSnapshot } from '../machine/snapshot.ts'
import type { CapturedBlocks, RestoredState } from '../machine/snapshot.ts'
import type { Stored } from '../machine/stored.ts'
import { commandKeysOf } from './command-keys.ts'
import { DiskKeys, readCounters } from './disk-keys.ts'
import type { EntryCache } from './entry-cache.ts'
import { readPagedState } from '../stored-formats/page-format.ts'

/**
 * The state is committed after this many commands or bytes of them, which bounds what a restart replays, and after as
 * many bytes of replaced values, whose records only a commit deletes.
 */
const COMMIT_COMMANDS = 4_096
const COMMIT_BYTES = 8_388_608
/** Fewer bytes of commands are not worth a synced write at shutdown. */
const SHUTDOWN_COMMIT_BYTES = 65_536
/** One load covers further log entries until it has this many keys. */
const PRELOADED_KEYS = 256

/** A shard on disk. */
export class DiskShard extends Machine {
  /** Whether the host refuses writes for lack of disk space. The host then flushes its shards after deletes. */
  isSpaceLow: () => boolean = () => false
  readonly #records: ShardStorage
  readonly #cache: EntryCache
  #keys: DiskKeys
  /** The keys that are being opened or restored. */
  #next: DiskKeys | undefined
  #index: LogIndex = 0
  #commandsSince = 0
  #bytesSince = 0
  /** Whether the stored root still points to the B+tree pages that the state was copied from. */
  #isMigrating = false
  #snapshot: CapturedBlocks | undefined
  /** Whether the state is exactly that of `#index`: no apply or restore has begun since the last complete apply. */
  #isConsistent = false
  #closed = false
  /** The result of the range checks of the next command. */
  #rangesUntilMs = 0
  /** The first key that is left of a transferred range. A scan from the range's start would pass all deleted keys again. */
  readonly #remaining = new WeakMap<KeyRange, RawKey>()

  private constructor(options: ShardMachineOptions, records: ShardStorage, cache: EntryCache) {
    let first: DiskKeys | undefined
    super(options, (range) => (first = new DiskKeys(records, cache, range)).keyspace)
    this.#keys = first as DiskKeys
    this.#records = records
    this.#cache = cache
    cache.shards++
  }

  /** Opens a shard with the state of its last commit. */
  static async open(
    options: ShardMachineOptions,
    records: ShardStorage,
    cache: EntryCache,
  ): Promise<DiskShard> {
    const root = await records.open()
    const shard = new DiskShard(options, records, cache)
    try {
      if (root?.generation !== undefined) await shard.#load(root.generation, root.state)
      else if (root !== undefined) await shard.#migrate(root.state)
    } catch (error) {
      await shard.close()
      throw error
    }
    return shard
  }

  /** The state machine for the runtime, whose calls may wait for the database. */
  durable(): DurableStateMachine {
    return {
      snapshots: 'on-demand',
      appliedIndex: this.#index,
      restoresAtomically: true,
      apply: (commands) => this.#applyPreloaded(commands, []),
      query: (query) => this.#answer(query),
      snapshot: () => this.snapshot(),
      restore: (chunks) => this.restore(chunks),
      flush: (index) => this.#flush(index),
    }
  }

  /**
   * Deletes the shard's other stored states, once the replica has started with this one. Doing so
   * in `open` would destroy the data of a shard whose root record is merely missing.
   */
  claim(): void {
    this.#records.claim()
    this.#keys.entries.captures.deleteAbandoned()
    // A failure stops the replica.
    if (this.#isMigrating || this.#keys.garbage.exists) orElse(() => this.#commit(), undefined)
  }

  /** Calls `listener` when the database has failed, and at each use from then on. It must not throw. */
  onFailure(listener: () => void): void {
    this.#records.onFailure = listener
    // A write may have failed already, while the log was replayed.
    orElse(() => this.#records.check(), undefined)
  }

  /** Timers call this. After a failed read the next command stops the replica. */
  override showsDue(query: Uint8Array, timeMs: number): boolean {
    return orElse(() => super.showsDue(query, timeMs), true)
  }

  /** The quota calls this before a command is proposed. */
  override valueBytes(key: string): number | undefined {
    return orElse(() => super.valueBytes(key), undefined)
  }

  override snapshot(): CapturedBlocks {
    this.#snapshot?.release()
    this.#snapshot = super.snapshot()
    return this.#snapshot
  }

  /** Builds the new state beside the old one, which answers queries until then and survives a crash. */
  override async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#isMigrating = false
    this.#isConsistent = false
    this.#switchTo(
      await decodeSnapshot(
        this.#withBackpressure(chunks),
        (range) => this.#beginFill(range).keyspace,
      ),
    )
  }

  /** Commits what its closed replica has applied. A failure loses nothing: the log has these commands. */
  async commitBuffered(): Promise<void> {
    if (this.#bytesSince < SHUTDOWN_COMMIT_BYTES) return
    await this.#records.writing
    if (!this.#isConsistent || this.#isMigrating || this.isSpaceLow()) return
    orElse(() => {
      this.#records.check()
      this.#commit()
    }, undefined)
    await this.#records.writing
  }

  /** Ends its use of the database. */
  close(): Promise<void> {
    if (!this.#closed) this.#cache.shards--
    this.#closed = true
    this.#keys.entries.close()
    this.#next?.entries.close()
    return this.#records.close()
  }

  #answer(bytes: Uint8Array, isPreloaded: boolean = false): MaybePromise<Uint8Array> {
    // After a database failure, the cache could still serve reads. But no command can be applied
    // any more, so the keys would never expire.
    this.#records.check()
    const query = orElse(() => readTimed(bytes).query, undefined)
    if (query?.type === 'middle') return this.#answerMiddle()
    const isGet = query?.type === 'get' || query?.type === 'lasting-get'
    if (isGet && !isPreloaded && this.#records.preloads) {
      const loading = this.#records.preloader.load(this.#lookupsOf(query.keys))
      if (loading !== undefined) return loading.then(() => this.#answer(bytes, true))
    }
    if (query === undefined || !('limit' in query)) return this.query(bytes)
    const keys = this.#keys
    const valueBytes = query.keysOnly ? 0 : Math.min(query.bytesMax, kvLimits.pageBytesMax)
    const window = { range: rangeOfBytes(query), reverse: query.reverse, valueBytes }
    return keys.entries
      .withRange(window, this.#expectedRows(query), () => {
        this.#records.check()
        // If a snapshot has replaced the keys during the load, the query starts again.
        return keys === this.#keys ? this.query(bytes) : undefined
      })
      .then((answer) => answer ?? this.#answer(bytes))
  }

  /** The entries of a page if all have the mean size, and one more, which shows that the range continues. */
  #expectedRows({ limit, bytesMax, keysOnly }: RangeQuery): number {
    const { size, bytes } = this.#keys.keyspace
    const fitting = keysOnly || size === 0 ? limit : Math.ceil((bytesMax * size) / bytes)
    return Math.min(limit, fitting, kvLimits.pageEntriesMax) + 1
  }

  /** Commands continue during the search. Any key of the range is a valid place to split it. */
  async #answerMiddle(): Promise<Uint8Array> {
    const { range, entries } = this.capture()
    const search = middleSearch(range)
    try {
      for (const scan of search.scans) await entries.scan(...scan)
    } finally {
      entries.release()
    }
    if (range !== this.range) return this.#answerMiddle()
    const writer = beginAnswer('middle', this.revision)
    search.write(writer)
    return writer.finish()
  }

  #lookupsOf(keys: readonly Uint8Array[]): Lookup[] {
    const lookups: Lookup[] = []
    for (const key of keys) {
      const lookup = this.#keys.entries.lookupOf(rawBound(key))
      if (lookup !== undefined) lookups.push(lookup)
    }
    return lookups
  }

  /** Alternates between loading the keys of some commands, and applying those commands. */
  #applyPreloaded(commands: readonly Command[], results: Uint8Array[]): MaybePromise<Uint8Array[]> {
    if (!this.#records.preloads) return this.#applyRemaining(commands, results)
    const lookups: Lookup[] = []
    let end = results.length
    for (; end < commands.length && lookups.length < PRELOADED_KEYS; end++)
      for (const lookup of this.#lookupsOf(commandKeysOf((commands[end] as Command).payload)))
        lookups.push(lookup)
    const loading = this.#records.preloader.load(lookups)
    if (loading === undefined) return this.#applyRemaining(commands, results)
    return loading.then(async () => {
      await this.#applyRemaining(commands.slice(0, end), results)
      return end === commands.length ? results : this.#applyPreloaded(commands, results)
    })
  }

  /**
   * Applies the commands that have no result yet. It waits only to load a range, or if a commit is
   * needed while the previous commit is still being written. That second wait bounds the memory of
   * buffered changes on a slow disk.
   */
  #applyRemaining(commands: readonly Command[], results: Uint8Array[]): MaybePromise<Uint8Array[]> {
    this.#isConsistent = false
    for (;;) {
      this.#records.check()
      const isDone = results.length === commands.length
      const waiting =
        this.#prepare(isDone) ?? (isDone ? undefined : this.#applySome(commands, results))
      if (waiting !== undefined) return waiting.then(() => this.#applyRemaining(commands, results))
      this.#isConsistent = isDone
      if (isDone) return results
    }
  }

  /** Loads and commits what is necessary before the next command, or before a pause. */
  #prepare(isDone: boolean): Promise<unknown> | undefined {
    const keys = this.#keys
    // Applying no commands notifies the listeners, which then read the loaded expiry times.
    if (keys.expiries.needsLoad) return keys.expiries.load().then(() => this.apply([]))
    const isLarge =
      keys.isFull || this.#commandsSince >= COMMIT_COMMANDS || this.#bytesSince >= COMMIT_BYTES
    const freesSpace = this.#needsCompaction || keys.entries.values.freedBytes >= COMMIT_BYTES
    if (!freesSpace && (isDone || !isLarge)) return undefined
    const { writing } = this.#records
    if (writing === undefined) this.#commit()
    return writing
  }

  /**
   * Applies commands up to the next one that scans: a transaction with range checks, or a `forget`,
   * which deletes transferred keys. Such a command runs alone, after its range is loaded.
   */
  #applySome(commands: readonly Command[], results: Uint8Array[]): Promise<void> | undefined {
    const keys = this.#keys
    const shouldStop = (): boolean =>
      keys.isFull || keys.expiries.needsLoad || this.outgoing !== undefined
    const apply = (some: readonly Command[]): undefined => {
      for (const result of this.applyUntil(some, shouldStop)) {
        const { index, payload } = commands[results.push(result) - 1] as Command
        this.#index = index
        this.#commandsSince += commandCount(payload)
        this.#bytesSince += payload.length
      }
    }
    const rest = commands.slice(results.length)
    const checks = rangeChecksOf(rest[0] as Command)
    if (checks !== undefined) return this.#checkRanges(checks).then(() => apply(rest.slice(0, 1)))
    const range = this.outgoing
    if (range === undefined) {
      const end = rest.findIndex((command) => rangeChecksOf(command) !== undefined)
      return apply(end < 0 ? rest : rest.slice(0, end))
    }
    const next = commands[results.length] as Command
    const command = orElse(() => decodeCommand(next.payload), undefined)
    if (command?.type === 'install') this.#remaining.delete(range)
    if (command?.type !== 'forget') return apply([next])
    const [start, end] = [this.#remaining.get(range) ?? range.start, range.end]
    // `forget` visits one more entry than it deletes.
    return keys.entries.withRange({ range: { start, end } }, command.max + 1, () => {
      apply([next])
      keys.entries.scan(start, end, (key) => {
        this.#remaining.set(range, key)
        return false
      })
    })
  }

  /** Evaluates the range checks of the next command, which cannot wait for the database itself. */
  async #checkRanges({ ranges, timeMs }: RangeChecks): Promise<void> {
    const { entries } = this.#keys
    this.#rangesUntilMs = NEVER_MS
    for (const check of ranges) {
      const untilMs = await entries.withRange({ range: rangeOfBytes(check) }, check.count + 1, () =>
        unchangedUntil(entries, check, Math.max(timeMs, this.timeMs)),
      )
      this.#rangesUntilMs = Math.min(this.#rangesUntilMs, untilMs)
    }
  }

  protected override rangesUnchangedUntil(): number {
    return this.#rangesUntilMs
  }

  /** Must not resolve before the commit is durable, because the runtime then truncates the log. */
  async #flush(index: LogIndex): Promise<void> {
    // No snapshot is read during a flush, and one that was never begun has not released itself.
    this.#snapshot?.release()
    this.#snapshot = undefined
    this.#index = index
    this.#commit()
    await this.#records.writing
    this.#records.check()
  }

  /** Scans wait for writes during a compaction, so it begins once a transferred range is deleted completely. */
  get #needsCompaction(): boolean {
    return this.#keys.garbage.isLarge && (this.outgoing === undefined || this.isSpaceLow())
  }

  #commit(): void {
    this.#commandsSince = 0
    this.#bytesSince = 0
    this.#isMigrating = false
    const keys = this.#keys
    const root = new ByteWriter(1_024)
    root.varint(this.#index)
    // The rest of the state has the format of a snapshot without entries.
    const rest = [...encodeSnapshot({ ...this.state(), entries: orderedMap<Stored>() })]
    root.varint(rest.reduce((sum, { length }) => sum + length, 0))
    for (const block of rest) root.raw(block)
    const batch = keys.save()
    keys.writeCounters(root)
    keys.history.save(this.history, batch, root)
    this.#records.commit(keys.generation, batch, root.view())
    if (this.#needsCompaction || (keys.garbage.exists && this.isSpaceLow()))
      keys.garbage.compact(this.#records)
  }

  async #load(generation: Generation, root: ByteReader): Promise<void> {
    this.#index = root.varint()
    const rest = await decodeRest(root.bytes())
    const keys = new DiskKeys(
      this.#records,
      this.#cache,
      rest.ownership.owned,
      generation,
      readCounters(root),
    )
    this.#next = keys
    await keys.expiries.load()
    this.#switchTo({ ...rest, history: keys.history.load(root) })
  }

  /** Copies a state in the page format into a generation. The pages stay the state that survives a crash until a commit. */
  async #migrate(root: ByteReader): Promise<void> {
    const paged = readPagedState(this.#records, root)
    const rest = await decodeRest(paged.rest)
    const keys = this.#beginFill(rest.ownership.owned)
    for (const [key, stored] of paged.entries) {
      keys.keyspace.place(key, stored)
      if (keys.isFull) await keys.spill()
    }
    this.#switchTo({ ...rest, history: paged.history })
    this.#index = paged.index
    this.#isMigrating = true
  }

  #beginFill(range: KeyRange | undefined): DiskKeys {
    this.#next = new DiskKeys(this.#records, this.#cache, range)
    this.#next.entries.isFilling = true
    return this.#next
  }

  async *#withBackpressure(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      yield chunk
      if (this.#next?.isFull === true) await this.#next.spill()
    }
  }

  /** Replaces the state by one with the keys in `#next`. */
  #switchTo(state: Omit<RestoredState, 'entries'>): void {
    const keys = this.#next as DiskKeys
    keys.entries.isFilling = false
    this.adopt({ ...state, entries: keys.keyspace })
    this.#keys.entries.table.isReplaced = true
    this.#keys.entries.close()
    this.#keys = keys
    this.#next = undefined
  }
}

interface RangeChecks {
  readonly ranges: readonly RangeCheck[]
  readonly timeMs: number
}

function rangeChecksOf({ payload }: Command): RangeChecks | undefined {
  if (!hasPhaseVersion(payload)) return undefined
  const command = orElse(() => decodeCommand(payload), undefined)
  if (command?.type !== 'transaction' || !command.ranges?.length) return undefined
  return { ranges: command.ranges, timeMs: command.timeMs }
}

function decodeRest(snapshot: Uint8Array): Promise<RestoredState> {
  return decodeSnapshot([snapshot], (range) => keyspace([], range))
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read()
  } catch (error) {
    if (!isQuorateError(error)) throw error
    return fallback
  }
}
