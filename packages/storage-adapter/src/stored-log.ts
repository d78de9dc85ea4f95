// The committed part of one group's log: its state, the sizes of its entries, and the backend calls that change it.
import type { Entry, GroupId, LogIndex } from '@quorate/core'
import { defined } from '@quorate/core'
import type { LogBackend } from './backend.ts'
import type { GroupState } from './group-state.ts'
import { encodeEntries, encodeState, groupCodec, readEntries } from './records.ts'

/** Entries per read at start, when their sizes are still unknown. */
const SCAN_ENTRIES = 64

/** The combined effect of consecutive batches. */
export interface LogUpdate {
  readonly state: GroupState
  /** The new entries, which end at `state.last`. */
  readonly entries: readonly Entry[]
}

/** What the backend holds of one group. */
export class StoredLog {
  readonly id: GroupId
  state: GroupState
  /** Running totals of payload bytes, for the indexes from `state.first - 1` to `state.last`. */
  #totals: number[] = [0]

  constructor(id: GroupId, state: GroupState) {
    this.id = id
    this.state = state
  }

  /** Verifies all entries and records their sizes. */
  async scan(backend: LogBackend): Promise<void> {
    const { first, last } = this.state
    for (let from = first; from <= last; from += SCAN_ENTRIES)
      this.#count(
        await readEntries(backend, this.id, from, Math.min(last, from + SCAN_ENTRIES - 1)),
      )
  }

  /** The payload bytes of a range within the log. */
  payloadBytes(first: LogIndex, last: LogIndex): number {
    return this.#totalAt(last) - this.#totalAt(first - 1)
  }

  /** Adds an update to the open transaction, and returns the bytes written. */
  async write(backend: LogBackend, { state, entries }: LogUpdate): Promise<number> {
    const { first, last } = this.state
    const compactedTo = Math.min(last, state.first - 1)
    const firstNew = state.last + 1 - entries.length
    const records = encodeEntries(this.id, entries)
    const stateRecord = encodeState(groupCodec, this.id, state)
    if (compactedTo >= first) await backend.truncate(this.id, first, compactedTo)
    if (firstNew <= last) await backend.truncate(this.id, firstNew, last)
    if (records.length > 0) await backend.append(this.id, firstNew, records)
    await backend.writeState(this.id, stateRecord)
    return records.reduce((sum, { length }) => sum + length, stateRecord.length)
  }

  /** Adds the deletion of the group to the open transaction, and returns the bytes written. */
  async erase(backend: LogBackend): Promise<number> {
    const { first, last } = this.state
    if (last >= first) await backend.truncate(this.id, first, last)
    await backend.writeState(this.id, undefined)
    return 0
  }

  /** Records that an update is durable. */
  committed({ state, entries }: LogUpdate): void {
    const kept = state.last + 1 - entries.length - state.first
    if (kept === 0) this.#totals = [0]
    else if (state.first > this.state.first) this.#totals.splice(0, state.first - this.state.first)
    this.#totals.length = kept + 1
    this.state = state
    this.#count(entries)
  }

  #count(entries: readonly Entry[]): void {
    let total = this.#totals.at(-1) ?? 0
    for (const { payload } of entries) this.#totals.push((total += payload.length))
  }

  #totalAt(index: LogIndex): number {
    return defined(this.#totals[index + 1 - this.state.first], 'the index is within the log')
  }
}
