// What a shard stores about its callers (ADR 105): a receipt for each idempotency key, and the bytes that end users are
// charged for. Both tables are members of the tree, so they count toward the quota and travel in snapshots. They are
// created with the first row, because release 0.4.0 cannot read them.
import type { Clock, Unsubscribe } from '@quorate/core'
import type { Tree } from '../../../json/tree.ts'
import { emptyLike, footprint } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import type { KeyScan } from '../records/record-index.ts'

const ROWS_PER_TURN = 8_192

export const TABLES = ['receipts', 'charges'] as const
export type Table = (typeof TABLES)[number]

/** Maps the format of a snapshot without the caller tables to the format with them. */
const FORMAT_WITH_TABLES: Readonly<Record<number, number>> = { 2: 4, 3: 5 }

/** The first response to a command with an idempotency key. Expiries are whole minutes, in milliseconds since 1970. */
export type Receipt = readonly [expiresAt: number, digest: string, response: string]

/** A receipt or a number of bytes; `null` deletes the row. */
export type Row = Receipt | number | null

/** The id of a row is this tuple as JSON. A `null` key stands for the whole shard, and a `null` user for a host. */
export type RowId = readonly [key: string | null, user: string | null, idempotencyKey?: string]

export function rowId(...parts: RowId): string {
  return JSON.stringify(parts)
}

export function partsOf(id: string): RowId {
  return JSON.parse(id) as RowId
}

/** What a row counts toward the limit of its user. */
export function chargeOf(id: string, row: Row): number {
  return typeof row === 'number' ? row : footprint({}, id, row ?? undefined)
}

/** The tables of one tree, and what a replica derives from them. */
export class CallerTables {
  /** What the receipts count toward the quota. */
  receiptBytes = 0
  protected readonly tree: Tree
  readonly #bytesByUser = new Map<string | null, number>()
  readonly #chargesByKey = new Map<string | null, Set<string>>()
  readonly #receiptsByExpiry = new Map<number, Set<string>>()
  readonly #listeners = new Set<(table: Table, id: string) => void>()
  #nextExpiry: number | undefined

  constructor(tree: Tree) {
    this.tree = tree
  }

  get exist(): boolean {
    return this.tree.root['receipts'] !== undefined
  }

  /** When the first receipt expires; `Infinity` without any. */
  get nextExpiry(): number {
    return (this.#nextExpiry ??= Math.min(...this.#receiptsByExpiry.keys()))
  }

  /** The ids of some receipts that have expired. */
  expired(nowMs: number): Iterable<string> {
    return (this.nextExpiry <= nowMs && this.#receiptsByExpiry.get(this.nextExpiry)) || []
  }

  get(table: Table, id: string): Row {
    return ((this.tree.root[table] as Container | undefined)?.[id] ?? null) as Row
  }

  bytesOf(user: string | null): number {
    return this.#bytesByUser.get(user) ?? 0
  }

  /** The ids of the charges for a record, or for a shared state. */
  chargesOn(key: string | null): ReadonlySet<string> | undefined {
    return this.#chargesByKey.get(key)
  }

  /** The ids of a table, in no order. */
  scan(table: Table): KeyScan {
    return this.tree.index.iterate((this.tree.root[table] ?? {}) as Container)
  }

  /** Starts to read expired receipts from disk, unless they are already in memory. */
  loadDue(_nowMs: number): Promise<void> | undefined {
    return undefined
  }

  /** The members of a snapshot that has the format `base` without the tables. */
  save(base: number): object {
    const { receipts, charges } = this.tree.root
    return this.exist ? { format: FORMAT_WITH_TABLES[base], receipts, charges } : {}
  }

  /** Reads the rows of a snapshot. */
  async load(clock: Pick<Clock, 'defer'>): Promise<void> {
    let count = 0
    for (const table of this.exist ? TABLES : []) {
      for (const id of this.tree.index.iterate(this.tree.root[table] as Container)) {
        this.#index(table, id, 1)
        if (++count % ROWS_PER_TURN === 0) await new Promise<void>((next) => clock.defer(next))
      }
    }
  }

  /** Calls `listener` after each change of a row. */
  onRow(listener: (table: Table, id: string) => void): Unsubscribe {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Applies a committed step. */
  put(table: Table, id: string, row: Row): void {
    const { tree } = this
    if (!this.exist) for (const name of TABLES) tree.put(tree.root, name, emptyLike({}))
    this.store(table, id, row)
    for (const listener of this.#listeners) listener(table, id)
  }

  protected store(table: Table, id: string, row: Row): void {
    this.#index(table, id, -1)
    this.tree.apply(row === null ? ['delete', [table], id] : ['set', [table], id, row])
    this.#index(table, id, 1)
  }

  #index(table: Table, id: string, sign: 1 | -1): void {
    const row = this.get(table, id)
    if (row === null) return
    const [key, user] = partsOf(id)
    const change = sign * chargeOf(id, row)
    if (table === 'receipts') this.receiptBytes += change
    const bytes = this.bytesOf(user) + change
    if (bytes === 0) this.#bytesByUser.delete(user)
    else this.#bytesByUser.set(user, bytes)
    const { size } = this.#receiptsByExpiry
    if (typeof row === 'number') setMember(this.#chargesByKey, key, id, sign > 0)
    else setMember(this.#receiptsByExpiry, row[0], id, sign > 0)
    if (size !== this.#receiptsByExpiry.size) this.#nextExpiry = undefined
  }
}

/** Adds an id to the set of a key, or removes it. A set that becomes empty is deleted. */
export function setMember<Key>(
  sets: Map<Key, Set<string>>,
  key: Key,
  id: string,
  isMember: boolean,
): void {
  const set = sets.get(key) ?? new Set()
  if (isMember) sets.set(key, set.add(id))
  else if (set.delete(id) && set.size === 0) sets.delete(key)
}
