// Assembles the keyspace of one generation from its entries, long values and expiry index.
import type { ByteReader, ByteWriter } from '@quorate/core'
import { Batch, DiskCaptures, Garbage, Table } from '@quorate/runtime/internal'
import type { Generation, ShardStorage } from '@quorate/runtime/internal'
import { dataBytes } from '../machine/growth.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { keyspaceOf } from '../machine/keyspace.ts'
import type { Keyspace } from '../machine/keyspace.ts'
import { DiskEntries } from './disk-entries.ts'
import { DiskExpiries } from './disk-expiries.ts'
import type { EntryCache } from './entry-cache.ts'
import { LongValues } from './long-values.ts'
import { SavedHistory } from './saved-history.ts'

const COUNTERS = ['size', 'bytes', 'mortal', 'nextValue', 'peakBytes'] as const

/** What the root says about the keys. */
export type KeyCounters = Readonly<Record<(typeof COUNTERS)[number], number>>

const NO_KEYS: KeyCounters = { size: 0, bytes: 0, mortal: 0, nextValue: 0, peakBytes: 0 }

/** Reads what {@link DiskKeys.writeCounters} has written. */
export function readCounters(reader: ByteReader): KeyCounters {
  return Object.fromEntries(COUNTERS.map((name) => [name, reader.varint()])) as KeyCounters
}

/** The keys of one generation. */
export class DiskKeys {
  readonly generation: Generation
  readonly keyspace: Keyspace
  readonly entries: DiskEntries
  readonly expiries: DiskExpiries
  readonly history: SavedHistory
  readonly garbage: Garbage
  readonly #records: ShardStorage
  readonly #cache: EntryCache

  constructor(
    records: ShardStorage,
    cache: EntryCache,
    range: KeyRange | undefined,
    generation: Generation = records.newGeneration(),
    { size, bytes, mortal, nextValue, peakBytes }: KeyCounters = NO_KEYS,
  ) {
    this.#records = records
    this.#cache = cache
    this.garbage = new Garbage(() => this.#liveBytes, peakBytes)
    this.generation = generation
    const values = new LongValues(records, generation, nextValue)
    const captures = new DiskCaptures(records, generation)
    this.entries = new DiskEntries(
      new Table(records, generation, 'k'),
      values,
      captures,
      cache,
      size,
    )
    this.expiries = new DiskExpiries(new Table(records, generation, 't'), range, mortal)
    this.history = new SavedHistory(records, generation, this.entries)
    this.keyspace = keyspaceOf({ entries: this.entries, due: this.expiries, bytes, mortal }, range)
  }

  /** Whether the unwritten changes exceed the shard's share of memory. */
  get isFull(): boolean {
    const { table, values, captures } = this.entries
    const bytes = table.changedBytes + values.changedBytes + this.expiries.table.changedBytes
    return bytes + captures.changedBytes > this.#cache.changedBytesMax(this.#records.shard)
  }

  /** Takes the unwritten changes. */
  save(): Batch {
    const batch = new Batch()
    const { table, values, captures } = this.entries
    table.save(batch)
    values.save(batch, captures)
    this.expiries.table.save(batch)
    this.garbage.saved(captures.save(batch))
    return batch
  }

  /** Begins to write the changes of a generation that is not committed yet, once the previous write has ended. */
  async spill(): Promise<void> {
    await this.#records.writing
    this.#records.check()
    this.#records.fill(this.generation, this.save())
  }

  /** Appends its part of the root. */
  writeCounters(writer: ByteWriter): void {
    const { size, bytes, mortal } = this.keyspace
    const { peakBytes } = this.garbage
    const counters = { size, bytes, mortal, nextValue: this.entries.values.nextId, peakBytes }
    for (const name of COUNTERS) writer.varint(counters[name])
  }

  get #liveBytes(): number {
    return dataBytes({ keys: this.keyspace.size, bytes: this.keyspace.bytes })
  }
}
