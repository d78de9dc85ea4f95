// A binary heap of cursors, which merges sorted sequences of keys.
import type { RawKey } from './key.ts'

/** Orders cursors by their current keys. A cursor without a key has ended. */
export class KeyHeap<Cursor extends { readonly key: RawKey | undefined }> {
  readonly #cursors: Cursor[]
  readonly #reverse: boolean

  constructor(cursors: readonly Cursor[], reverse: boolean) {
    this.#cursors = cursors.filter(({ key }) => key !== undefined)
    this.#reverse = reverse
    for (let at = (this.#cursors.length >> 1) - 1; at >= 0; at--) this.#sink(at)
  }

  /** The cursor with the next key. */
  get top(): Cursor | undefined {
    return this.#cursors[0]
  }

  /** Restores the order after {@link top} has moved, and returns the new top. */
  reorder(): Cursor | undefined {
    const cursors = this.#cursors
    if (this.top?.key === undefined) {
      const last = cursors.pop() as Cursor
      if (cursors.length === 0) return undefined
      cursors[0] = last
    }
    this.#sink(0)
    return this.top
  }

  #sink(from: number): void {
    const cursors = this.#cursors
    const moved = cursors[from] as Cursor
    let at = from
    for (let child = 2 * at + 1; child < cursors.length; child = 2 * at + 1) {
      if (
        child + 1 < cursors.length &&
        this.#isBefore(cursors[child + 1] as Cursor, cursors[child] as Cursor)
      )
        child++
      if (!this.#isBefore(cursors[child] as Cursor, moved)) break
      cursors[at] = cursors[child] as Cursor
      at = child
    }
    cursors[at] = moved
  }

  #isBefore(a: Cursor, b: Cursor): boolean {
    return this.#reverse
      ? (a.key as RawKey) > (b.key as RawKey)
      : (a.key as RawKey) < (b.key as RawKey)
  }
}
