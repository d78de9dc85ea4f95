// The database of `state: 'disk'` or `records: 'disk'`: LevelDB in `keys/`, and large values as files in `values/`, for which LevelDB has an
// empty record. A file is listed as pending before it is created and until it is deleted, so a crash leaks none.
import { existsSync } from 'node:fs'
import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import type { KvDatabase, KvDatabaseRange, KvDatabaseWrite } from '@quorate/kv'
import {
  CheckedDatabase,
  checkDatabaseFiles,
  databaseBytesIn,
  freeBytesOf,
} from '@quorate/runtime/internal'
import type { ClassicLevel } from 'classic-level'
import { ValueFiles, syncDirectory } from './value-files.ts'
import { bufferBytes, largestBufferBytes } from './write-buffer.ts'

/** The keys under which a store keeps long values. It never overwrites or lists these records. */
const VALUE_KEY = /^[^/]+\/\d+\/\w+\/v\w+$/
/** Below this size, a sync and a file system block for each value cost more than they save. */
const FILE_BYTES_MIN = 32_768
/** No store has this name. */
const PENDING = '!pending/'
/** A long batch is handed to LevelDB in several turns of the event loop. */
const WRITES_PER_TURN = 2_048
/** The write buffer is measured after this many bytes. */
const MEASURED_BYTES = 1_048_576
/** Enough for 16 GiB. LevelDB itself keeps to a fifth of the process's limit of file descriptors. */
const OPEN_FILES_MAX = 8_192
const NO_BYTES = new Uint8Array(0)

type Level = ClassicLevel<string, Uint8Array>

/** Whether a directory has a database. */
export function hasLevelDatabase(directory: string): boolean {
  return existsSync(join(directory, 'keys'))
}

/** Finishes a deletion by {@link LevelDatabase.destroy} that a crash has interrupted. */
export function removeRemains(directory: string): Promise<void> {
  return rm(`${directory}.deleted`, { recursive: true, force: true })
}

/** A LevelDB directory with the keys and values, or the records, of one host. */
export class LevelDatabase implements KvDatabase {
  /** Tells the store to use {@link iterator}. */
  readonly supports: object = {}
  readonly location: string
  readonly #LevelClass: typeof ClassicLevel
  readonly #files: ValueFiles
  /** Keys whose files are deleted; the next batch takes them off the pending list. */
  #removed: readonly string[] = []
  #removing = Promise.resolve()
  #opened: Level | undefined
  #opening: Promise<void> | undefined
  /** Whether `open` has created the directory, and nothing was written since. */
  #isUnused = false
  /** Without value files, a deletion need not read its record. */
  #mayHaveFiles = true
  /** The bytes written since the write buffer was measured. */
  #unmeasuredBytes = 0
  readonly #bufferBytesMax = largestBufferBytes()

  /** Touches nothing before {@link open}, by which time the host has locked its directory. */
  constructor(directory: string, LevelClass: typeof ClassicLevel) {
    this.location = directory
    this.#LevelClass = LevelClass
    this.#files = new ValueFiles(join(directory, 'values'))
  }

