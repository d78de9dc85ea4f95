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
import { areMirrors, ascending, descending } from './key-encoding.ts'
import type { KeyOrder } from './key-encoding.ts'
import type { Lookup } from './preloader.ts'
import type { Batch, Generation, ShardStorage } from './shard-storage.ts'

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
  readonly #records: ShardStorage
  readonly #primary: KeyOrder
  readonly #mirror: KeyOrder
  readonly #prefixLength: number
  /** The current changes, and then those of the batches in flight, newest first. */
  readonly #buffers: [OrderedMap<Buffered>, ...OrderedMap<Buffered>[]] = [orderedMap()]
  /** Whether the database may have any of its records. */
  #isSaved = true

  /** @param letter - a lower-case letter that precedes its keys; mirrors have the upper-case one */
  constructor(records: ShardStorage, generation: Pick<Generation, 'prefix'>, letter: string) {
    this.#records = records
    this.#primary = ascending(generation.prefix + letter)
    this.#mirror = descending(generation.prefix + letter.toUpperCase())
    this.#prefixLength = generation.prefix.length + letter.length
  }

  /** A table under an unused prefix. It does not read the database before its first {@link save}. */
  static empty(records: ShardStorage, prefix: string): Table {
    const table = new Table(records, { prefix }, 'k')
    table.#isSaved = false
    return table
  }

  /** Whether its single reads should be preloaded. */
  get preloads(): boolean {
    return this.#records.preloads
  }

  /** @throws QuorateError `STORAGE_CORRUPT`, `STORAGE_FAILED`, `CLOSED` */
  get(key: RawKey): Uint8Array | undefined {
    const buffered = this.#buffered(key)
    if (buffered !== undefined) return valueOf(buffered)
    if (!this.#isSaved) return undefined
    const { database } = this.#records
    return this.#records.guard(() => {
      const name = this.#primary.encode(key)
      return verified(name, database.getSealed(name), database.getSealed(this.#mirror.encode(key)))
    })
  }

  /** What {@link get} would read from the database, followed by what `next` returns for the value. */
  lookupOf(key: RawKey, next?: Lookup['next']): Lookup | undefined {
    const buffered = this.#buffered(key)
    if (buffered === undefined && this.#isSaved)
      return { keys: [this.#primary.encode(key), this.#mirror.encode(key)], next }
    const value = buffered && valueOf(buffered)
    return value && next?.(value)
  }

  /** Stores a copy of a value, or deletes the key. `existed`: whether the table had the key. */
  set(key: RawKey, value: Uint8Array | undefined, existed: boolean): void {
    const [buffer] = this.#buffers
    const name = this.#primary.encode(key)
    const write: KvDatabaseWrite = value ? sealedPut(name, value) : { type: 'del', key: name }
    const buffered = { write, isNew: !existed }
    buffered.isNew = buffer.set(key, buffered)?.isNew ?? buffered.isNew
    if (buffered.isNew && value === undefined) buffer.delete(key)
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

  /** Reads about `limit` rows as they are at the time of the call. A forward read ends early after `bytesMax`. */
  read(
    range: KeyRange,
    reverse: boolean,
    limit: number,
    bytesMax: number = READ_BYTES_MAX,
  ): Promise<TablePage> {
    return this.#records.readRange(() => this.#read(range, reverse, limit, bytesMax))
  }

  /** The database keys at which a read of a range begins: that of the records, and that of their mirrors. */
  startsOf(range: KeyRange): readonly string[] {
    return [this.#primary, this.#mirror].map((order) => order.bounds(range)[0])
  }

  #buffered(key: RawKey): KvDatabaseWrite | undefined {
    for (const buffer of this.#buffers) {
      const buffered = buffer.get(key)
      if (buffered !== undefined) return buffered.write
    }
    return undefined
  }

  async #read(
    range: KeyRange,
    reverse: boolean,
    limit: number,
    bytesMax: number,
  ): Promise<TablePage> {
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
    const list = async (
      order: KeyOrder,
      count: number,
      bytes?: number,
    ): Promise<readonly Row[]> => {
      const [gte, lt] = order.bounds(part)
      return this.#isSaved && gte < lt ? this.#records.database.rows(gte, lt, count, bytes) : []
    }
    for (const buffer of buffers) {
      let left = limit
      buffer[reverse ? 'scanReverse' : 'scan'](part.start, part.end, (key, { write }) => {
        if (write.type === 'put' && --left === 0) stopAt(key)
        return left > 0
      })
    }
    const [leading, other] = reverse ? [this.#mirror, this.#primary] : [this.#primary, this.#mirror]
    const first = await list(leading, limit, bytesMax)
    if (first.length === limit || bytesOfRows(first) >= bytesMax)
      stopAt(leading.decode((first.at(-1) as Row)[0]))
    const changes = new Map<RawKey, Buffered>()
    for (const buffer of buffers.toReversed()) {
      buffer.scan(part.start, part.end, (key, buffered) => changes.set(key, buffered).size > 0)
    }
    const second = await list(other, limit + changes.size + 1)
    const unchanged = (order: KeyOrder, listed: readonly Row[]): readonly Row[] =>
      changes.size === 0 ? listed : listed.filter(([name]) => !changes.has(order.decode(name)))
    const rows = this.#paired(
      unchanged(this.#primary, reverse ? second : first),
      unchanged(this.#mirror, reverse ? first : second).toReversed(),
    )
    for (const [key, { write }] of changes) {
      const value = valueOf(write)
      if (value !== undefined) rows.set(key, value)
    }
    return { rows, rest }
  }

  /** Verifies records against their mirrors, which must have the same keys in the same order. */
  #paired(primaries: readonly Row[], mirrors: readonly Row[]): OrderedMap<Uint8Array> {
    const rows = orderedMap<Uint8Array>()
    for (let at = 0; at < primaries.length || at < mirrors.length; at++) {
      const [primary, mirror] = [primaries[at], mirrors[at]]
      if (!primary || !mirror || !areMirrors(primary[0], mirror[0], this.#prefixLength)) {
        const name = mirror && this.#primary.encode(this.#mirror.decode(mirror[0]))
        if (primary && (name === undefined || primary[0] <= name)) throw unmatched(primary[0])
        throw damaged(name as string, 'is missing')
      }
      const value = verified(primary[0], primary[1], mirror[1]) as Uint8Array
      rows.set(this.#primary.decode(primary[0]), value)
    }
    return rows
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
  if (mirror?.length !== CHECKSUM_BYTES) throw unmatched(name)
  for (let at = 0; at < CHECKSUM_BYTES; at++) if (mirror[at] !== sealed[at]) throw unmatched(name)
  return unsealed(name, sealed)
}

function unmatched(name: string): Error {
  return damaged(name, 'does not match its mirror')
}
