// The secondary indexes of one replica. They are not replicated: each replica derives them from
// its records and from this host's definition of the store (ADR 122).
//
// An index describes the records as a query on this host sees them, that is, migrated and with
// their default fields. Applying a change must neither run the application's code nor throw. A
// record that needs a migration, called an old record, therefore becomes pending, and
// `IndexBuilder` indexes a migrated copy of it. An index with a pending key does not answer.
//
// A key also stays pending while its entries would not fit in memory. The host that has admitted a
// record may lack the index, and so may the host that has written a backup.
import type { MaybePromise } from '@quorate/core'
import type { RawKey } from '../../../disk/key-range.ts'
import type { Change, Path } from '../../../json/changes.ts'
import { emptyLike } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { isPromise } from '../../../time/waiting.ts'
import type { Program } from '../../program.ts'
import { fieldsToAdd } from '../records/default-fields.ts'
import type { StoredRecord } from '../records/record.ts'
import { RECORD_ENTRY_BYTES_MAX, entrySizer } from './entry-sizes.ts'
import { ENTRY_FORMAT, entryEncoder } from './index-entries.ts'
import type { IndexRange } from './index-entries.ts'
import { isArrayField, pathOf } from './index-fields.ts'
import type { IndexRows, IndexStorage } from './index-rows.ts'

/** One step of a scan ends after this many keys, or once its keys have this many characters. */
const SCAN = { keys: 256, length: 16_384 }
const NO_KEYS: ReadonlySet<string> = /* @__PURE__ */ new Set()

export interface IndexRequest extends IndexRange {
  readonly reverse: boolean
  readonly limit: number
}

/** Entries in order. `next` is the last of them if the range may have more. */
export interface EntryPage {
  readonly keys: RawKey[]
  readonly next?: RawKey | undefined
}

/** The size of an index in one replica. `progress` is 1 only if the index has been built, and has not paused since. */
export type IndexSize = readonly [entries: number, bytes: number, progress: number]

/** The part of `RecordIndex` that indexes use. */
export interface IndexedRecords {
  readonly size: number
  readonly indexStorage: IndexStorage
  get(key: string): StoredRecord | undefined
  hasBelow(version: number): boolean
  scan(): Iterator<string | Promise<void>, void>
  sortedKeys(first: string, count: number): Iterator<string | Promise<void>, void> | undefined
}

interface Index {
  readonly fields: readonly string[]
  readonly rows: IndexRows
  /** Returns `undefined` if the entries would exceed their limit. */
  encode(key: string, state: Container | undefined): RawKey[] | undefined
  /** The defaults of the top-level fields that the index depends on. */
  readonly defaults: Container
  /** The former entries of each key that is being changed. */
  readonly before: Map<string, readonly RawKey[]>
  /** Whether the index has been complete. It stays true while later old records are pending. */
  isBuilt: boolean
  /** A pending key whose record has too many entries. The build waits for a change of that record. */
  blocker?: string | undefined
}

export class SecondaryIndexes {
  /** Why `IndexBuilder` has paused, if an operator should know. */
  pause: 'disk space' | 'memory' | 'migration' | undefined
  readonly #records: IndexedRecords
  readonly #hasRoom: () => boolean
  readonly #all: Index[] = []
  /** The indexes that depend on each top-level field of a state. */
  readonly #byRoot = new Map<string, Index[]>()
  /** Records below this version need a migration function. */
  readonly #version: number
  /** The scan of records in memory, which have no order to resume in. */
  #scan: ReturnType<IndexedRecords['scan']> | undefined
  /** The keys that have changed while a scan reads from disk. The read may lack the new ones. */
  #changed: Set<string> | undefined

  constructor(
    records: IndexedRecords,
    { indexes = {}, initial, migrations }: Program,
    hasRoom: () => boolean,
  ) {
    this.#records = records
    this.#hasRoom = hasRoom
    this.#version = Math.max(0, ...Object.entries(migrations).map(([to, run]) => (run ? +to : 0)))
    for (const fields of Object.values(indexes)) if (!this.has(fields)) this.#open(fields, initial)
    this.#noteBuilt()
  }

  /** The estimated heap that the indexes take, or would take if they were in memory. */
  get bytes(): number {
    return this.#all.reduce((sum, { rows }) => sum + rows.bytes, 0)
  }

  get isBuilt(): boolean {
    return this.#all.every(({ isBuilt }) => isBuilt)
  }

  get isScanning(): boolean {
    return this.#all.some(({ rows, blocker }) => rows.next !== undefined && blocker === undefined)
  }

  /** Why an index is not being completed. */
  get waitsFor(): SecondaryIndexes['pause'] | 'smaller records' {
    return this.pause ?? (this.blockerOf() === undefined ? undefined : 'smaller records')
  }