  /** Idempotent, since several stores may share the database. */
  open(): Promise<void> {
    return (this.#opening ??= this.#open())
  }

  async #open(): Promise<void> {
    const directory = this.location
    checkDatabaseFiles(join(directory, 'keys'))
    this.#isUnused = !existsSync(directory)
    await mkdir(join(directory, 'values'), { recursive: true })
    const level: Level = new this.#LevelClass(join(directory, 'keys'), {
      valueEncoding: 'view',
      // Each read of a key would decompress a block.
      compression: false,
      writeBufferSize: this.#bufferBytesMax,
      maxOpenFiles: OPEN_FILES_MAX,
    })
    this.#opened = level
    await level.open()
    for (const path of [join(directory, 'keys'), directory, dirname(directory)])
      await syncDirectory(path)
    await this.#files.removeDiscarded()
    const pending = await level.keys({ gte: PENDING, lt: `${PENDING}~` }).all()
    const keys = pending.map((key) => key.slice(PENDING.length))
    await this.#files.remove(keys.filter((key) => level.getSync(key) === undefined))
    await this.#write(keys.map(unlisted))
    this.#mayHaveFiles = (await readdir(join(directory, 'values'))).length > 0
  }

  async reopen(): Promise<void> {
    await this.close()
    this.#removed = []
    await this.open()
  }

  getSync(key: string, options: object): Uint8Array | undefined {
    const value = this.#level.getSync<string, Uint8Array>(key, options)
    return value?.length === 0 ? this.#files.read(key) : value
  }

  /** Reads records on another thread. That of a value in a file is empty. */
  getMany(keys: string[], options: object): Promise<(Uint8Array | undefined)[]> {
    return this.#level.getMany<string, Uint8Array>(keys, options)
  }

  async batch(writes: KvDatabaseWrite[]): Promise<void> {
    this.#isUnused = false
    const records = this.#removed.map(unlisted)
    this.#removed = []
    const added: (KvDatabaseWrite & { type: 'put' })[] = []
    const freed: string[] = []
    for (const write of writes) {
      const { key } = write
      if (write.type === 'put' && write.value.length >= FILE_BYTES_MIN && VALUE_KEY.test(key)) {
        this.#mayHaveFiles = true
        added.push(write)
        records.push({ type: 'put', key, value: NO_BYTES }, unlisted(key))
      } else if (
        write.type === 'del' &&
        this.#mayHaveFiles &&
        VALUE_KEY.test(key) &&
        this.#level.getSync(key)?.length === 0
      ) {
        freed.push(key)
        records.push(write, listed(key))
      } else records.push(write)
    }
    // The store counts this call as one write (ADR 71). A pending key that returns is harmless.
    await this.#write(added.map(({ key }) => listed(key)))
    await this.#files.write(added)
    await this.#write(records)
    if (freed.length > 0) this.#removeFiles(freed)
  }

  /** The files of the whole range go first, whatever its limit: the store repeats the call while the range has records. */
  async clear(range: KvDatabaseRange): Promise<void> {
    if (await this.#files.discard(range.gte, range.lt)) {
      // Other writes wait for this call. After a failure the next start retries.
      this.#removing = this.#removing
        .then(() => this.#files.removeDiscarded())
        .catch(() => undefined)
    }
    await this.#level.clear(range)
  }

  keys(range: KvDatabaseRange): { all(): Promise<string[]> } {
    return this.#level.keys(range)
  }

  /** Lists or seeks records. That of a value in a file is empty. */
  iterator(options: object): { all(): Promise<[string, Uint8Array][]> } {
    return this.#level.iterator<string, Uint8Array>(options)
  }

  compactRange(start: string, end: string): Promise<void> {
    return this.#level.compactRange(start, end)
  }

  approximateSize(start: string, end: string): Promise<number> {
    return this.#level.approximateSize(start, end)
  }

  getProperty(name: string): string {
    return this.#level.getProperty(name)
  }

  /** Whether the write buffer has reached the size that suits the database. LevelDB itself flushes at the largest size. */
  isFlushDue(): boolean {
    if (this.#unmeasuredBytes < MEASURED_BYTES || this.#opened?.status !== 'open') return false
    this.#unmeasuredBytes = 0
    const bytes = bufferBytes(databaseBytesIn(this.getProperty('leveldb.stats')), freeBytesOf(this))
    const usedBytes = Number(this.getProperty('leveldb.approximate-memory-usage'))
    return bytes < this.#bufferBytesMax && usedBytes >= bytes
  }

  /** Closes the database, after the store. A refused start leaves no empty database in the place of a missing one. */
  async close(): Promise<void> {
    await this.#opening?.catch(() => undefined)
    this.#opening = undefined
    await CheckedDatabase.compacted(this)
    await this.#opened?.close()
    await this.#removing
    if (this.#isUnused) await this.destroy()
  }

  /** Closes and deletes the database. */
  async destroy(): Promise<void> {
    this.#isUnused = false
    await this.close()
    await rename(this.location, `${this.location}.deleted`)
    await removeRemains(this.location)
  }

  get #level(): Level {
    return this.#opened as Level
  }

  /** A chained batch takes less processor time than an array, whose elements `abstract-level` copies. */
  async #write(writes: readonly KvDatabaseWrite[]): Promise<void> {
    if (writes.length === 0) return
    const batch = this.#level.batch()
    for (const write of writes) {
      if (write.type === 'put') batch.put(write.key, write.value)
      else batch.del(write.key)
      this.#unmeasuredBytes += write.key.length + (write.type === 'put' ? write.value.length : 0)
      if (batch.length % WRITES_PER_TURN === 0) await setImmediate()
    }
    await batch.write({ sync: true })
  }

  #removeFiles(keys: readonly string[]): void {
    this.#removing = this.#removing
      .then(() => this.#files.remove(keys))
      .then(() => void (this.#removed = this.#removed.concat(keys)))
      // They stay pending, and the next start retries.
      .catch(() => undefined)
  }
}

function listed(key: string): KvDatabaseWrite {
  return { type: 'put', key: PENDING + key, value: NO_BYTES }
}

function unlisted(key: string): KvDatabaseWrite {
  return { type: 'del', key: PENDING + key }
}
