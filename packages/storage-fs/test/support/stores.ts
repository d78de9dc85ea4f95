// A storage whose time, disk and reports a test controls, and ways to read and damage its files.
import { createRandom, isQuorateError } from '@quorate/core'
import type { LogFields, LogStorage } from '@quorate/core'
import type { CrashFs, FsCall } from '@quorate/sim'
import { crashFs } from '@quorate/sim'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { offsetAt, segmentAt } from '../../src/format/segment.ts'
import { closeFiles, openSegments } from '../../src/allocation/segment-files.ts'
import type { FsStorage } from '../../src/fs-storage.ts'
import type { FsStorageOptions } from '../../src/options.ts'
import type { LogPipe } from '../../src/pipe/log-pipe.ts'
import type { DumpedRecord } from '../../src/repair/inspect.ts'
import { dumpStoreOn } from '../../src/repair/inspect.ts'
import { contextWith, storageOver } from './crash-run.ts'
import { ALGORITHM, entry, failure, settled } from './samples.ts'
import { Watch } from './watch.ts'

/** The size of a frame with one `entry`. */
export const FRAME_BYTES = 984
export const FIRST_SEGMENT = '/data/log/0000000001.seg'

/** A storage on a file system in memory. */
export class Store {
  readonly fs: CrashFs
  readonly storage: FsStorage
  readonly clock = new ManualClock(queueMicrotask)
  readonly watch = new Watch()
  /** Awaited before each step of the disk. */
  pace = (): Promise<void> => Promise.resolve()
  /** Gets the pipe when the storage is opened. */
  adapt = (pipe: LogPipe): LogPipe => pipe
  #log: LogStorage | undefined
  #seq = 0

  constructor(options: FsStorageOptions = {}, fs = crashFs(), seed = 1) {
    this.fs = fs
    this.storage = storageOver(
      fs,
      createRandom(seed),
      options,
      () => this.pace(),
      (pipe) => this.adapt(pipe),
    )
  }

  async open(): Promise<this> {
    const { logger, metrics } = this.watch
    await this.storage.open({ ...contextWith(this.clock), logger, metrics })
    await settled()
    return this
  }

  /** The log of group `g`. */
  get log(): LogStorage {
    return (this.#log ??= this.storage.group('g', ALGORITHM))
  }

  /** Writes the next batch of `g`. */
  write(batch: Partial<Parameters<LogStorage['write']>[0]>): Promise<void> {
    return this.log.write({ seq: ++this.#seq, append: [], ...batch })
  }

  /** Appends entries to `g`, each with a sync of its own. */
  async append(first: number, last: number): Promise<this> {
    for (let index = first; index <= last; index++) await this.write({ append: [entry(index)] })
    return this
  }

  /** Stops the disk until the result is called. */
  stall(): () => void {
    let resume = (): void => {}
    const resumed = new Promise<void>((resolve) => (resume = resolve))
    this.pace = () => resumed
    return resume
  }

  /** The files after a power failure at this moment. */
  crashed(): CrashFs {
    return this.fs.afterCrash([])
  }

  /** The files after a clean close. */
  async closed(): Promise<CrashFs> {
    await this.storage.close()
    return this.fs.afterCrash(this.fs.effects)
  }

  /** The fields of the log lines of a level whose message matches. */
  logged(level: 'warn' | 'error', message: RegExp): LogFields[] {
    return this.watch.lines
      .filter((line) => line.level === level && message.test(line.message))
      .map(({ fields }) => fields)
  }
}

/** Opens a storage. */
export function store(options: FsStorageOptions = {}, fs = crashFs()): Promise<Store> {
  return new Store(options, fs).open()
}

/** Opens a storage and writes the entries up to `last`: twelve of them fill a segment. */
export async function storeWith(last: number, options: FsStorageOptions = {}): Promise<Store> {
  return (await store(options)).append(1, last)
}

/** Makes all calls of a kind fail, on paths that match. */
export function failing(fs: CrashFs, call: FsCall['name'], code: string, path = /./): void {
  fs.hook = (made) => {
    if (made.name === call && path.test(made.path)) throw failure(code)
  }
}

/** Makes the reads that cover an offset fail, in the files that are opened from now on. */
export function failingAt(fs: CrashFs, offset: number, code: string): void {
  const open = fs.open.bind(fs)
  fs.open = (path, flags) => {
    const file = open(path, flags)
    const read = file.read.bind(file)
    file.read = (buffer, position) => {
      if (position <= offset && offset < position + buffer.length) throw failure(code)
      return read(buffer, position)
    }
    return file
  }
}

/** Makes `freeBytes` the rest of a quota, which `statfs` does not show. */
export function underQuota(fs: CrashFs): void {
  fs.statfs = () => ({ freeBytes: 1e9, totalBytes: 1e9 })
}

/** The paths of all calls of a kind from now on. */
export function callsOf(fs: CrashFs, call: FsCall['name']): string[] {
  const paths: string[] = []
  fs.hook = ({ name, path }) => {
    if (name === call) paths.push(path)
  }
  return paths
}

export function contentOf(fs: CrashFs, path: string): Uint8Array {
  const file = fs.open(path, 'r')
  const bytes = new Uint8Array(file.size())
  file.read(bytes, 0)
  file.close()
  return bytes
}

export function overwrite(fs: CrashFs, path: string, bytes: Uint8Array, offset = 0): void {
  const file = fs.open(path, 'r+')
  file.writev([bytes], offset)
  file.sync()
  file.close()
}

/** Changes one bit of a file. */
export function flipIn(fs: CrashFs, path: string, offset: number): void {
  overwrite(fs, path, Uint8Array.of(contentOf(fs, path)[offset]! ^ 1), offset)
}

export function recordsIn(fs: CrashFs): DumpedRecord[] {
  const records: DumpedRecord[] = []
  dumpStoreOn(fs, '/data', (record) => records.push(record))
  return records
}

/** The position of the first record of a type with an index. */
export function positionOf(fs: CrashFs, type: string, index = 0): number {
  return recordsIn(fs).find((record) => record.type === type && record.index === index)!.position
}

/** Changes one bit of the log. */
export function flip(fs: CrashFs, position: number): void {
  const segments = openSegments(fs, '/data/log')
  closeFiles(segments.map(({ file }) => file))
  const { path, header } = segmentAt(segments, position)!
  flipIn(fs, path, offsetAt(header, position))
}

/** Damages the payload of the first record of a type with an index; returns the record's position. */
export function damage(fs: CrashFs, type: string, index = 0): number {
  const position = positionOf(fs, type, index)
  flip(fs, position + 32)
  return position
}

/** The code of the error with which a write fails, or `written`. */
export function codeOf(write: Promise<void>): Promise<string> {
  return write.then(
    () => 'written',
    (error: unknown) => (isQuorateError(error) ? error.code : String(error)),
  )
}
