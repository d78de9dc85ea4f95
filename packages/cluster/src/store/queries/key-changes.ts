// Keeps a history of the recently changed keys on one replica of a store with `perKey`. With this
// history, a subscribed query needs to run again only if its key has changed.
//
// The readers of the history are the hosts that have subscriptions. Each reader holds a cursor,
// which consists of the history's ID and a position in the history. If a cursor belongs to another
// history or is too old, the reader cannot learn which keys have changed, and runs all of its
// queries again. After a failover, replica move, restart, restore from a snapshot or backup, or new
// store version, the reader finds a different history. These events therefore need no special
// handling.
import { encodeUtf8 } from '@quorate/core'
import { murmur3 } from '@quorate/ring'

/** The capacity of a history. A full history drops its older half. */
const CHANGES_MAX = 16_384

/**
 * Hashes a key. The history stores hashes instead of keys, to save memory and to keep responses
 * small. A hash collision is harmless: it only makes a query run unnecessarily.
 */
export function keyHash(key: string): number {
  return murmur3.hash(encodeUtf8(key), 0) >>> 2
}

export class KeyChanges {
  readonly #newId: () => string
  /**
   * The ID of the current history. It is `undefined` until a reader asks for a cursor, so a shard
   * without subscriptions records no changes.
   */
  #id: string | undefined
  #hashes: number[] = []
  /** The number of old changes that have been dropped from the front of `#hashes`. */
  #forgotten = 0
  /** The position of the cursor that was issued most recently. */
  #readUntil = 0
  /**
   * The key that was added last, or `undefined` if a cursor has been issued since then. `add` uses
   * it to skip duplicates: a command that changes several properties of a record calls `add` for
   * each of them.
   */
  #unreadKey: string | undefined

  /**
   * @param newId - returns a new history ID. The ID must not contain spaces, and must differ from
   *   all earlier history IDs of the shard.
   */
  constructor(newId: () => string) {
    this.#newId = newId
  }

  /**
   * Records that a key has changed. Pass `undefined` if any key may have changed. That ends the
   * current history.
   */
  add(key: string | undefined): void {
    if (key === undefined) return this.#end()
    if (this.#id === undefined || key === this.#unreadKey) return
    this.#unreadKey = key
    if (this.#hashes.push(keyHash(key)) < CHANGES_MAX) return
    this.#hashes = this.#hashes.slice(CHANGES_MAX / 2)
    this.#forgotten += CHANGES_MAX / 2
    if (this.#readUntil < this.#forgotten) this.#end()
  }

  /** Returns a cursor that points after the latest change. Starts a history if there is none. */
  cursor(): string {
    this.#id ??= this.#newId()
    this.#readUntil = this.#forgotten + this.#hashes.length
    this.#unreadKey = undefined
    return `${this.#id} ${this.#readUntil}`
  }

  /**
   * Returns the hashes of the keys that have changed since `cursor`. Returns `undefined` if the
   * cursor is too old or belongs to another history, in which case any key may have changed.
   */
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
