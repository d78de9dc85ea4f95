// An ordered map with one database record for each key, under a buffer of unwritten changes.
//
// Each record has a mirror, which holds its checksum under a key that sorts in descending order. Every read compares
// the two: with one damaged key LevelDB returns an older record or none, which no checksum in the record can show.
import type { KeyRange, RawKey } from './key-range.ts'
import { orderedMap } from './ordered-map.ts'
import type { OrderedMap, OrderedView } from './ordered-map.ts'
import { CHECKSUM_BYTES, bytesOfRows, damaged, sealedPut, unsealed } from './checked-database.ts'
import type { Row } from './checked-database.ts'
import type { KvDatabaseWrite } from './database.ts'
import { ascending, descending } from './key-encoding.ts'
import type { KeyOrder } from './key-encoding.ts'
import type { Batch, Generation, Records } from './records.ts'

/** The most rows that are read from the database in one step. */
export const READ_ROWS_MAX = 1_024
/** A forward read ends early after this many bytes, since a record of a custom store can have megabytes. */
const READ_BYTES_MAX = 4_194_304
/** The memory of a buffered change besides its key and value, roughly. */
const CHANGE_BYTES = 320
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0)

interface Buffered {
  readonly write: KvDatabaseWrite
  /** Whether the key was absent before this batch, so that its deletion needs no write. */
  readonly isNew: boolean
}

/** The beginning of a range, or its end in a reverse read. */
export interface TablePage {
  /** Its values. There may be none although the range has more. */
  readonly rows: OrderedView<Uint8Array>
  /** The part of the range that was not read. */
  readonly rest: KeyRange | undefined
}

/** An ordered map in a generation. */
export class Table {
  /** The memory of the changes since the last {@link save}, roughly. */
  changedBytes = 0
  /** Set when a restore has replaced the generation, which only open captures may still read. */
  isReplaced = false
  /** Called with each change. */
  readonly listeners: Set<(key: RawKey, value: Uint8Array | undefined) => void> = new Set()
  readonly #records: Records
  readonly #primary: KeyOrder
  readonly #mirror: KeyOrder
  /** The current changes, and then those of the batches in flight, newest first. */
  readonly #buffers: [OrderedMap<Buffered>, ...OrderedMap<Buffered>[]] = [orderedMap()]
  /** Whether the database may have any of its records. */
  #isSaved = true

  /** @param letter - a lower-case letter that precedes its keys; mirrors have the upper-case one */
  constructor(records: Records, generation: Pick<Generation, 'prefix'>, letter: string) {
    this.#records = records
    this.#primary = ascending(generation.prefix + letter)
    this.#mirror = descending(generation.prefix + letter.toUpperCase())
  }

  /** A table under an unused prefix. It does not read the database before its first {@link save}. */
  static empty(records: Records, prefix: string): Table {
    const table = new Table(records, { prefix }, 'k')
    table.#isSaved = false
    return table
  }

  /** @throws QuorateError `STORAGE_CORRUPT`, `STORAGE_FAILED`, `CLOSED` */
  get(key: RawKey): Uint8Array | undefined {
    for (const buffer of this.#buffers) {
      const buffered = buffer.get(key)
      if (buffered !== undefined) return valueOf(buffered.write)
    }
    if (!this.#isSaved) return undefined
    const { database } = this.#records
    return this.#records.guard(() => {
      const name = this.#primary.encode(key)
      return verified(name, database.getSealed(name), database.getSealed(this.#mirror.encode(key)))
    })
  }

  /** Stores a copy of a value, or deletes the key. `existed`: whether the table had the key. */
  set(key: RawKey, value: Uint8Array | undefined, existed: boolean): void {
    const [buffer] = this.#buffers
    const name = this.#primary.encode(key)
    const write: KvDatabaseWrite = value ? sealedPut(name, value) : { type: 'del', key: name }
    const isNew = buffer.get(key)?.isNew ?? !existed
    if (isNew && value === undefined) buffer.delete(key)
    else buffer.set(key, { write, isNew })
    this.changedBytes += CHANGE_BYTES + 2 * name.length + (value?.length ?? 0)
    for (const listener of this.listeners) listener(key, valueOf(write))
  }

  /** Adds the buffered changes to a batch. */
  save({ writes, onWritten }: Batch): void {
    this.#buffers[0].scan('', undefined, (raw, { write }) => {
      const key = this.#mirror.encode(raw)
      if (write.type === 'del') writes.push(write, { type: 'del', key })
      else writes.push(write, { type: 'put', key, value: write.value.subarray(0, CHECKSUM_BYTES) })
      return true
    })
    this.changedBytes = 0
    this.#isSaved = true
    this.#buffers.unshift(orderedMap())
    onWritten.push(() => this.#buffers.pop())
  }

