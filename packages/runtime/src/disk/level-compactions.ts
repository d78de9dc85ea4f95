// Steers the compactions of LevelDB. They must stay small on a nearly full volume: a compaction that runs out of space
// keeps its partial output and stops the database, after which no delete can free anything.
import { ENCODINGS } from './database.ts'
import type { KvDatabase, KvDatabaseWrite } from './database.ts'
import { freeBytesOf } from './free-space.ts'

/** An automatic compaction copies up to twelve write buffers, and the next level, before it frees any of them. */
export const AMPLE_FREE_BYTES = 1_073_741_824
/** This range precedes all keys, so its compaction only flushes the write buffer, and waits for a running compaction. */
export const NO_KEYS = ' '
/** After a failed compaction the backlog stays, and only the next write reports the error. */
const COMPACTION_WAITS_MAX = 64
const STEP_BYTES = 16_777_216
/** The size of a flush on a nearly full volume. */
const SMALL_FLUSH_BYTES = 8_388_608
/** A compaction writes files of 2 MiB, so a file of this size is a flushed write buffer. */
const FLUSHED_FILE_BYTES = 4_194_304
/** In a smaller database, the compactions that gets cause cost less processor time than seeks would (ADR 123). */
const SEEKS_FROM_BYTES = 6_442_450_944
/** The size of the database is measured once in this many uses. */
const USES_PER_MEASUREMENT = 4_096
/** Matches a line such as ` 17:2097152['first' @ 5 : 1 .. 'last' @ 9 : 1]`. Stored keys are printable ASCII without spaces. */
const TABLE_FILE = /^ \d+:(\d+)\['(\S+) ?' @ .* \.\. '(\S+) ?' @ /gm

/** The methods that `classic-level` adds to `abstract-level`. */
interface Level extends KvDatabase {
  compactRange(start: string, end: string, options: object): Promise<void>
  approximateSize(start: string, end: string, options: object): Promise<number>
  getProperty(name: string): string
}

/** The size of all table files, from the property `leveldb.stats`, whose columns are level, files and MiB. */
export function databaseBytesIn(stats: string): number {
  const levels = [...stats.matchAll(/^ *\d +\d+ +(\d+)/gm)]
  return levels.reduce((sum, [, mebibytes]) => sum + Number(mebibytes) * 1_048_576, 0)
}

export class LevelCompactions {
  readonly #level: Level
  /** The bytes written since the free space was checked. */
  #uncheckedBytes = 0
  #prefersSeeks = false
  #usesLeft = 0

  /** `undefined` unless the database is LevelDB. */
  static of(database: KvDatabase): LevelCompactions | undefined {
    const isLevel = ['compactRange', 'approximateSize', 'getProperty'].every(
      (name) => typeof Reflect.get(database, name) === 'function',
    )
    return isLevel ? new LevelCompactions(database as Level) : undefined
  }

  private constructor(level: Level) {
    this.#level = level
  }

  /** Whether the database is so large that single reads should avoid gets; see `preloader.ts`. */
  get prefersSeeks(): boolean {
    if (this.#usesLeft-- > 0) return this.#prefersSeeks
    try {
      const stats = this.#level.getProperty('leveldb.stats')
      this.#prefersSeeks = databaseBytesIn(stats) >= SEEKS_FROM_BYTES
      this.#usesLeft = USES_PER_MEASUREMENT
    } catch {
      // The database is closed, which the next read reports.
    }
    return this.#prefersSeeks
  }

  /** Call it before a write. On a nearly full volume, it flushes early and waits for the automatic compactions. */
  async pace(writes: readonly KvDatabaseWrite[]): Promise<void> {
    let bytes = 0
    for (const write of writes)
      bytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
    this.#uncheckedBytes += bytes
    if (this.#uncheckedBytes <= SMALL_FLUSH_BYTES) return
    this.#uncheckedBytes = bytes
    if (freeBytesOf(this.#level) >= AMPLE_FREE_BYTES) return
    for (let waits = 0; waits < COMPACTION_WAITS_MAX; waits++) {
      await this.#level.compactRange(NO_KEYS, NO_KEYS, ENCODINGS)
      if (!this.#hasBacklog()) return
    }
  }

  /**
   * Frees the space of the deleted records in a range.
   *
   * LevelDB rewrites a file of the last level only together with newer keys in its range. A write buffer that was flushed to
   * that level would keep both its deleted records and their deletions, so a further deletion is written into its range.
   */
  async compact(
    start: string,
    end: string,
    write: (writes: KvDatabaseWrite[]) => Promise<void>,
  ): Promise<void> {
    await this.#compactWithinSpace(start, end)
    const unusedKeys = this.#files()
      .filter(({ size, first, last }) => size > FLUSHED_FILE_BYTES && first < end && last > start)
      .map(({ first }) => `${first > start ? first : start} `)
    if (unusedKeys.length === 0) return
    await write(unusedKeys.map((key) => ({ type: 'del', key })))
    await this.#compactWithinSpace(start, end)
  }

  /**
   * Takes steps unless the volume has room for a copy of the range. LevelDB merges small files of one level with everything
   * between them in the next, so one call can copy the whole range.
   */
  async #compactWithinSpace(start: string, end: string): Promise<void> {
    const bytes = await this.#level.approximateSize(start, end, ENCODINGS)
    const hasRoom = freeBytesOf(this.#level) >= bytes + AMPLE_FREE_BYTES
    let from = start
    for (const to of [...(hasRoom ? [] : this.#stepBoundaries(start, end)), end]) {
      await this.#level.compactRange(from, to, ENCODINGS)
      from = to
    }
  }

  /** Divides a range by its table files. An iterator would skip the deleted records, which take space too. */
  #stepBoundaries(start: string, end: string): string[] {
    const files = this.#files()
      .filter(({ last }) => last > start && last < end)
      .sort((a, b) => (a.last < b.last ? -1 : 1))
    const boundaries: string[] = []
    let bytes = 0
    for (const { size, last } of files) {
      bytes += size
      if (bytes < STEP_BYTES) continue
      boundaries.push(last)
      bytes = 0
    }
    return boundaries
  }

  #files(): { readonly size: number; readonly first: string; readonly last: string }[] {
    const lines = this.#level.getProperty('leveldb.sstables').matchAll(TABLE_FILE)
    return Array.from(lines, ([, size, first = '', last = '']) => ({
      size: Number(size),
      first,
      last,
    }))
  }

  /** Whether level 0 or 1 is over LevelDB's limit of three files or 10 MiB. One compaction copies both levels whole. */
  #hasBacklog(): boolean {
    const level = this.#level
    // The columns are level, files and MiB.
    const [, mebibytes = 0] = /^ *1 +\d+ +(\d+)/m.exec(level.getProperty('leveldb.stats')) ?? []
    return Number(level.getProperty('leveldb.num-files-at-level0')) > 3 || Number(mebibytes) > 10
  }
}
