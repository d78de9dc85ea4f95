// The expiry index of a shard on disk. The table has every key with a TTL; the served keys that expire first are also
// in memory.
import { assert } from '@quorate/core'
import type { OrderedView, Table } from '@quorate/runtime/internal'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { ExpiryIndex, expiringKey, expiryKey, expiryTime } from '../machine/expiry-index.ts'
import { holds } from '../machine/key-range.ts'
import type { KeyRange } from '../machine/key-range.ts'
import { TableWindow } from './table-window.ts'

const LOADED_KEYS = 4 * kvLimits.expiredPerCommandMax
const ALL_TIMES: KeyRange = { start: expiryKey(0, ''), end: undefined }
const NO_BYTES = new Uint8Array(0)

/** Commands get exact results. Timers and reads are told that keys have expired wherever unloaded keys may have. */
export class DiskExpiries extends ExpiryIndex {
  readonly table: Table
  #window: TableWindow

  /** @param count - the number of rows in the table */
  constructor(table: Table, range: KeyRange | undefined, count: number) {
    super()
    this.table = table
    this.#window = this.#newWindow(range, count)
  }

  protected get earliest(): OrderedView<unknown> {
    return this.#window.rows
  }

  /** Whether {@link load} must precede the next command. */
  get needsLoad(): boolean {
    return this.#window.rest !== undefined && this.earliest.size <= kvLimits.expiredPerCommandMax
  }

  /** Loads the keys that expire next. No command may be applied meanwhile. */
  load(): Promise<void> {
    return this.#window.load(LOADED_KEYS)
  }

  add(expiresMs: number, key: RawKey): void {
    this.table.set(expiryKey(expiresMs, key), NO_BYTES, false)
    if (this.earliest.size > 2 * LOADED_KEYS) this.#window.trim(LOADED_KEYS)
  }

  remove(expiresMs: number, key: RawKey): void {
    this.table.set(expiryKey(expiresMs, key), undefined, true)
  }

  serve(range: KeyRange | undefined, count: number): void {
    this.#window.close()
    this.#window = this.#newWindow(range, count)
  }

  override get nextMs(): number {
    return Math.min(super.nextMs, this.#unloadedMs)
  }

  override countBy(timeMs: number, max: number): number {
    return this.#unloadedMs <= timeMs ? max : super.countBy(timeMs, max)
  }

  override keysBy(timeMs: number, max: number): RawKey[] {
    assert(!this.needsLoad, 'the keys that expire next are loaded before a command')
    return super.keysBy(timeMs, max)
  }

  /** No unloaded key expires before this time. */
  get #unloadedMs(): number {
    const { rest } = this.#window
    return rest === undefined ? Number.POSITIVE_INFINITY : expiryTime(rest.start)
  }

  #newWindow(served: KeyRange | undefined, count: number): TableWindow {
    const accepts = (indexed: RawKey): boolean => holds(served, expiringKey(indexed))
    const window = new TableWindow(this.table, { range: ALL_TIMES, accepts })
    if (count === 0 || served === undefined) window.rest = undefined
    return window
  }
}
