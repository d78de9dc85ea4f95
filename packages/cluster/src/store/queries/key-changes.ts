// The keys that have changed lately on one replica of a store with `perKey`, so that only their subscriptions run again.
// A cursor is a position in one history of one replica. A reader whose cursor is from another history, or is too old,
// runs all its queries again. That one rule covers failovers, moves, restarts, snapshots, restores and new versions.
import { encodeUtf8 } from '@quorate/core'
import { murmur3 } from '@quorate/ring'

/** The capacity of a history. A full history drops its older half. */
const CHANGES_MAX = 16_384

/** Hashes keep the history and its reports small. A collision only causes an unnecessary run of a query. */
export function keyHash(key: string): number {
  return murmur3.hash(encodeUtf8(key), 0) >>> 2
}

export class KeyChanges {
  readonly #newId: () => string
  /**
   * The id of the history. It is `undefined` while there is no reader, so that a shard without subscriptions keeps no
   * history.
   */
  #id: string | undefined
  #hashes: number[] = []
  #forgotten = 0
  /** The position of the newest cursor. */
  #readUntil = 0
  /**
   * The key that was added last, unless a cursor has been issued since. It filters duplicates, because a command reports its
   * key once for each member that it changes.
   */
  #unreadKey: string | undefined

  /** @param newId - returns an id without spaces that no history of the shard has had */
  constructor(newId: () => string) {
    this.#newId = newId
  }

  /** Notes that a key has changed; `undefined` stands for all keys. */
  add(key: string | undefined): void {
    if (key === undefined) return this.#end()
    if (this.#id === undefined || key === this.#unreadKey) return
    this.#unreadKey = key
    if (this.#hashes.push(keyHash(key)) < CHANGES_MAX) return
    this.#hashes = this.#hashes.slice(CHANGES_MAX / 2)
    this.#forgotten += CHANGES_MAX / 2
    if (this.#readUntil < this.#forgotten) this.#end()
  }

  /** The position after all changes so far. */
  cursor(): string {
    this.#id ??= this.#newId()
    this.#readUntil = this.#forgotten + this.#hashes.length
    this.#unreadKey = undefined
    return `${this.#id} ${this.#readUntil}`
  }

  /** The hashes of the keys that have changed after a cursor; `undefined` if any key may have. */
  since(cursor: string): readonly number[] | undefined {
    const [id, position] = cursor.split(' ')
    const from = Number(position) - this.#forgotten
    return id === this.#id && from >= 0 ? [...new Set(this.#hashes.slice(from))] : undefined
  }

  #end(): void {
    this.#id = undefined
    this.#hashes = []
  }
}
