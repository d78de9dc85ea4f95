// The keys of a shard that have a TTL, ordered by expiry time.
import { orderedMap } from '@quorate/runtime/internal'
import type { OrderedView } from '@quorate/runtime/internal'
import type { RawKey } from '../key.ts'
import { holds } from './key-range.ts'
import type { KeyRange } from './key-range.ts'
import type { Stored } from './stored.ts'

const TIME_BYTES = 7

/** Finds expired keys. Only served keys expire. Times are milliseconds of log time. */
export abstract class ExpiryIndex {
  /** The served keys that expire first, by {@link expiryKey}. */
  protected abstract readonly earliest: OrderedView<unknown>

  /** Adds a key, served or not. */
  abstract add(expiresMs: number, key: RawKey): void

  /** Removes a key that was added with this time. */
  abstract remove(expiresMs: number, key: RawKey): void

  /** Changes the served range. `count` is the number of keys with a TTL, served or not. */
  abstract serve(range: KeyRange | undefined, count: number): void

  /** No key expires before this time; infinity if none has a TTL. */
  get nextMs(): number {
    let next = Number.POSITIVE_INFINITY
    this.earliest.scan('', undefined, (indexed) => {
      next = expiryTime(indexed)
      return false
    })
    return next
  }

  /** Counts the keys that expire by a time, up to `max`. */
  countBy(timeMs: number, max: number): number {
    let count = 0
    this.earliest.scan('', expiryKey(timeMs + 1, ''), () => ++count <= max)
    return Math.min(count, max)
  }

  /** The first `max` keys that expire by a time. */
  keysBy(timeMs: number, max: number): RawKey[] {
    const keys: RawKey[] = []
    this.earliest.scan(
      '',
      expiryKey(timeMs + 1, ''),
      (indexed) => keys.push(expiringKey(indexed)) < max,
    )
    return keys
  }
}

/** Creates an empty index in memory, which is rebuilt from `entries` when the served range changes. */
export function expiriesInMemory(
  entries: OrderedView<Stored>,
  range: KeyRange | undefined,
): ExpiryIndex {
  return new MemoryExpiries(entries, range)
}

class MemoryExpiries extends ExpiryIndex {
  protected readonly earliest = orderedMap<true>()
  readonly #entries: OrderedView<Stored>
  #range: KeyRange | undefined

  constructor(entries: OrderedView<Stored>, range: KeyRange | undefined) {
    super()
    this.#entries = entries
    this.#range = range
  }

  add(expiresMs: number, key: RawKey): void {
    if (holds(this.#range, key)) this.earliest.set(expiryKey(expiresMs, key), true)
  }

  remove(expiresMs: number, key: RawKey): void {
    this.earliest.delete(expiryKey(expiresMs, key))
  }

  serve(range: KeyRange | undefined, count: number): void {
    this.#range = range
    this.earliest.clear()
    if (count === 0 || range === undefined) return
    this.#entries.scan(range.start, range.end, (key, { expiresMs }) => {
      if (expiresMs > 0) this.add(expiresMs, key)
      return true
    })
  }
}

/** The position of a key in the index: its time, most significant byte first, and then the key. */
export function expiryKey(timeMs: number, key: RawKey): RawKey {
  let head = ''
  let rest = timeMs
  for (let at = 0; at < TIME_BYTES; at++) {
    head = String.fromCharCode(rest % 256) + head
    rest = Math.floor(rest / 256)
  }
  return head + key
}

/** The time in an {@link expiryKey}. */
export function expiryTime(indexed: RawKey): number {
  let time = 0
  for (let at = 0; at < TIME_BYTES; at++) time = time * 256 + indexed.charCodeAt(at)
  return time
}

/** The key in an {@link expiryKey}. */
export function expiringKey(indexed: RawKey): RawKey {
  return indexed.slice(TIME_BYTES)
}