  /** Reads about `limit` rows as they are at the time of the call. */
  read(range: KeyRange, reverse: boolean, limit: number): Promise<TablePage> {
    return this.#records.readRange(() => this.#read(range, reverse, limit))
  }

  async #read(range: KeyRange, reverse: boolean, limit: number): Promise<TablePage> {
    const buffers = this.#buffers.map((buffer) => buffer.capture())
    let [part, rest]: [KeyRange, KeyRange | undefined] = [range, undefined]
    const stopAt = (last: RawKey): void => {
      const cut = reverse ? last : `${last}\0`
      const [low, high] = [
        { start: range.start, end: cut },
        { start: cut, end: range.end },
      ]
      ;[part, rest] = reverse ? [high, low] : [low, high]
    }
    const list = async (order: KeyOrder, count: number, bytesMax?: number): Promise<Row[]> => {
      const [gte, lt] = order.bounds(part)
      const listed =
        this.#isSaved && gte < lt ? await this.#records.database.rows(gte, lt, count, bytesMax) : []
      return listed.map(([name, value]) => [order.decode(name), value])
    }
    for (const buffer of buffers) {
      let left = limit
      buffer[reverse ? 'scanReverse' : 'scan'](part.start, part.end, (key, { write }) => {
        if (write.type === 'put' && --left === 0) stopAt(key)
        return left > 0
      })
    }
    const first = await list(reverse ? this.#mirror : this.#primary, limit, READ_BYTES_MAX)
    if (first.length === limit || bytesOfRows(first) >= READ_BYTES_MAX)
      stopAt((first.at(-1) as Row)[0])
    const changes = new Map<RawKey, Buffered>()
    for (const buffer of buffers.toReversed()) {
      buffer.scan(part.start, part.end, (key, buffered) => changes.set(key, buffered).size > 0)
    }
    const second = await list(reverse ? this.#primary : this.#mirror, limit + changes.size + 1)
    const [primaries, mirrors] = [
      new Map(reverse ? second : first),
      new Map(reverse ? first : second),
    ]
    const rows = orderedMap<Uint8Array>()
    for (const key of new Set([...primaries.keys(), ...mirrors.keys(), ...changes.keys()])) {
      const change = changes.get(key)
      const value = change
        ? valueOf(change.write)
        : verified(this.#primary.encode(key), primaries.get(key), mirrors.get(key))
      if (value !== undefined) rows.set(key, value)
    }
    return { rows, rest }
  }
}

function valueOf(write: KvDatabaseWrite): Uint8Array | undefined {
  if (write.type === 'del') return undefined
  // The expiry index holds its empty rows for long, and each view would keep a pooled buffer.
  return write.value.length === CHECKSUM_BYTES ? NO_BYTES : write.value.subarray(CHECKSUM_BYTES)
}

function verified(
  name: string,
  sealed: Uint8Array | undefined,
  mirror: Uint8Array | undefined,
): Uint8Array | undefined {
  if (sealed === undefined && mirror === undefined) return undefined
  if (sealed === undefined) throw damaged(name, 'is missing')
  const matches =
    mirror?.length === CHECKSUM_BYTES && mirror.every((byte, at) => byte === sealed[at])
  if (!matches) throw damaged(name, 'does not match its mirror')
  return unsealed(name, sealed)
}
