// JSON records under one prefix of the store. Every write concerns one key, so any partitioner will do.
import type { CallOptions } from '@quorate/core'
import { QuorateError, encodeUtf8, isQuorateError } from '@quorate/core'
import { compareBytes } from '@quorate/core/internal'
import type { KvEntry } from '@quorate/kv'
import { prefixEnd } from '@quorate/kv'
import type { BlobListOptions } from '../blobs.ts'
import type { Settings } from '../options.ts'

const PAGE_ROWS = 64
/** Without this call option, the key-value store refuses to write the keys of a blob store. */
const WRITES_BLOB_METADATA = Symbol.for('quorate.writesBlobMetadata')

/** A record with its key, without the prefix of the table. */
export interface Row<T> {
  readonly key: string
  readonly value: T
}

/** Groups items, so that one request serves many. */
export async function* pagesOf<T>(items: AsyncIterable<T>): AsyncGenerator<readonly T[]> {
  const page: T[] = []
  for await (const item of items) if (page.push(item) === PAGE_ROWS) yield page.splice(0)
  if (page.length > 0) yield page
}

/** The records of one kind. All reads are linearizable. */
export class Table<T extends object> {
  readonly #settings: Settings
  readonly #prefix: string
  readonly #isValid: (value: Partial<T>) => boolean

  constructor(settings: Settings, prefix: string, isValid: (value: Partial<T>) => boolean) {
    this.#settings = settings
    this.#prefix = `blobs/${settings.name}/${prefix}`
    this.#isValid = isValid
  }

  async get(key: string, signal: AbortSignal): Promise<T | undefined> {
    return (await this.getMany([key], signal)).get(key)
  }

  async getMany(keys: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, T>> {
    if (keys.length === 0) return new Map()
    const distinct = [...new Set(keys)].map((key) => this.#prefix + key)
    const entries = await this.#settings.kv.getMany(distinct, this.#call(signal))
    const rows = entries.flatMap((entry) => (entry === undefined ? [] : [this.#row(entry)]))
    return new Map(rows.map(({ key, value }) => [key, value]))
  }

  async put(key: string, value: T, signal: AbortSignal, ttlMs?: number): Promise<void> {
    await this.#settings.kv.put(this.#prefix + key, JSON.stringify(value), {
      ...this.#call(signal),
      ttlMs,
    })
  }

  async deleteMany(keys: readonly string[], signal: AbortSignal): Promise<void> {
    const ops = keys.map((key) => ({ type: 'delete' as const, key: this.#prefix + key }))
    if (ops.length > 0) await this.#settings.kv.batch(ops, this.#call(signal))
  }

  /**
   * Changes a record by compare-and-set and returns the result.
   *
   * @param change - called again after each conflict; returns `undefined` to delete the record
   */
  async update<R extends T | undefined>(
    key: string,
    signal: AbortSignal,
    change: (value: T | undefined, version: number) => R | Promise<R>,
  ): Promise<R> {
    const { kv } = this.#settings
    let entry = await kv.get(this.#prefix + key, this.#call(signal))
    for (;;) {
      const value = await change(entry && this.#row(entry).value, entry?.version ?? 0)
      const text = value === undefined ? undefined : JSON.stringify(value)
      if (text === entry?.text()) return value
      const expected = entry === undefined ? { absent: true as const } : { version: entry.version }
      const result = await kv
        .compareAndSet(this.#prefix + key, expected, text, this.#call(signal))
        .catch((cause: unknown) => {
          // With this code, too, kv may have applied the write.
          if (!isQuorateError(cause, 'SESSION_EXPIRED')) throw cause
          throw new QuorateError('OUTCOME_UNKNOWN', cause.message, { cause })
        })
      if (result.swapped) return value
      entry = result.current
    }
  }

  async *scan({
    prefix = '',
    start = '',
    signal,
  }: BlobListOptions): AsyncGenerator<Row<T>, undefined> {
    const first = encodeUtf8(this.#prefix + prefix)
    const from = encodeUtf8(this.#prefix + start)
    const range = { start: compareBytes(from, first) > 0 ? from : first, end: prefixEnd(first) }
    if (compareBytes(range.start, range.end) >= 0) return
    const options = { ...range, ...this.#call(signal), pageEntries: PAGE_ROWS }
    for await (const entry of this.#settings.kv.scan(options)) yield this.#row(entry)
  }

  #call(signal: AbortSignal | undefined): CallOptions {
    const call = { signal, timeoutMs: this.#settings.stepTimeoutMs, [WRITES_BLOB_METADATA]: true }
    return call
  }

  #row(entry: KvEntry): Row<T> {
    let cause: unknown
    try {
      const value = JSON.parse(entry.text()) as T
      if (this.#isValid(value)) return { key: entry.keyText().slice(this.#prefix.length), value }
    } catch (error) {
      cause = error
    }
    const key = JSON.stringify(entry.keyText())
    throw new QuorateError(
      'MALFORMED',
      `the key ${key} holds no record of the blob store; restore it, or pass it to deleteRange as the prefix`,
      { cause },
    )
  }
}