  /** The key of a record that has too many entries for the given index, or for any. */
  blockerOf(fields?: readonly string[]): string | undefined {
    return (fields ? this.#find(fields) : this.#all.find((one) => one.blocker !== undefined))
      ?.blocker
  }

  /** The pending keys of the index that has the most. Pass each of them to {@link add}. */
  get pending(): ReadonlySet<string> {
    let most = NO_KEYS
    for (const { rows, blocker } of this.#all)
      if (blocker === undefined && rows.pending.size > most.size) most = rows.pending
    return most
  }

  get hasOldRecords(): boolean {
    return this.#records.hasBelow(this.#version)
  }

  isOld(record: StoredRecord | undefined): boolean {
    return record?.state !== undefined && record.version < this.#version
  }

  /** Whether this host declares an index with these fields. A name is only a shorthand of clients. */
  has(fields: readonly string[]): boolean {
    return this.#find(fields) !== undefined
  }

  /** Measures a declared index. */
  sizeOf(fields: readonly string[]): IndexSize {
    const { rows, isBuilt } = this.#find(fields) as Index
    const { size } = this.#records
    const share =
      Math.max(0, (isBuilt ? size : rows.scanned) - rows.pending.size) / Math.max(1, size)
    const isDone = isBuilt && (this.waitsFor === undefined || isComplete(rows))
    return [rows.size, rows.bytes, isDone ? 1 : Math.min(0.99, share)]
  }

  /** Lists entries of a declared index. They reflect at least the changes that were applied before the call. */
  list(request: IndexRequest): MaybePromise<EntryPage> | 'building' {
    const { fields, reverse, limit } = request
    const { rows } = this.#find(fields) as Index
    if (!isComplete(rows)) return 'building'
    const pageOf = (keys: RawKey[]): EntryPage => ({ keys, next: keys[limit - 1] })
    const keys = rows.list(request, reverse, limit)
    return isPromise(keys) ? keys.then(pageOf) : pageOf(keys)
  }

  /** Call this before a committed change is applied, and {@link flush} in the same turn, after the last change. */
  beforeChange(key: string, change: Change): void {
    const affected = this.#all.length === 0 ? undefined : this.#affectedBy(key, change)
    if (affected === undefined) return
    this.#changed?.add(key)
    for (const index of affected) {
      if (index.blocker === key) index.blocker = undefined
      if (!index.before.has(key) && mayHold(index.rows, key))
        index.before.set(key, this.#takeEntries(index, key, this.#records.get(key)))
    }
  }

  flush(): void {
    for (const index of this.#all) {
      if (index.before.size === 0) continue
      for (const [key, before] of index.before) {
        const record = this.#records.get(key)
        const after = this.isOld(record) ? undefined : entriesOf(index, key, record)
        const isDeferred = after === undefined || (after.length > before.length && !this.#hasRoom())
        if (isDeferred) index.rows.pending.add(key)
        replace(index.rows, before, isDeferred ? [] : after)
      }
      index.before.clear()
    }
  }

  /** Makes the next keys pending in the indexes that are being scanned. Calls must not overlap. */
  async scan(): Promise<void> {
    // A blocked index can resume a scan only if that scan has an order.
    const open = this.#all
      .filter(
        ({ rows, blocker }) => rows.next !== undefined && (blocker === undefined || !rows.isExact),
      )
      .map(({ rows }) => rows)
    const [first = ''] = open.map(({ next }) => next as string).sort()
    const scan = this.#records.sortedKeys(first, SCAN.keys) ?? (this.#scan ??= this.#records.scan())
    const [keys, changed] = [[] as string[], (this.#changed = new Set<string>())]
    let end: string | undefined
    try {
      for (let length = 0; end === undefined;) {
        const { done, value: key } = scan.next()
        if (done === true) break
        if (typeof key !== 'string') await key
        else if (keys.push(key) === SCAN.keys || (length += key.length) > SCAN.length)
          end = `${key}\0`
      }
    } finally {
      this.#changed = undefined
    }
    for (const rows of open) {
      const { isExact, pending } = rows
      const [start, known] = [rows.next as string, pending.size]
      // This index was resumed further on than another one.
      if (isExact && end !== undefined && end <= start) continue
      for (const key of [...keys, ...changed])
        if (!isExact || (key >= start && (end === undefined || key < end))) pending.add(key)
      rows.scanned += pending.size - known
      rows.next = end
    }
    this.#noteBuilt()
  }

  /**
   * Indexes a pending key. If the memory is full, it sets {@link pause} and returns false.
   *
   * @param stored - the key's current record
   * @param seen - the migrated copy of that record, or else `stored`
   */
  add(key: string, stored: StoredRecord | undefined, seen: StoredRecord | undefined): boolean {
    for (const index of this.#all) {
      const { rows } = index
      if (index.blocker !== undefined || !rows.pending.has(key)) continue
      const usual = entriesOf(index, key, stored)
      const entries = seen === stored ? usual : index.encode(key, seen?.state)
      if (entries === undefined) {
        index.blocker = key
        continue
      }
      if (entries.length > 0 && !this.#hasRoom()) {
        this.pause = 'memory'
        return false
      }
      rows.pending.delete(key)
      // A scan in memory can find a key that has been indexed since the scan began.
      if (!rows.isExact && this.isOld(stored))
        replace(rows, this.#takeEntries(index, key, stored), [])
      for (const entry of entries) rows.add(entry)
      if (entries.length !== usual?.length || entries.some((entry, at) => entry !== usual[at]))
        rows.keepCopy(key, entries)
    }
    this.#noteBuilt()
    return true
  }

  #open(fields: readonly string[], initial: Container): void {
    const roots = new Set(fields.map((field) => pathOf(field)[0] as string))
    const defaults = emptyLike({})
    for (const root of roots) if (Object.hasOwn(initial, root)) defaults[root] = initial[root]
    const signature = JSON.stringify([ENTRY_FORMAT, fields, this.#version, defaults])
    const rows = this.#records.indexStorage.open(signature, this.hasOldRecords)
    if (this.#records.size === 0) rows.next = undefined
    const encode = limitedEncoder(fields)
    const index: Index = { fields, rows, encode, defaults, before: new Map(), isBuilt: false }
    this.#all.push(index)
    for (const root of roots) this.#byRoot.set(root, [...(this.#byRoot.get(root) ?? []), index])
  }

  #find(fields: readonly string[]): Index | undefined {
    return this.#all.find(
      ({ fields: own }) =>
        own.length === fields.length && own.every((field, at) => field === fields[at]),
    )
  }

  #noteBuilt(): void {
    for (const index of this.#all) index.isBuilt ||= isComplete(index.rows)
  }

  /** The path of a change has the form `['state', key, propertyOfRecord, fieldOfState, …]`. */
  #affectedBy(key: string, [, path, name]: Change): readonly Index[] | undefined {
    const property = path.length > 1 ? (path[2] ?? name) : undefined
    if (property === 'timers' || property === 'failure') return undefined
    const root = path[2] === 'state' ? (path[3] ?? name) : undefined
    // A migration may compute an indexed field from any other field.
    if (typeof root !== 'string' || (this.#version > 0 && this.isOld(this.#records.get(key))))
      return this.#all
    return this.#byRoot.get(root)
  }

  /** Returns a record's current entries, which the caller must replace. */
  #takeEntries(index: Index, key: string, record: StoredRecord | undefined): readonly RawKey[] {
    const ofCopy = this.isOld(record) ? index.rows.takeCopy(key) : undefined
    return ofCopy ?? entriesOf(index, key, record) ?? []
  }
}

function limitedEncoder(fields: readonly string[]): Index['encode'] {
  const [encode, sizeOf] = [entryEncoder(fields), entrySizer(fields)]
  if (!fields.some(isArrayField)) return encode
  return (key, state) =>
    state && sizeOf(key, state) > RECORD_ENTRY_BYTES_MAX ? undefined : encode(key, state)
}

function isComplete({ next, pending }: IndexRows): boolean {
  return next === undefined && pending.size === 0
}

/** Whether the rows may have entries of a key. If not, the builder reads the record later. */
function mayHold({ isExact, next, pending }: IndexRows, key: string): boolean {
  return !isExact || ((next === undefined || key < next) && !pending.has(key))
}

/** Returns the entries of a record's stored state, with the defaults of the fields that it lacks. */
function entriesOf(
  index: Index,
  key: string,
  record: StoredRecord | undefined,
): RawKey[] | undefined {
  if (record?.state === undefined) return []
  let { state } = record
  for (const [path, name, value] of fieldsToAdd(record, index.defaults))
    state = withField(state, [...path, name], value)
  return index.encode(key, state)
}

/** Copies only the objects along the path, because a state may be too deep to copy. */
function withField(object: Container, [name = '', ...rest]: Path, value: unknown): Container {
  const copy = Object.assign(emptyLike({}), object)
  copy[name] = rest.length === 0 ? value : withField(object[name] as Container, rest, value)
  return copy
}

function replace(rows: IndexRows, before: readonly RawKey[], after: readonly RawKey[]): void {
  const gone = new Set(before)
  for (const entry of after) if (!gone.delete(entry)) rows.add(entry)
  for (const entry of gone) rows.delete(entry)
}
