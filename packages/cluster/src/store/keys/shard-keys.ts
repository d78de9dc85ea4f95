// Lists the keys of one replica in sorted order.
//
// If the records are in memory, listing needs a sorted index. The first listing builds the index in
// short steps, and every later change of a record updates the index. A store that is never listed
// therefore has no index. Records on disk need no index, because the database keeps them sorted.
import { QuorateError } from '@quorate/core'
import type { Clock } from '@quorate/core'
import type { ProgramMachine } from '@quorate/runtime/internal'
import type { EachRange, KeyRange, StoreKeysPage } from './key-range.ts'
import { SortedKeys } from './sorted-keys.ts'

const STEP_KEYS = 1_024
/** A page ends early once the total length of its keys exceeds this number of characters. */
const PAGE_LENGTH_MAX = 131_072

interface Index {
  /**
   * The records that the index was built from. Loading a snapshot or restoring a backup gives the
   * state machine a new `records` object, which makes the index invalid.
   */
  readonly records: ProgramMachine['records']
  readonly sorted: SortedKeys
  building?: Promise<void> | undefined
}

export class ShardKeys {
  readonly #machine: ProgramMachine
  readonly #clock: Pick<Clock, 'defer'>
  #index: Index | undefined
  #isClosed = false

  constructor(machine: ProgramMachine, clock: Pick<Clock, 'defer'>) {
    this.#machine = machine
    this.#clock = clock
    machine.onRecord((key) => {
      if (this.#index?.records !== machine.records) this.#index = undefined
      else if (key !== undefined) this.#update(this.#index, key)
    })
  }

  /**
   * Returns a page of keys from this replica's state. The caller must first await a read barrier,
   * so that the state is up to date.
   */
  async list(range: Omit<EachRange, 'index'>): Promise<StoreKeysPage> {
    const machine = this.#machine
    // Read two keys more than the limit. The first key may be `range.after` itself, which is
    // skipped. One further key shows whether another page follows.
    const stored = range.reverse
      ? machine.records.reversedKeys(range.prefix, range.after, range.limit + 2)
      : machine.records.sortedKeys(firstOf(range), range.limit + 2)
    if (stored !== undefined) return pageOf(await firstKeys(stored, range), range)
    while (!this.#isClosed) {
      if (this.#index === undefined) {
        const index: Index = { records: machine.records, sorted: new SortedKeys() }
        this.#index = index
        index.building = this.#build(index).then(() => (index.building = undefined))
      }
      const { building, sorted } = this.#index
      const pending = building ?? machine.applying
      if (pending === undefined)
        return pageOf(
          range.reverse ? sorted.before(endOf(range)) : sorted.from(firstOf(range)),
          range,
        )
      await pending
    }
    throw new QuorateError('UNAVAILABLE', 'the replica was closed during the listing')
  }

  close(): void {
    this.#isClosed = true
    this.#index = undefined
  }

  async #build(index: Index): Promise<void> {
    let count = 0
    for (const key of index.records.keys()) {
      if (count++ % STEP_KEYS === 0)
        await new Promise<void>((resolve) => this.#clock.defer(resolve))
      if (this.#index !== index) return
      this.#update(index, key)
    }
  }

  /**
   * Adds a key to the index or removes it, depending on whether its record currently exists. The
   * result depends only on the current state, so records may change while the index is being built.
   */
  #update({ records, sorted }: Index, key: string): void {
    if (records.has(key)) sorted.add(key)
    else sorted.delete(key)
  }
}

function firstOf({ prefix, after }: KeyRange): string {
  return after !== undefined && after > prefix ? after : prefix
}

/** The key below which a listing in descending order begins, unless it begins with the last key. */
function endOf({ prefix, after }: KeyRange): string | undefined {
  let length = prefix.length
  while (prefix[length - 1] === '\uffff') length--
  if (length === 0) return after
  const end = prefix.slice(0, length - 1) + String.fromCharCode(prefix.charCodeAt(length - 1) + 1)
  return after !== undefined && after < end ? after : end
}

async function firstKeys(
  scan: Iterable<string | Promise<void>>,
  { prefix, limit }: KeyRange,
): Promise<readonly string[]> {
  const keys: string[] = []
  for (const key of scan) {
    if (typeof key !== 'string') await key
    else if (!key.startsWith(prefix) || keys.push(key) === limit + 2) break
  }
  return keys
}

function pageOf(sorted: Iterable<string>, { prefix, after, limit }: KeyRange): StoreKeysPage {
  const keys: string[] = []
  let length = 0
  for (const key of sorted) {
    if (!key.startsWith(prefix)) break
    if (key === after) continue
    if (keys.length === limit || length > PAGE_LENGTH_MAX)
      return { keys, next: keys.at(-1) as string }
    keys.push(key)
    length += key.length
  }
  return { keys }
}
