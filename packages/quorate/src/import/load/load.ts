// Loads records into a store with many concurrent writes. Writes of one key are sequential, so that
// its last record wins also during failovers and reconnections.
import type { BasicKv } from '@quorate/kv'
import type { BadRecord, SourceItem, SourceRecord } from '../files/source-record.ts'
import type { Entry } from './entries.ts'
import { RecordProblem } from './template.ts'

/** How far a load is. */
export interface LoadProgress {
  /** Records read, bad ones included. */
  readonly read: number
  /** Records acknowledged. */
  readonly acknowledged: number
  /** Records left out. */
  readonly skipped: number
  /** Bytes of keys and values acknowledged. */
  readonly bytes: number
  /** The first record that is not known to be written: an interrupted load continues with it. */
  readonly next: number
}

/** Options of {@link loadRecords}. */
export interface LoadOptions {
  /** What a record becomes; throws {@link RecordProblem}. */
  entryOf(record: SourceRecord): Entry
  /** Most writes in progress. */
  readonly inFlight: number
  /** Most bytes of them. Default 16 MiB. */
  readonly inFlightBytesMax?: number | undefined
  /** How long one write is tried, in milliseconds. */
  readonly timeoutMs: number
  /** The first record to write; those before it are read alone. Default 1. */
  readonly from?: number | undefined
  /** Ends the load after the current writes. */
  readonly signal?: AbortSignal | undefined
  /** Called with what is no record, as soon as it is read; what it throws ends the load. */
  onBad(record: BadRecord): void
  /**
   * Called with the same once all records before it are written, so that a load that is continued does not leave
   * it out twice.
   */
  onLeftOut?(record: BadRecord): void
  /** Called after each acknowledgement. */
  onProgress?(progress: LoadProgress): void
}

/** An interrupted load, with its progress. */
export class LoadFailure extends Error {
  readonly progress: LoadProgress

  /** @param cause - why it ended */
  constructor(progress: LoadProgress, cause: unknown) {
    super('the load has ended early', { cause })
    this.progress = progress
  }
}

/**
 * Loads all records. The first write that fails ends it, once the current ones have ended, and so
 * does an error of `items` or `onBad`.
 *
 * @throws LoadFailure whose cause is the error
 */
export function loadRecords(
  store: Pick<BasicKv, 'put'>,
  items: AsyncIterable<SourceItem>,
  options: LoadOptions,
): Promise<LoadProgress> {
  return new Load(store, options).run(items)
}

class Load {
  readonly #store: Pick<BasicKv, 'put'>
  readonly #options: LoadOptions
  readonly #bytesMax: number
  /** The numbers of records with a current write, in ascending order. */
  readonly #underWay = new Set<number>()
  #bytesUnderWay = 0
  /** The last write of each key that has a current one. */
  readonly #lastOfKey = new Map<string, Promise<void>>()
  #failure: { readonly error: unknown } | undefined
  #wake: (() => void) | undefined
  /** What is no record, until all before it are written. */
  #bad: BadRecord[] = []
  #read = 0
  #acknowledged = 0
  #skipped = 0
  #bytes = 0
  /** The first record whose write has failed. */
  #notWritten = Number.POSITIVE_INFINITY

  constructor(store: Pick<BasicKv, 'put'>, options: LoadOptions) {
    this.#store = store
    this.#options = options
    this.#bytesMax = options.inFlightBytesMax ?? 16_777_216
  }

  async run(items: AsyncIterable<SourceItem>): Promise<LoadProgress> {
    try {
      await this.#readAll(items)
    } catch (error) {
      this.#failure ??= { error }
    }
    while (this.#underWay.size > 0) await this.#change()
    try {
      this.#leaveOut()
    } catch (error) {
      this.#failure ??= { error }
    }
    if (this.#failure !== undefined) throw new LoadFailure(this.#progress(), this.#failure.error)
    return this.#progress()
  }

  async #readAll(items: AsyncIterable<SourceItem>): Promise<void> {
    const { from = 1, signal } = this.#options
    for await (const item of items) {
      if (signal?.aborted === true || this.#failure !== undefined) return
      if (item.number >= from) this.#take(item)
      this.#read = item.number
      this.#leaveOut()
      while (this.#failure === undefined && !this.#hasRoom()) {
        await this.#change()
        this.#leaveOut()
      }
    }
  }

  #hasRoom(): boolean {
    const count = this.#underWay.size + this.#bad.length
    return count < this.#options.inFlight && this.#bytesUnderWay < this.#bytesMax
  }

  #take(item: SourceItem): void {
    if ('problem' in item) return this.#takeBad(item)
    let entry: Entry
    try {
      entry = this.#options.entryOf(item)
    } catch (error) {
      if (!(error instanceof RecordProblem)) throw error
      const { number, line, text } = item
      return this.#takeBad({ number, line, text, problem: error.message, isFatal: false })
    }
    this.#write(item.number, entry)
  }

  #takeBad(record: BadRecord): void {
    this.#options.onBad(record)
    this.#bad.push(record)
  }

  /** Leaves out the bad records that have only written ones before them. */
  #leaveOut(): void {
    const [first = Number.POSITIVE_INFINITY] = this.#underWay
    const before = Math.min(first, this.#notWritten)
    while (this.#bad[0] !== undefined && this.#bad[0].number < before) {
      this.#options.onLeftOut?.(this.#bad[0])
      this.#bad.shift()
      this.#skipped++
    }
  }

  #write(number: number, entry: Entry): void {
    const size = entry.key.length + entry.value.length
    const name = Buffer.from(entry.key).toString('latin1')
    this.#underWay.add(number)
    this.#bytesUnderWay += size
    const write = this.#writeAfter(this.#lastOfKey.get(name), number, entry).finally(() => {
      this.#underWay.delete(number)
      this.#bytesUnderWay -= size
      if (this.#lastOfKey.get(name) === write) this.#lastOfKey.delete(name)
      this.#wake?.()
    })
    this.#lastOfKey.set(name, write)
  }

  async #writeAfter(
    before: Promise<void> | undefined,
    number: number,
    { key, value, ttlMs }: Entry,
  ): Promise<void> {
    if (before !== undefined) await before
    try {
      // A later record must not be written where an earlier one was not.
      if (this.#failure !== undefined) throw this.#failure.error
      await this.#store.put(key, value, { timeoutMs: this.#options.timeoutMs, ttlMs })
    } catch (error) {
      this.#failure ??= { error }
      this.#notWritten = Math.min(this.#notWritten, number)
      return
    }
    this.#acknowledged++
    this.#bytes += key.length + value.length
    this.#underWay.delete(number)
    this.#options.onProgress?.(this.#progress())
  }

  #progress(): LoadProgress {
    const [first = Number.POSITIVE_INFINITY] = this.#underWay
    return {
      read: this.#read,
      acknowledged: this.#acknowledged,
      skipped: this.#skipped,
      bytes: this.#bytes,
      next: Math.max(
        this.#options.from ?? 1,
        Math.min(first, this.#notWritten, this.#bad[0]?.number ?? this.#read + 1),
      ),
    }
  }

  /** Waits until a write has ended. */
  #change(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }
}
