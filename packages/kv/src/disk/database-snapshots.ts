// Consistent reads while writes continue: the database's own snapshots, or an emulation where it has none.
import { orderedMap } from '../machine/ordered-map.ts'
import { ENCODINGS } from './database.ts'
import type { KvDatabase, KvDatabaseWrite } from './database.ts'

/** A key with its value. */
export type Row = readonly [key: string, value: Uint8Array]

/** Records at one time. Those of a batch that was in flight at that time may be old or new at each read. */
export interface DatabaseSnapshot {
  /** Reads one value. */
  get(key: string): Uint8Array | undefined
  /** Reads the first `limit` records of a range. */
  list(gte: string, lt: string, limit: number): Promise<readonly Row[]>
  /** Ends its use. */
  close(): Promise<void>
}

/** The snapshots of `abstract-level`. */
interface WithSnapshots extends KvDatabase {
  readonly supports?: { readonly explicitSnapshots?: boolean }
  snapshot(): { close(): Promise<void> }
  iterator(options: object): { all(): Promise<Row[]> }
}

/** Opens the snapshots of one database. */
export class DatabaseSnapshots {
  readonly #database: WithSnapshots
  readonly #emulated = new Set<EmulatedSnapshot>()

  constructor(database: KvDatabase) {
    this.#database = database as WithSnapshots
  }

  /** The keys under `prefix` must not be deleted by `clear` until the snapshot is closed. */
  open(prefix: string): DatabaseSnapshot {
    const database = this.#database
    if (database.supports?.explicitSnapshots !== true) {
      return new EmulatedSnapshot(database, prefix, this.#emulated)
    }
    const options = { ...ENCODINGS, snapshot: database.snapshot() }
    return {
      get: (key) => database.getSync(key, options),
      list: (gte, lt, limit) =>
        database.iterator({ ...options, gte, lt, limit, highWaterMarkBytes: 262_144 }).all(),
      close: () => options.snapshot.close(),
    }
  }

  /** Must be called before each batch. */
  beforeWrite(writes: readonly KvDatabaseWrite[]): void {
    for (const snapshot of this.#emulated) for (const { key } of writes) snapshot.preserve(key)
  }
}

/** Keeps the previous value of each changed record in memory. */
class EmulatedSnapshot implements DatabaseSnapshot {
  readonly #database: KvDatabase
  readonly #prefix: string
  readonly #open: Set<EmulatedSnapshot>
  readonly #previous = orderedMap<{ readonly value: Uint8Array | undefined }>()

  constructor(database: KvDatabase, prefix: string, open: Set<EmulatedSnapshot>) {
    this.#database = database
    this.#prefix = prefix
    this.#open = open.add(this)
  }

  preserve(key: string): void {
    if (key.startsWith(this.#prefix)) this.#previous.set(key, { value: this.get(key) })
  }

  get(key: string): Uint8Array | undefined {
    const previous = this.#previous.get(key)
    return previous ? previous.value : this.#database.getSync(key, ENCODINGS)
  }

  async list(start: string, lt: string, limit: number): Promise<readonly Row[]> {
    const rows: Row[] = []
    for (let gte = start; gte < lt;) {
      const listed = await this.#database.keys({ gte, lt, limit, keyEncoding: 'utf8' }).all()
      // A space precedes every character of a key.
      const end = listed.length < limit ? lt : `${listed.at(-1)} `
      this.#previous.scan(gte, end, (key) => listed.push(key) > 0)
      for (const key of new Set(listed.sort())) {
        const value = this.get(key)
        if (value !== undefined && rows.push([key, value]) === limit) return rows
      }
      gte = end
    }
    return rows
  }

  close(): Promise<void> {
    this.#open.delete(this)
    return Promise.resolve()
  }
}
