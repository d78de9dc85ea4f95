// The records that backups, replica transfers and comparisons keep in a generation, and their deletion. Each capture
// has a key prefix with an undo table and with pins: a pin replaces the deletion of a long value. See ADR 71.
import { CapturedTable } from './captured-table.ts'
import { DELETED_KEYS_MAX, sealedPut } from './checked-database.ts'
import type { KvDatabaseWrite } from './database.ts'
import { sortable } from './key-encoding.ts'
import type { Batch, Generation, ShardStorage } from './shard-storage.ts'
import { Table } from './table.ts'

/** Matches a pin after the prefix of its generation. It ends with the name of its value. */
const PIN = /^u\w+\/(v\w+)$/
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0)

/** An open capture. */
export interface DiskCapture {
  readonly rows: CapturedTable
  /** Deletes its records in the background. Idempotent. */
  release(): void
}

interface Held extends DiskCapture {
  /** Later captures have greater prefixes. */
  readonly prefix: string
  /** The long values from this key on were added after the capture. */
  readonly valuesEnd: string
  hasRecords: boolean
}

/** The captures of one generation. */
export class DiskCaptures {
  readonly #records: ShardStorage
  readonly #generation: Generation
  /** The prefixes before this key belong to earlier processes. */
  readonly #firstPrefix: string
  #held: readonly Held[] = []
  #count = 0
  #keptBytes = 0

  constructor(records: ShardStorage, generation: Generation) {
    this.#records = records
    this.#generation = generation
    this.#firstPrefix = this.#nextPrefix()
  }

  /** The open captures, oldest first. */
  get all(): readonly DiskCapture[] {
    return this.#held
  }

  /** The memory of the unsaved before-images, roughly. */
  get changedBytes(): number {
    return this.#held.reduce((sum, { rows }) => sum + rows.undo.changedBytes, 0)
  }

  /** Captures a table and the long values whose keys precede `valuesEnd`. */
  open(table: Table, valuesEnd: string): DiskCapture {
    const endHold = this.#records.hold()
    const prefix = this.#nextPrefix()
    const held: Held = {
      rows: new CapturedTable(table, Table.empty(this.#records, prefix)),
      prefix,
      valuesEnd,
      hasRecords: false,
      release: () => {
        if (!this.#held.includes(held)) return
        this.#held = this.#held.filter((other) => other !== held)
        held.rows.close()
        if (held.hasRecords) this.#delete(prefix, `${prefix}~`)
        endHold()
      },
    }
    this.#held = [...this.#held, held]
    return held
  }

  /** The write that deletes a long value, or pins it for the newest capture. */
  freeValue(key: string, length: number): KvDatabaseWrite {
    const write = this.#pinOrDelete(key, this.#held.at(-1))
    if (write.type === 'put') this.#keptBytes += length
    return write
  }

  /** Adds the before-images to a batch. Returns the bytes that were kept for captures since the last call. */
  save(batch: Batch): number {
    const first = batch.writes.length
    for (const held of this.#held) {
      if (held.rows.undo.changedBytes === 0) continue
      held.hasRecords = true
      held.rows.undo.save(batch)
    }
    let bytes = this.#keptBytes
    this.#keptBytes = 0
    for (const write of batch.writes.slice(first))
      if (write.type === 'put') bytes += write.key.length + write.value.length
    return bytes
  }

  /** Deletes the records of captures that were open when an earlier process ended. */
  deleteAbandoned(): void {
    if (this.#generation.batches > 0) this.#delete(`${this.#generation.prefix}u`, this.#firstPrefix)
  }

  /** Unique across restarts: the batch that writes under a prefix also increases the count of batches. */
  #nextPrefix(): string {
    const { prefix, batches } = this.#generation
    return `${prefix}u${sortable(batches)}${sortable(this.#count++)}/`
  }

  /** A value that is too new for `held` is too new for all older captures. */
  #pinOrDelete(key: string, held: Held | undefined): KvDatabaseWrite {
    if (held === undefined || key >= held.valuesEnd) return { type: 'del', key }
    held.hasRecords = true
    return sealedPut(held.prefix + key.slice(this.#generation.prefix.length), NO_BYTES)
  }

  /** Deletes the records of ended captures. Their pins pass to the next older capture. */
  #delete(start: string, end: string): void {
    const { database } = this.#records
    const { prefix } = this.#generation
    let from = start
    this.#records.cleanUp(async () => {
      const keys = await database.keys(from, end, DELETED_KEYS_MAX)
      const older = this.#held.findLast((held) => held.prefix < start)
      const writes = keys.map((key): KvDatabaseWrite => ({ type: 'del', key }))
      for (const key of keys) {
        const name = PIN.exec(key.slice(prefix.length))?.[1]
        // A damaged key could name a live value.
        if (name !== undefined && database.isIntact(key))
          writes.push(this.#pinOrDelete(prefix + name, older))
      }
      if (writes.length > 0) await database.write(writes)
      const hasMore = keys.length >= DELETED_KEYS_MAX
      if (hasMore) from = `${keys.at(-1)} `
      else if (from !== start) database.compact(start, end).catch(() => undefined)
      return hasMore
    })
  }
}
