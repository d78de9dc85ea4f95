// Keeps a shard's `CallerTables` on disk instead of in memory. There are two tables:
//
// - `receipts` holds the response to each call that has an idempotency key. Each such receipt is
//   kept until it expires.
// - `charges` holds the number of bytes that each user has added to each record.
//
// A third table, `derived`, holds indexes of these two. One index has an "expiry row" for each
// receipt, sorted by expiry time. Only the earliest expiry rows are loaded into memory. The
// "horizon" is the key at which the loaded rows end.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { RawKey } from '../../disk/key-range.ts'
import type { Tree } from '../../json/tree.ts'
import { footprint } from '../../json/values.ts'
import { CallerTables, chargeOf, partsOf } from '../store/callers/caller-tables.ts'
import type { Receipt, Row, Table } from '../store/callers/caller-tables.ts'
import type { KeyScan } from '../store/records/record-index.ts'
import { MARK } from './disk-members.ts'
import type { DiskMembers, Found } from './disk-members.ts'
import { idOf, rawOf, timeOf, timedKey } from './row-keys.ts'

/**
 * The key prefixes of the three indexes in the table `derived`. `USER` holds the total bytes of
 * each user, `CHARGES` holds the ids of the charges on each record, and `EXPIRY` holds the expiry
 * rows.
 */
const [USER, CHARGES, EXPIRY] = ['a', 'c', 'e']

export class DiskCallers extends CallerTables {
  readonly #members: DiskMembers
  readonly #onLoaded: () => void
  /** The keys of the loaded expiry rows, in order of expiry. */
  readonly #loaded = new Set<RawKey>()
  /** The key at which the next load starts, or `undefined` if all expiry rows are loaded. */
  #horizon: RawKey | undefined
  /**
   * Set while expiry rows are being loaded. It records the expiry rows that change during the load.
   * The value is true if the row was added, and false if it was deleted.
   */
  #changed: Map<RawKey, boolean> | undefined

  /** @param onLoaded - called after more expiry rows have been loaded */
  constructor(tree: Tree, members: DiskMembers, onLoaded: () => void) {
    super(tree)
    this.#members = members
    this.#onLoaded = onLoaded
  }

  override get nextExpiry(): number {
    const [first = this.#horizon] = this.#loaded
    return timeOf(first)
  }

  override *expired(nowMs: number): Iterable<string> {
    for (const row of this.#loaded) {
      if (timeOf(row) > nowMs) return
      yield idOf(row)
    }
  }

  override get(table: Table, id: string): Row {
    return this.exist ? ((this.#members.read(table, id)?.value ?? null) as Row) : null
  }

  override bytesOf(user: string | null): number {
    return (this.#derived(USER, user) ?? 0) as number
  }

  override hasChargesOn(key: string | null): boolean {
    return this.#members.derived.get(derivedKey(CHARGES, key)) !== undefined
  }

  override chargesOn(key: string | null): ReadonlySet<string> | undefined {
    const ids = this.#derived(CHARGES, key) as string[] | undefined
    return ids && new Set(ids)
  }

  override scan(table: Table): KeyScan {
    return this.#members.ids(table)
  }

  override async load(): Promise<void> {}

  override loadDue(nowMs: number): Promise<void> | undefined {
    const isNeeded = this.#loaded.size === 0 && timeOf(this.#horizon) <= nowMs
    return isNeeded && this.#changed === undefined ? this.#loadExpiries() : undefined
  }

  /** Initializes this object from the tables that an earlier process has written. */
  open(receiptBytes: number): Promise<void> {
    this.receiptBytes = receiptBytes
    this.#horizon = EXPIRY
    return this.#loadExpiries()
  }

  /** Stores a row that was read from a snapshot. */
  adopt(table: Table, id: string, row: Row): void {
    this.#replace(table, id, row, undefined)
  }

  protected override store(table: Table, id: string, row: Row): void {
    this.#replace(table, id, row, this.#members.read(table, id))
  }

  #replace(table: Table, id: string, row: Row, found: Found | undefined): void {
    const members = this.#members
    const before = (found?.value ?? null) as Row
    if (row !== null)
      members.write(found?.position ?? members.place(table, id, undefined, true), id, row, !!found)
    else if (found !== undefined) members.remove(table, id, found.position, true)
    this.tree.footprint +=
      footprint({}, id, row ?? undefined) - footprint({}, id, before ?? undefined)
    const [key, user] = partsOf(id)
    const change = chargeOf(id, row) - chargeOf(id, before)
    if (change !== 0) this.#setDerived(USER, user, this.bytesOf(user) + change || undefined)
    if (table === 'receipts') {
      this.receiptBytes += change
      if (before !== null) this.#setExpiry(id, before as Receipt, false)
      if (row !== null) this.#setExpiry(id, row as Receipt, true)
      return
    }
    // The list can be long, so it is rewritten only if a charge is added or removed.
    if ((before === null) === (row === null)) return
    const ids = [...(this.chargesOn(key) ?? [])].filter((other) => other !== id)
    if (row !== null) ids.push(id)
    this.#setDerived(CHARGES, key, ids.length > 0 ? ids : undefined)
  }

  #setExpiry(id: string, [expiresAt]: Receipt, isAdded: boolean): void {
    const row = timedKey(EXPIRY, expiresAt, id)
    this.#members.derived.set(row, isAdded ? MARK : undefined, !isAdded)
    this.#note(row, isAdded)
  }

  /**
   * Updates the loaded expiry rows after an expiry row was added or deleted. If the added row sorts
   * before the horizon, the horizon moves back to that row, and the later rows are unloaded. This
   * keeps `#loaded` small and sorted.
   */
  #note(row: RawKey, isAdded: boolean): void {
    this.#changed?.set(row, isAdded)
    if (!isAdded) return void this.#loaded.delete(row)
    if (this.#horizon !== undefined && row >= this.#horizon) return
    this.#horizon = row
    for (const other of this.#loaded) if (other >= row) this.#loaded.delete(other)
  }

  async #loadExpiries(): Promise<void> {
    const changed = (this.#changed = new Map<RawKey, boolean>())
    const { rows, rest } = await this.#members.derivedPage(this.#horizon ?? EXPIRY)
    this.#changed = undefined
    this.#horizon = rest
    for (const [row] of rows) this.#loaded.add(row)
    for (const [row, isAdded] of changed) this.#note(row, isAdded)
    this.#onLoaded()
  }

  #derived(letter: string, id: string | null): unknown {
    const row = this.#members.derived.get(derivedKey(letter, id))
    return row && JSON.parse(decodeUtf8(row))
  }

  #setDerived(letter: string, id: string | null, value: unknown): void {
    const row = value === undefined ? undefined : encodeUtf8(JSON.stringify(value))
    this.#members.derived.set(derivedKey(letter, id), row, true)
  }
}

function derivedKey(letter: string, id: string | null): RawKey {
  return letter + rawOf(JSON.stringify(id))
}
