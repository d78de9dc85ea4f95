// Keys of a table, and ranges of them in the order of their bytes.

/** A key with one character, U+0000 to U+00FF, for each byte. */
export type RawKey = string

/** The keys from `start` up to, not including, `end`. */
export interface KeyRange {
  /** Inclusive lower bound; empty for no bound. */
  readonly start: RawKey
  /** Exclusive upper bound; `undefined` for no bound. */
  readonly end: RawKey | undefined
}

/** Whether a range holds a key. */
export function holds(range: KeyRange | undefined, key: RawKey): boolean {
  if (range === undefined) return false
  return key >= range.start && (range.end === undefined || key < range.end)
}
