// A shard stores data about its callers in two tables. `receipts` holds the responses to commands
// that had an idempotency key. `charges` holds the bytes that each user has added to each record.
//
// This module shows those tables as one batch of commands sees them: the committed rows, overlaid
// with the rows that the batch has written so far.
//
// The rows for a command are written only after that command has ended, so rolling back a failed
// command never has to undo a row.
import { footprint } from '../../../json/values.ts'
import type { BatchWrites } from '../../batches/batch-writes.ts'
import type { Step } from '../../state/entries.ts'
import { chargeOf, partsOf, setMember } from './caller-tables.ts'
import type { CallerTables, Row, Table } from './caller-tables.ts'

export class CallerRows {
  readonly #tables: CallerTables
  readonly #writes: BatchWrites
  /**
   * The rows that this batch has written, by id. One map serves both tables, because a receipt and
   * a charge never have the same id.
   */
  readonly #rows = new Map<string, Row>()
  readonly #bytesByUser = new Map<string | null, number>()
  readonly #chargesByKey = new Map<string | null, Set<string>>()

  constructor(tables: CallerTables, writes: BatchWrites) {
    this.#tables = tables
    this.#writes = writes
  }

  get exist(): boolean {
    return this.#rows.size > 0 || this.#tables.exist
  }

  get(table: Table, id: string): Row {
    const written = this.#rows.get(id)
    return written === undefined ? this.#tables.get(table, id) : written
  }

  bytesOf(user: string | null): number {
    return this.#bytesByUser.get(user) ?? this.#tables.bytesOf(user)
  }

  hasChargesOn(key: string | null): boolean {
    return this.#chargesByKey.has(key) || this.#tables.hasChargesOn(key)
  }

  /**
   * Returns the ids of the rows in `charges` that belong to the record with this key. The result
   * may contain duplicates and the ids of deleted rows.
   */
  chargesOn(key: string | null): string[] {
    return [...(this.#tables.chargesOn(key) ?? []), ...(this.#chargesByKey.get(key) ?? [])]
  }

  put(table: Table, id: string, row: Row): void {
    const [key, user] = partsOf(id)
    const before = this.get(table, id)
    this.#bytesByUser.set(user, this.bytesOf(user) + chargeOf(id, row) - chargeOf(id, before))
    this.#rows.set(id, row)
    if (table === 'charges') setMember(this.#chargesByKey, key, id, row !== null)
    this.#writes.add(JSON.stringify(['row', table, id, row] satisfies Step))
    this.#writes.growth +=
      footprint({}, id, row ?? undefined) - footprint({}, id, before ?? undefined)
  }
}
